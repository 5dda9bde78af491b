"""The public names that the code declares in tables."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain, product

import click

from nomad_exporter.agents.events import AgentChange
from nomad_exporter.agents.judge.all_agents import AgentState
from nomad_exporter.agents.judge.cluster import COUNTED_STATES, ClusterStatus
from nomad_exporter.agents.judge.quorum.count import EvidenceSource
from nomad_exporter.agents.judge.quorum.state import VoterHealth
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.metrics.transitions import CHANGES
from nomad_exporter.agents.restarts import PROOFS
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base import logs
from nomad_exporter.cli import entry
from nomad_exporter.cli.check.jobs.drain import ClientReason
from nomad_exporter.cli.init import alerts_file, saved_file
from nomad_exporter.cli.options import EnvOnlyOption
from nomad_exporter.cluster.discovery.metrics import DISCOVERED_STATES
from nomad_exporter.cluster.discovery.targets import target_group
from nomad_exporter.cluster.discovery.trust import Refusal
from nomad_exporter.cluster.drain.judge.forecast import DrainOutcome
from nomad_exporter.cluster.jobs.events import JobChange
from nomad_exporter.cluster.jobs.judge.region import GapReason
from nomad_exporter.cluster.jobs.judge.states import Condition, JobState
from nomad_exporter.cluster.jobs.read.model import Capability, DeploymentStatus, JobKind, Outcome, PlacementReason
from nomad_exporter.cluster.jobs.read.troubles import Cause
from nomad_exporter.cluster.jobs.report.deployment import DeploymentReason
from nomad_exporter.cluster.jobs.report.entries import SelectionReason
from nomad_exporter.cluster.jobs.report.survey import Aspect
from nomad_exporter.cluster.nodes.events import NodeChange
from nomad_exporter.cluster.nodes.read.node import NODE_STATUSES
from nomad_exporter.config import file, web_file, web_tls
from nomad_exporter.config.settings import AGENT, DISCOVER, FILE_VARIABLE, FORMER, SETTINGS
from nomad_exporter.http_server.tls import CURVES
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import MEMBER_STATUSES, RAFT_STATES, SUFFRAGES, Role
from nomad_exporter.output.events.event import EventKind
from nomad_exporter.output.events.limits import TRUNCATED
from nomad_exporter.output.reports.report import CheckState
from nomad_exporter.problems.record.events import ProblemChange
from nomad_exporter.problems.report import LEAST_SEVERITIES, ProblemsReason
from nomad_exporter.problems.traits import FaultyPart
from nomad_exporter.problems.watch.events import CLUSTER_EVENT, VERDICT_KINDS
from nomad_exporter.web.routes import ROUTES
from tests.support.answers import AGENT as AN_AGENT
from tools.catalogue import ALL_SOURCES, FAMILIES, all_labels
from tools.dashboards.generate import BOARDS
from tools.docs.exporter import exported_kinds, own_metrics
from tools.docs.generate import CHART
from tools.rules import PRIVATE_PREFIX, load_alerts, load_rules

# Settings.

_ALL_NAMES = (*SETTINGS.values(), *FORMER.values())


def flags() -> Iterator[str]:
    """Yield the flags and the arguments of each command, with what they accept."""
    commands = {"nomad-exporter": entry.command(), **{name: lazy.load() for name, lazy in entry.COMMANDS.items()}}
    for name, command in commands.items():
        for parameter in command.get_params(click.Context(command, **command.context_settings)):
            if not isinstance(parameter, EnvOnlyOption):
                yield from (f"{name} {usage}" for usage in _usages(parameter))


def _usages(parameter: click.Parameter) -> list[str]:
    names = [*parameter.opts, *parameter.secondary_opts] if isinstance(parameter, click.Option) else [""]
    values = parameter.type.choices if isinstance(parameter.type, click.Choice) else [parameter.metavar or ""]
    return [f"{name} {value}".strip() for name, value in product(names, values)]


def variables() -> Iterator[str]:
    return chain([FILE_VARIABLE], *(setting.variables for setting in _ALL_NAMES))


def file_keys() -> Iterator[str]:
    yield from (f"agents[].{key}" for key in file.AGENT_KEYS)
    yield from (f"discover[].{key}" for key in file.SEED_KEYS)
    yield from (f"defaults.{key}" for key in file.DEFAULTS_KEYS)
    yield from (
        f"{setting.section}.{setting.key}" for setting in _ALL_NAMES if setting.section not in (AGENT, DISCOVER)
    )


def web_file_keys() -> Iterator[str]:
    yield from web_file.SECTIONS
    yield from (f"{section}.{key}" for section, keys in web_file.SECTIONS.items() for key in keys)
    yield from (f"http_server_config.headers.{name}" for name in web_file.HEADERS)


def alerts_file_keys() -> Iterator[str]:
    yield from alerts_file.KEYS
    yield from (f"ephemeralNodes.{key}" for key in alerts_file.EPHEMERAL_KEYS)
    yield from (f"alerts.ALERT.{key}" for key in alerts_file.ALERT_KEYS)
    yield from (f"alerts.ALERT.SEVERITY.{key}" for key in alerts_file.ALERT_KEYS)


def saved_file_keys() -> Iterator[str]:
    yield from saved_file.ALL_KEYS


FORMER_CHART_VALUES = {
    "podMonitor.labels": "podMonitor.additionalLabels",
    "prometheusRule.labels": "prometheusRule.additionalLabels",
    "replicas": "replicaCount",
    "scrapeConfig.labels": "scrapeConfig.additionalLabels",
    "serviceMonitor.labels": "serviceMonitor.additionalLabels",
}
"""The current name of each renamed value. The chart accepts both, and documents only the current name."""


def documented_values() -> Iterator[str]:
    """Yield the name of each value that has a comment in ``values.yaml``."""
    path: list[str] = []
    text = (CHART / "values.yaml").read_text()
    for comment, indent, key in re.findall(r"((?:^ *# \S.*\n)*)^( *)(\w+):", text, re.MULTILINE):
        depth = len(indent) // 2
        path = [*path[:depth], key]
        if comment:
            yield ".".join(path)


def chart_values() -> Iterator[str]:
    yield from documented_values()
    yield from FORMER_CHART_VALUES


# Results.


def paths() -> Iterator[str]:
    return (f"{method} {route.path}" for route in ROUTES for method in route.methods)


def exit_codes() -> Iterator[str]:
    yield from (f"check {state.value} {state.name}" for state in CheckState)
    yield "nomad-exporter 0 success"
    yield f"nomad-exporter {entry.USAGE_ERROR} wrong command line or setting"
    yield f"nomad-exporter {entry.INTERNAL_ERROR} internal error"


def events() -> Iterator[str]:
    kinds = [TRUNCATED, *VERDICT_KINDS.values()]
    for table in (AgentChange, JobChange, NodeChange, ProblemChange):
        kinds += kinds_in(table)
    return chain([CLUSTER_EVENT], (kind.name for kind in kinds))


def kinds_in(table: type) -> list[EventKind]:
    """Return the kinds of events that are the attributes of a class."""
    return [value for value in vars(table).values() if isinstance(value, EventKind)]


def metrics() -> Iterator[str]:
    """Yield each metric with its labels and its type, except those of the process and of Python."""
    for family in FAMILIES:
        yield _metric(family.name, all_labels(family), family.type)
    yield from (_metric(name, labels, kind) for name, kind, labels, _ in own_metrics())


def _metric(name: str, labels: Iterable[str], kind: str) -> str:
    return f"{name}{{{','.join(sorted(labels))}}} {kind}"


# Prometheus and Grafana.


def alerts() -> Iterator[str]:
    return (f"{alert['alert']} {alert['labels']['severity']}" for alert in load_alerts())


def recording_rules() -> Iterator[str]:
    names = (rule["record"] for rule in load_rules() if "record" in rule)
    return (name for name in names if not name.startswith(PRIVATE_PREFIX))


def dashboards() -> Iterator[str]:
    return (board.uid for board in BOARDS)


# Closed lists.

VALUES: Mapping[str, Iterable[str]] = {
    'nomad_agent_healthy{role="*"}': Role,
    'nomad_agent_last_change_timestamp_seconds{change="*"}': CHANGES.values(),
    'nomad_agent_member_status{status="*"}': MEMBER_STATUSES,
    'nomad_agent_raft_servers{suffrage="*"}': SUFFRAGES,
    'nomad_agent_raft_state{state="*"}': RAFT_STATES,
    'nomad_agent_verdict_reason{reason="*"}': VerdictReason,
    'nomad_agent_verdict_reason{verdict="*"}': Question,
    'nomad_cluster_clients{state="*"}': COUNTED_STATES,
    'nomad_cluster_jobs{condition="*"}': Condition,
    'nomad_cluster_jobs_capability{capability="*"}': Capability,
    'nomad_cluster_nodes{eligible="*"}': ("true", "false"),
    'nomad_cluster_servers{state="*"}': COUNTED_STATES,
    'nomad_cluster_state{state="*"}': ClusterStatus,
    'nomad_cluster_voters{health="*"}': VoterHealth,
    'nomad_exporter_discovery_agents{state="*"}': DISCOVERED_STATES,
    'nomad_exporter_discovery_clients{selected="*"}': ("true", "false"),
    'nomad_exporter_discovery_refused_agents{reason="*"}': Refusal,
    'nomad_exporter_poll_failing{reason="*"}': FailureReason,
    'nomad_exporter_polls_total{source="*"}': [source.name for source in ALL_SOURCES],
    'nomad_job_cause{cause="*"}': Cause,
    'nomad_job_deployment_status{status="*"}': DeploymentStatus,
    'nomad_job_info{kind="*"}': JobKind,
    'nomad_job_periodic_last_result_timestamp_seconds{result="*"}': (Outcome.SUCCESS, Outcome.FAILURE),
    'nomad_job_placement_failure{reason="*"}': PlacementReason,
    'nomad_job_state{condition="*"}': Condition,
    'nomad_job_state{state="*"}': JobState,
    'nomad_node_status{status="*"}': NODE_STATUSES,
    'nomad_problem_start_timestamp_seconds{confirmed="*"}': ("true", "false"),
    'nomad_problem_start_timestamp_seconds{kind="*"}': [kind.label for kind in exported_kinds()],
    'nomad_problem_start_timestamp_seconds{nomad_fault="*"}': FaultyPart,
    'nomad_problem_start_timestamp_seconds{severity="*"}': ("critical", "warning"),
    "/health/jobs details.not_checked: [*]": Aspect,
    "/health/jobs reason: *": (VerdictReason.OK, *GapReason, *SelectionReason),
    "check deployment reason: *": DeploymentReason,
    "check drain reason: *": (*DrainOutcome, *ClientReason, GapReason.UNREAD, SelectionReason.UNKNOWN_REGION),
    "/health/problems reason: *": (*ProblemsReason, *SelectionReason),
    "/health/problems?severity=*": LEAST_SEVERITIES,
    "details.basis: *": EvidenceSource,
    "event=restarted proof=*": ("refused", *PROOFS),
    "/sd labels: *": target_group(Snapshot(AN_AGENT), AN_AGENT.address)["labels"],
    "/?role=*": Role,
    "/?state=*": AgentState,
    "/health?type=*": Role,
    "agents[].role: *": file.ROLES,
    "log.format: *": logs.FORMATS,
    "log.level: *": logs.LEVELS,
    "tls_server_config.cipher_suites: [*]": web_tls.CIPHER_SUITES,
    "tls_server_config.client_auth_type: *": web_tls.CLIENT_AUTH_TYPES,
    "tls_server_config.curve_preferences: [*]": CURVES,
    "tls_server_config.max_version: *": web_tls.VERSIONS,
    "tls_server_config.min_version: *": web_tls.VERSIONS,
    **{f"http_server_config.headers.{name}: *": known for name, known in web_file.HEADERS.items()},
}
"""What has one of a few values, and these values; an asterisk is in their place."""


def values() -> Iterator[str]:
    return (place.replace("*", value) for place, known in VALUES.items() for value in known)
