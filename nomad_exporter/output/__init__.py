"""The formats of the exporter's output. The other packages fill them with content.

- ``metrics/``: metric families, and Prometheus' text formats
- ``events/``: the lines of the log about changes
- ``reports/``: the answers of probes and of ``check``, with their remedies
"""
