"""A Prometheus exporter and health bridge for HashiCorp Nomad agents.

Start reading at ``agents/``, which is the core.
"""

# The only place where the version is set. After a change, run `make version`, which writes it into the Helm chart.
__version__ = "2.1.0"
