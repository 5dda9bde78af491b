"""The definition of a metric family, and its text in the formats of Prometheus."""
