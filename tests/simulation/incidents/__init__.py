"""The incidents of the demo, played against the real exporter in simulated time."""
