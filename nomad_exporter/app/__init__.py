"""The running exporter: the wiring of all parts, their start, reload and stop, and the image's health check."""
