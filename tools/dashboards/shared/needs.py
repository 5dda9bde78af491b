"""What panels need in order to have data, and how they find out that a user has not asked for it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from nomad_exporter.problems.metrics import PROBLEMS
from tools.dashboards.minimal import FLAG
from tools.dashboards.queries import AGENT, CLUSTER, CLUSTER_NAME, JOINED, OF_NOMAD


@dataclass(frozen=True, slots=True)
class Need:
    """What a panel needs. The ``text`` ends the sentence "This panel needs" in its description.

    The query ``switched_off`` has a series if nothing in the selection is set up to provide the data, and the panel
    then says "Not monitored". It must have none if a fault is the cause.
    """

    text: str
    switched_off: str = ""

    def also(self, text: str) -> Need:
        """Return the need with one more condition in its text."""
        return replace(self, text=f"{self.text}. It also needs {text}")

    def described_only(self) -> Need:
        """Return the need without its query, for a panel that has its own answer to missing data."""
        return replace(self, switched_off="")


def _without(*signs: str) -> str:
    """Return a series if an agent is monitored and ready, but none of the ``signs`` has a series."""
    return f"nomad_agent_ready == 1 unless on () ({' or '.join(signs)})"


def _seen(metric: str) -> str:
    """Return the series of the last day, so that the data of a dead exporter does not count as switched off."""
    return f"last_over_time({metric}[1d])"


_BLIND = f'{PROBLEMS.name}{{kind=~".*(unread|discover|problems).*", {", ".join(CLUSTER_NAME)}}}'
"""The problems by which an exporter says that it should read something, and cannot."""

EXPORTER = Need("an exporter that Prometheus scrapes")
ALL_AGENTS = Need(f"{EXPORTER.text}. With {FLAG}, it leaves out the clients")

# Agents


def _other_than(role: str) -> str:
    """Return the agents that have another role, or that have never reported theirs."""
    return f'(nomad_exporter_agent_info unless on ({AGENT}) nomad_agent_info{{role="{role}", {JOINED}}})'


_NO_SERVER = _without(_seen("nomad_cluster_state"), _other_than("client"))
_NO_CLIENT = _without(_seen('nomad_cluster_clients{state="ready"}'), _other_than("server"), _BLIND)

SERVER = Need("a server that responds. Set --nomad.address to a server, or add --nomad.discover", _NO_SERVER)
CLIENT = Need("a client that responds. Set --nomad.address to a client, or add --nomad.discover", _NO_CLIENT)
CLIENT_DETAILS = CLIENT.also(f"an exporter without {FLAG}")


def omitting_servers(by: str) -> str:
    """Return a series wherever too few servers are monitored to count the healthy voters.

    ``by`` are the labels of a cluster, or those of one exporter's view of a cluster.
    """
    servers = f"max by ({by}) (sum without (state) (nomad_cluster_servers))"
    voters = f"max by ({by}) (sum without (health) (nomad_cluster_voters{{{JOINED}}}))"
    return f"{servers} < {voters} unless on ({by}) nomad_cluster_failure_tolerance{{{JOINED}}}"


SEEN_WHOLE = f'max_over_time(nomad_cluster_state{{state="ok", {JOINED}}}[1d]) == 1'
"""The clusters of which an exporter has monitored all servers within a day. That exporter may have died since."""

ALL_SERVERS = Need(
    "one exporter that monitors all servers, as with --nomad.discover",
    f"{omitting_servers(CLUSTER)} unless on ({CLUSTER}) {SEEN_WHOLE} or {_without(_seen('nomad_cluster_state'))}",
)

# What the leader knows

NODES = Need(
    "a server in --nomad.address, or --nomad.discover. It also needs a leader, and a token that may list nodes",
    _without(_seen("nomad_cluster_nodes"), _BLIND),
)
JOBS = Need(
    "--nomad.discover or --poll.jobs, a leader, and with ACLs --nomad.jobs-token-file",
    _without(_seen("nomad_cluster_jobs"), _BLIND, f'nomad_exporter_poll_failing{{source="jobs", {JOINED}}}'),
)
PROBLEMS_OF_JOBS = replace(JOBS, text=f"{EXPORTER.text}. To see jobs, it needs {JOBS.text}")

# Rules and telemetry

ALERTING_RULES = Need(
    "the rules of nomad.rules.yml in Prometheus, which `nomad-exporter init` writes",
    _without(_seen("nomad:region_agents:count")),
)


def _telemetry(text: str, metric: str) -> Need:
    """Return the need for Nomad's telemetry. A scrape that fails has the series ``up``, and is a fault."""
    scraped = "which the scrape job nomad-agents of `nomad-exporter init --nomad.discover` collects"
    return Need(f"{text}, {scraped}", _without(f"up{{{OF_NOMAD}}}", metric))


LEADER_TELEMETRY = _telemetry("at least one job, and the leader's telemetry", "nomad_nomad_heartbeat_active")
SERVER_TELEMETRY = _telemetry("the servers' telemetry", "nomad_nomad_heartbeat_active")
NODE_TELEMETRY = _telemetry("publish_node_metrics in the clients' telemetry", "nomad_client_allocated_memory")
TASK_TELEMETRY = _telemetry(
    "a running task, and publish_allocation_metrics in its client's telemetry", "nomad_client_uptime"
)
POOLS = NODE_TELEMETRY.also("a leader, and a token that may list nodes")
LEADER_RULES = LEADER_TELEMETRY.also("nomad-workloads.rules.yml")
TASK_RULES = NODE_TELEMETRY.also("nomad-workloads.rules.yml")
