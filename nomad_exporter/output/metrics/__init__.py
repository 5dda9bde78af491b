"""The definition of a metric family, its text in the formats of Prometheus, and the reuse of its lines."""
