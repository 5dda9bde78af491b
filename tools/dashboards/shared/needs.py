"""What panels need in order to have data. Each text ends the sentence "This panel needs" in a description."""

from tools.dashboards.minimal import FLAG

SERVER = "a monitored server that responds"
CLIENT = "a monitored client that responds"
CLIENT_DETAILS = f"{CLIENT}, and an exporter without {FLAG}"
ALL_AGENTS = f"an exporter that Prometheus scrapes. With {FLAG}, it leaves out the clients"
VOTERS = "a server that has reported its Raft configuration"
NODES = "a leader, and a token that may list nodes"
JOBS = "a leader, and a token that may list jobs"
PROBLEMS = "an exporter of version 0.4 or later"
ALERTING_RULES = "the rules of nomad.rules.yml in Prometheus"

_SCRAPED = "which the scrape job nomad-agents collects"

LEADER_TELEMETRY = f"at least one job, and the leader's telemetry, {_SCRAPED}"
LEADER_RULES = f"nomad-workloads.rules.yml, and the leader's telemetry, {_SCRAPED}"
SERVER_TELEMETRY = f"the servers' telemetry, {_SCRAPED}"
POOLS = f"a leader, a token that may list nodes, and the clients' telemetry, {_SCRAPED}"
NODE_TELEMETRY = f"publish_node_metrics in the clients' telemetry, {_SCRAPED}"
TASK_TELEMETRY = f"a running task, and publish_allocation_metrics in its client's telemetry, {_SCRAPED}"
TASK_RULES = f"nomad-workloads.rules.yml, and the clients' telemetry, {_SCRAPED}"
