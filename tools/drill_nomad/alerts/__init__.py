"""Scenarios with a real Prometheus and Alertmanager, and who must be notified of each incident."""
