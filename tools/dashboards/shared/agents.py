"""Queries, columns and panels about agents of either role."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, Question
from nomad_exporter.agents.judge.thresholds import Thresholds
from tools.dashboards.links import cell, row_link
from tools.dashboards.panels.tables import AllClear, Label, Value, since, table
from tools.dashboards.queries import (
    AGENT,
    AHEAD,
    JOINED,
    OF_MONITORED,
    OF_REGION,
    WHOLE_RANGE,
    Parts,
    limited,
    single,
    with_copy,
    with_label,
)
from tools.dashboards.shared.clusters import CLUSTER_COLUMN, VANISHED
from tools.dashboards.states import AGENT_STATES, Color, current_agent_state

# Roles


WITHOUT_ROLE: Parts = {
    "an agent has never answered": (
        f"(nomad_exporter_agent_info or nomad_agent_ready) unless on ({AGENT}) nomad_agent_info"
    )
}
"""The gap of a panel about one role. Such an agent may be a dead server or a dead client."""


def with_role_now(role: str) -> str:
    """Return the selected agents that have this role."""
    return f'nomad_agent_info{{nomad_region=~"$nomad_region", role=~".*{role}.*"}}'


def with_role_in_range(role: str) -> str:
    """Return the selected agents that have had this role in the selected time, and so also those that are now dead."""
    return f"last_over_time({with_role_now(role)}{WHOLE_RANGE})"


def of_servers(expr: str) -> str:
    """Return the series of ``expr`` about the selected servers.

    The query checks the role, because a link can put the name of a client into the variable ``server``.
    """
    return limited(expr, AGENT, with_role_in_range("server"))


def of_clients(expr: str) -> str:
    """Return the series of ``expr`` about the selected clients."""
    return limited(expr, AGENT, with_role_in_range("client"))


def bars_of(role: str, expr: str) -> str:
    """Return the lines of a timeline about the selected agents of a role, even if they are new in the last step."""
    return limited(
        expr, AGENT, f"{with_role_in_range(role)} or last_over_time({with_role_now(role)}[$__interval] @ end() {AHEAD})"
    )


def dashboards_of(rows: str) -> Value:
    """Return the dashboard of each agent in ``rows`` in a label, as ``AGENT_COLUMN`` needs it.

    The role of an agent that has never answered is not known. The dashboard Exporter says why its polls fail.
    """
    by_role = with_copy('nomad_agent_info{role!=""}', "dashboard", "role", "(server|client).*")
    others = with_label("nomad_exporter_agent_info", "dashboard", "exporter")
    dashboards = f"group by ({AGENT}, dashboard) ({by_role} or on ({AGENT}) {others})"
    return Value("", {"The dashboard to which each agent links.": limited(dashboards, AGENT, rows)})


_AGENT_LINK = row_link("Show the agent", cell("Dashboard"), nomad_cluster="Cluster", server="Agent", client="Agent")

AGENT_COLUMN = Label("Agent", "agent", link=_AGENT_LINK)
DASHBOARD_COLUMN = Label("Dashboard", "dashboard", width=120, link=_AGENT_LINK)

# Verdicts

OF_AGENTS = "(agent|client)_.+"
"""The pattern of the kinds of problems that are refuted if another exporter sees the agent ready."""

DEFAULTS = Thresholds()
"""The limits of a ready agent, unless the exporter is configured otherwise."""


def verdict_reason(verdict: Question, preferred: str) -> str:
    """Return the reason of a verdict about each agent, in a label with the name of the verdict.

    If exporters disagree, a reason that ``preferred`` matches wins.
    """
    reasons = f'nomad_agent_verdict_reason{{verdict="{verdict}"}}'
    weighted = f'nomad_agent_verdict_reason{{verdict="{verdict}", {preferred}}} * 2 or {reasons}'
    return single(f'max by ({AGENT}, {verdict}) (label_replace({weighted}, "{verdict}", "$1", "reason", "(.*)"))')


def reason_column(title: str, verdict: Question) -> Label:
    """Return the column for the result of ``verdict_reason``. The reasons that answer with no have a color."""
    colors = {
        str(reason): Color.WARNING
        for reason, row in VERDICT_REASONS.items()
        if verdict in row.questions and verdict not in row.yes
    }
    return Label(title, verdict, width=170, colors=colors)


READY_REASON = verdict_reason(Question.READY, 'reason="ok"')
"""One exporter may be cut off, so the best evidence counts, as in the alerting rules."""

READY = f"max by ({AGENT}) (nomad_agent_ready {OF_REGION})"
NOT_READY = f"{READY} == 0"

AGENT_STATE = current_agent_state(AGENT)

NOT_READY_STATE = f"3 - max by ({AGENT}) (nomad_agent_live)"
"""One of ``AGENT_STATES`` for an agent that is not ready."""

VERSION = single(f'max by ({AGENT}, version) (nomad_agent_info{{nomad_region=~"$nomad_region"}})')
"""The version of each agent, in the label ``version``."""

VERSION_COLUMN = Label("Version", "version", width=100)

RESTART_COUNT = f"max by ({AGENT}) (round(increase(nomad_agent_restarts_total[$__range]))) {OF_MONITORED}"

RESTART_LIMIT = "Nomad reports no start time, so the exporter can miss a restart that is over between two polls."


def not_ready_since(agents: str) -> Value:
    """Return a column with the time at which each of the ``agents`` was last seen ready."""
    return since(f"nomad_agent_ready{{{JOINED}}}", AGENT, agents, OF_AGENTS)


def not_ready_table() -> Builder[Panel]:
    """Return a table of the agents that are not ready, with the reason."""
    return table(
        "Agents that are not ready",
        "The exporter's status page explains each reason, and has its remedy.",
        [
            Value("State", f"{NOT_READY_STATE} and {NOT_READY}", states=AGENT_STATES),
            AGENT_COLUMN,
            CLUSTER_COLUMN,
            reason_column("Reason", Question.READY),
            Value("", f"{READY_REASON} and on ({AGENT}) {NOT_READY}"),
            not_ready_since(NOT_READY),
            DASHBOARD_COLUMN,
            dashboards_of(NOT_READY),
        ],
        # Within a state, servers come before clients, whose faults they often cause.
        sort=["State", "Dashboard"],
        all_clear=AllClear("All monitored agents are ready", READY, VANISHED),
        height=7,
    )
