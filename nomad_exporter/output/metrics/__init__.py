"""The definition of a metric family, its text in Prometheus' formats, and the compression of that text."""
