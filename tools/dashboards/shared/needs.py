"""What panels need in order to have data. Each text ends the sentence "This panel needs" in a description."""

from tools.dashboards.minimal import FLAG

SERVER = "a monitored server that responds"
CLIENT = "a monitored client that responds"
CLIENT_DETAILS = f"{CLIENT}, and an exporter without {FLAG}"
ALL_AGENTS = f"an exporter that Prometheus scrapes. With {FLAG}, it leaves out the clients"
VOTERS = "a server that has reported its Raft configuration"
NODES = "a leader, and the permission to list nodes (docs/nodes.md)"
JOBS = "a leader, and an exporter that reads jobs (docs/jobs.md)"
PROBLEMS = "an exporter of version 0.4 or later"
ALERTING_RULES = "the rules of nomad.rules.yml in Prometheus"
LEADER_TELEMETRY = "a leader whose telemetry Prometheus scrapes (docs/prometheus.md), and at least one job"
LEADER_RULES = "a leader whose telemetry Prometheus scrapes (docs/prometheus.md), and nomad-workloads.rules.yml"
NODE_TELEMETRY = "the telemetry of the clients, with publish_node_metrics (docs/prometheus.md)"
TASK_TELEMETRY = "a running task, and the telemetry of its client with publish_allocation_metrics (docs/prometheus.md)"
TASK_RULES = "the telemetry of the clients (docs/prometheus.md), and nomad-workloads.rules.yml"
