"""The running exporter: the wiring of all parts, and their start, reload and stop."""
