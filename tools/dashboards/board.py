"""What a dashboard is, and how its JSON is made: variables, links, annotations and the layout are the same on all."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any

from grafana_foundation_sdk.builders import dashboard as builders
from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models.common import DataSourceRef
from grafana_foundation_sdk.models.dashboard import (
    Dashboard,
    DashboardCursorSync,
    DashboardLinkType,
    Panel,
    VariableOption,
    VariableRefresh,
    VariableSort,
)

from tools.dashboards.links import RUNBOOKS, keeping_runbooks, uid
from tools.dashboards.panels.frame import DATA_SOURCE
from tools.dashboards.queries import AGENT, CLUSTER_NAME, OF_REGION, TARGET, finish, select
from tools.dashboards.shared.agents import with_role_in_range, with_role_now
from tools.dashboards.states import Color

TAG = "nomad-exporter"
"""The tag of all dashboards, which the links between them use."""

Json = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Row:
    """Panels below a heading, from left to right. The panels of a row that ``is_closed`` query nothing."""

    title: str
    panels: Sequence[Builder[Panel]]
    is_closed: bool = False


@dataclass(frozen=True, slots=True)
class Annotation:
    """Marks for changes of one kind, the value of the label ``change``: one mark for equal labels ``by``."""

    title: str
    change: str
    by: str
    color: Color


LEADER_CHANGES = Annotation("Leader changed", "leader", "nomad_cluster", Color.LEADER)
RESTARTS = Annotation("Agent restarted", "restart", "nomad_cluster, agent", Color.WARNING)
VERSION_CHANGES = Annotation("Version changed", "version", "nomad_cluster, agent", Color.CONFLICT)


@dataclass(frozen=True, slots=True)
class Board:
    """A dashboard, of one cluster if ``is_single``.

    ``role`` adds a variable of that name, which selects among the agents of the role. ``has_runbooks`` adds the
    variable ``RUNBOOKS``, and ``has_jobs`` adds the variables for Nomad's namespaces and jobs.
    """

    name: str
    title: str
    description: str
    _: KW_ONLY
    rows: Sequence[Row]
    annotations: Sequence[Annotation] = ()
    role: str = ""
    is_single: bool = False
    has_regions: bool = True
    has_runbooks: bool = False
    has_jobs: bool = False

    @property
    def uid(self) -> str:
        return uid(self.name)


def render(board: Board) -> str:
    """Return the JSON of a dashboard, as Grafana imports it."""
    content: Json = json.loads(json.dumps(_build(board), cls=JSONEncoder))
    for number, panel in enumerate(_panels(content), 1):
        panel["id"] = number
        for target in panel.get("targets", ()):
            target["expr"] = finish(target["expr"], role=board.role, has_jobs=board.has_jobs)
    _remove_surplus(content)
    # With indentation, Jobs would be too large for a ConfigMap.
    text = json.dumps(content, indent=0, ensure_ascii=False) + "\n"
    return keeping_runbooks(text) if board.has_runbooks else text


def _panels(content: Json) -> Iterator[Json]:
    for panel in content["panels"]:
        yield panel
        yield from panel.get("panels", ())


def _remove_surplus(content: Json) -> None:
    """Remove what the library always writes, although Grafana has it for other cases only."""
    for variable in content["templating"]["list"]:
        for key in ("auto", "auto_min", "auto_count"):
            del variable[key]
    for control in (*content["links"], *content["annotations"]["list"]):
        del control["placement"]  # It hides them in a menu.
    for panel in _panels(content):
        options = panel.get("options", {})
        options.pop("footer", None)
        if "perPage" in options and not options["legend"]["showLegend"]:
            del options["perPage"]  # Grafana draws the pager even for one page, and a strip has no room for it.


def _build(board: Board) -> Dashboard:
    builder = (
        builders.Dashboard(f"Nomad / {board.title}")
        .uid(board.uid)
        .description(board.description)
        .tags([TAG, "nomad"])
        .readonly()
        .tooltip(DashboardCursorSync.CROSSHAIR)
        .refresh("30s")
        .time("now-3h", "now")
        .variables(list(_variables(board)))
        .annotations([_builtin_annotation(), *(_annotation(each, board) for each in board.annotations)])
        .link(
            builders.DashboardLink("Nomad")
            .type(DashboardLinkType.DASHBOARDS)
            .tags([TAG])
            .include_vars(include_vars=True)
            .keep_time(keep_time=True)
        )
    )
    for row in board.rows:
        _add_row(builder, row)
    return builder.build()


def _add_row(builder: builders.Dashboard, row: Row) -> None:
    heading = builders.Row(row.title)
    if row.is_closed:
        for panel in row.panels:
            heading.with_panel(panel)
        builder.with_row(heading)
        return
    if row.title:
        builder.with_row(heading)
    for panel in row.panels:
        builder.with_panel(panel)


# Variables. Each one offers what the variables before it leave.


def _variables(board: Board) -> Iterator[Builder[Any]]:
    # Without a current value, Grafana takes the first data source by name.
    default = VariableOption(text="default", value="default")
    yield builders.DatasourceVariable("datasource").label("Data source").type("prometheus").current(default)
    yield _with_all(_variable("job", "Scrape job", "nomad_exporter_build_info"), ".+")
    yield _with_all(_variable("instance", "Exporter", 'nomad_exporter_build_info{job=~"$job"}'), ".+")
    clusters = _variable("nomad_cluster", "Cluster", f"nomad_exporter_agent_info{{{', '.join(TARGET)}}}")
    # A cluster of which only clients are monitored has no state.
    of_clusters = ('__name__=~"nomad_cluster_(state|clients)"', *CLUSTER_NAME)
    regions = _variable("nomad_region", "Region", f"{{{', '.join(of_clusters)}}}")
    for variable in [clusters, regions] if board.has_regions else [clusters]:
        yield variable if board.is_single else _with_all(variable, ".*")
    if board.role:
        agents = with_role_now(board.role)
        yield _with_all(_variable(board.role, board.role.capitalize(), select(agents), label="agent"), ".*")
    if board.has_jobs:
        # Jobs are known from the exporter, from Nomad's own telemetry, or from both.
        names = '__name__=~"nomad_job_info|nomad:allocations:count"'
        of_regions = f'{names}, nomad_cluster=~"$nomad_cluster", nomad_region=~"$nomad_region"'
        namespaces = f"{{{of_regions}}}"
        jobs = f'{{{of_regions}, nomad_namespace=~"$nomad_namespace"}}'
        yield _with_all(_variable("nomad_namespace", "Namespace", namespaces), ".*")
        yield _with_all(_variable("nomad_job", "Nomad job", jobs), ".*")
    if board.has_runbooks:
        running = f"nomad_exporter_build_info{{{', '.join(TARGET)}}}"
        # The variable is not refreshed, so it needs a value even if the dashboard opens while all exporters are down.
        exporters = f"{running} or on () last_over_time({running}[1d])"
        addresses = f'label_replace({exporters}, "{RUNBOOKS}", "http://$1/runbooks", "instance", "(.+)")'
        query = f"query_result(group by ({RUNBOOKS}) ({addresses}))"
        # The results are series as text, in which the address is in quotation marks.
        runbooks = _variable(RUNBOOKS, "Runbooks", "").query(query).regex('/"([^"]+)"/').multi(multi=False)
        # Each refresh of the variable would replace an address that a user has typed.
        yield runbooks.refresh(VariableRefresh.ON_DASHBOARD_LOAD)


def _variable(name: str, title: str, series: str, label: str = "") -> builders.QueryVariable:
    """Return a variable with the values of ``label`` in ``series``. By default, the label has the variable's name."""
    return (
        builders.QueryVariable(name)
        .label(title)
        .datasource(DATA_SOURCE)
        .query(f"label_values({series}, {label or name})")
        .refresh(VariableRefresh.ON_TIME_RANGE_CHANGED)
        .sort(VariableSort.ALPHABETICAL_ASC)
        # Grafana escapes a value for a regular expression only if the variable can have several values.
        .multi(multi=True)
    )


def _with_all(variable: builders.QueryVariable, pattern: str) -> builders.QueryVariable:
    """Let a variable select everything at first. Without ``pattern``, each query would list all values."""
    variable.include_all(include_all=True).current(VariableOption(text="All", value="$__all"))
    return variable.all_value(pattern)


# Annotations.


def _annotation(annotation: Annotation, board: Board) -> builders.AnnotationQuery:
    """Return marks at the time that the metric has as its value, so that no change between two steps is missed."""
    # Every selection of agents shows the changes of the whole cluster, such as a new leader.
    role = board.role if "agent" in annotation.by else ""
    selected = f"and on ({AGENT}) {with_role_in_range(role)}" if role else OF_REGION
    changed = f'nomad_agent_last_change_timestamp_seconds{{change="{annotation.change}"}}'
    return (
        builders.AnnotationQuery()
        .name(annotation.title)
        .datasource(DATA_SOURCE)
        .enable(enable=True)
        .icon_color(annotation.color)
        .expr(finish(f"max by ({annotation.by}) ({changed} {selected}) * 1000", role=role))
        .use_value_for_time(use_value_for_time=True)
        .title_format(annotation.title)
        .text_format(" ".join(f"{{{{{label}}}}}" for label in annotation.by.split(", ")))
        .step("60s")
    )


def _builtin_annotation() -> builders.AnnotationQuery:
    return (
        builders.AnnotationQuery()
        .name("Annotations & Alerts")
        .datasource(DataSourceRef(type_val="grafana", uid="-- Grafana --"))
        .built_in(1)
        .enable(enable=True)
        .hide(hide=True)
        .icon_color(Color.LEADER)
        .type("dashboard")
    )
