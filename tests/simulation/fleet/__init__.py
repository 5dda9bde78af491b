"""A fleet of spot machines in simulated time, with the real exporter and the shipped rules."""
