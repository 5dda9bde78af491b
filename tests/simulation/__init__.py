"""A deterministic simulation of the whole exporter against the simulator. CONTRIBUTING.md explains how to use it."""
