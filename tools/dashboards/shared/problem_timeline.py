"""The timeline of the exporter's problems: what was broken, and when.

Each query keeps only the labels that name a subject, so that a fault stays one line while its cause, its kind or the
reporting exporter changes. Each step reads all samples until the next step, so that no short problem is lost.
"""

from __future__ import annotations

from collections.abc import Mapping

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.problems.kinds import DEPENDENCIES, OUTAGES, SHORT_OF_SERVERS, Kind
from nomad_exporter.problems.metrics import PROBLEMS
from nomad_exporter.problems.traits import NEVER
from tools.dashboards.panels.graphs import all_but_highest, highest, timeline
from tools.dashboards.queries import (
    AGENT,
    AHEAD,
    CLUSTER,
    CLUSTER_AND_REGION,
    EACH_STEP,
    JOB,
    JOINED,
    WHOLE_RANGE,
    with_copy,
    with_label,
)
from tools.dashboards.shared import clusters, jobs, needs
from tools.dashboards.shared.agents import OF_AGENTS
from tools.dashboards.shared.problems import of_kinds, pattern, present
from tools.dashboards.states import ALL_BARS, BAR, NOT_MEASURED, STEP, Color, State, States

STATES: States = {
    "ok": State("OK", Color.GOOD),
    "unknown": NOT_MEASURED,
    "problem": State("Problem", Color.WARNING),
    "down": State("Not working", Color.BAD),
}

_OK, _UNKNOWN, _PROBLEM, _DOWN = range(len(STATES))

MACHINE_LINES = 6
DETAIL_LINES = 3
JOB_LINES = 8
JOB_LINES_ON_JOBS = 12
"""How many subjects have a line of their own. The other subjects share one line."""

_Lines = Mapping[str, str]
"""Queries by the name of their lines."""

_FROM = "$__from / 1e3"
"""The beginning of the selected time, in seconds."""

_REGION = "{{nomad_cluster}}/{{nomad_region}}"
_MACHINE = "{{agent}} in {{nomad_cluster}}"
_JOB = "{{nomad_namespace}}/{{nomad_job}} in " + _REGION


def _in_step(series: str) -> str:
    return f"max_over_time({series}{BAR})"


# Summaries. They do not read the problems, so they are not green if Prometheus lacks that metric.

# This matches two metrics. Either is enough, in case Prometheus lacks the other.
_OF_SERVERS = ", ".join(['__name__=~"nomad_cluster_(voters.*)"', *CLUSTER_AND_REGION])
_ALL_REGIONS = f"max_over_time({{{_OF_SERVERS}}}{WHOLE_RANGE})"

_UNTIL_END = f"and on () max_over_time(vector(time())[1m:1m] offset $__range) < {_FROM}"
"""Limits a subquery to the selected time. The last step reaches into the future, whose lack of samples is no gap."""


def _summary(faults: str, known: str, working: str) -> str:
    """Return one line for all regions.

    It shows a problem if ``faults`` has a series, and is unknown while a region lacks the series ``known``.
    It is green only while ``working``, which must read the same metric as ``faults``, has a series.
    """
    # Its value is 1, which is _UNKNOWN.
    gaps = f"max_over_time(group({_ALL_REGIONS} unless on ({CLUSTER}) {known} {_UNTIL_END})[{STEP}:1m] {AHEAD})"
    return f"{_PROBLEM} * max({faults}) or {gaps} or {_OK} * max({working})"


def _control_planes() -> str:
    """Return one line for the region that is worst off. A region has the best state that an exporter knows."""
    # The best view counts, so the last matcher decides only about the states without a leader.
    matchers = {_OK: 'state="ok"', _PROBLEM: 'state=~"degraded|no_tolerance|conflicting"', _DOWN: 'state!="unknown"'}
    views = " or ".join(f"{number} * (nomad_cluster_state{{{each}}} == 1)" for number, each in matchers.items())
    # Every region has voters, so the sign is 1, which is _UNKNOWN.
    regions = f"min by ({CLUSTER}) ({views}) or on ({CLUSTER}) sgn({_ALL_REGIONS}) {_UNTIL_END}"
    return f"max_over_time(max({regions})[{STEP}:15s] {AHEAD})"


_CLIENTS = _summary(
    _in_step(clusters.LOST_NODES),
    known=f"nomad_cluster_nodes{{{JOINED}}}",
    working=f"nomad_node_condition and on ({CLUSTER}) nomad_cluster_clients{{{JOINED}}}",
)

_JOBS = _summary(
    _in_step(jobs.WITH_PROBLEM),
    known=f'nomad_cluster_jobs{{condition="unknown", {JOINED}}} == 0',
    working="nomad_job_state",
)

# Regions. As in the table, an exporter that is cut off is refuted by an exporter that sees more.


def _regions(state: int, problems: str, refuted: str) -> str:
    return f"{state} * group by ({CLUSTER}) ({_in_step(problems)} unless on ({CLUSTER}) {refuted})"


def _regions_by_kind(problems: str) -> _Lines:
    return {_REGION + ": {{kind}}": f"{_PROBLEM} * group by ({CLUSTER}, kind) ({_in_step(problems)})"}


_ALWAYS_OK = f'min_over_time(nomad_cluster_state{{state="ok", {JOINED}}}{BAR}) == 1'

_LEADERLESS = f'max_over_time(nomad_cluster_state{{state!~"{clusters.STATES_WITH_LEADER}"}}{BAR})'

_OUTAGES: _Lines = {
    f"{_REGION}: no working leader": _regions(_DOWN, of_kinds(*OUTAGES), f"max without (state) ({_LEADERLESS}) == 0")
}

# The kinds that say that the exporter cannot see something. They get no line for a region, because the summaries are
# grey then. They are selected by kind, because during an outage their label nomad_fault is "servers".
_OF_MONITORING = [kind for kind in Kind if kind.value.fault is FaultyPart.MONITORING and kind.value.wait != NEVER]

_SHOWN_ELSEWHERE = pattern(*OUTAGES, *SHORT_OF_SERVERS, *_OF_MONITORING)

_REGIONS: _Lines = {
    **_OUTAGES,
    f"{_REGION}: short of servers": _regions(_PROBLEM, of_kinds(*SHORT_OF_SERVERS), _ALWAYS_OK),
    **_regions_by_kind(present('agent=""', 'nomad_job=""', f'kind!~"{_SHOWN_ELSEWHERE}"')),
}

# Machines and jobs, of which hundreds can break at once.


def _starts(problems: str, by: str) -> str:
    """Return the start of the newest problem that each subject has in a step."""
    return f"max by ({by}) (max_over_time({problems}{BAR}))"


def _steps_with_new_problem(starts: str) -> str:
    """Return a ranking of subjects by their time with problems that began in the selected time.

    Older problems count 0. Otherwise, a few jobs that have been faulty for days would take all lines.
    """
    # A step of a new problem counts about 1, and a little more if the problem began later. Prometheus breaks ties by
    # chance, so with equal ranks, a subject could be left out by both its own line and the shared line.
    weight = f"clamp_min({starts} - {_FROM}, 0) ^ 0.001"
    return f"sum_over_time(({weight}){EACH_STEP})"


def _ranked(name: str, lines: str, ranking: str, count: int, others: _Lines) -> _Lines:
    """Return the ``count`` highest ``lines``, and one line for the remaining subjects of each query in ``others``."""
    shared = {title: f"{_PROBLEM} * group({all_but_highest(expr, ranking, count)})" for title, expr in others.items()}
    return {name: highest(lines, ranking, count=count), **shared}


_DOWN_NODES = "node_(lost|disc.+)"
"""The kinds of lost and disconnected nodes. Their full names would exceed the limit on the length of a query."""

_NOT_WORKING = f".+_silent|.+_not_ready|{_DOWN_NODES}"
"""The pattern of the kinds that follow each other when a machine dies or is cut off."""


def _unless_ready(time: str) -> str:
    return f"unless on ({AGENT}) min_over_time(nomad_agent_ready{{{JOINED}}}{time}) == 1"


def _broken_machines() -> _Lines:
    """Return the machines that did not work. A machine that any exporter saw ready for a whole step did work."""
    kinds = f'kind=~"{_NOT_WORKING}"'

    def machines(*matchers: str) -> str:
        reported = f"group by ({AGENT}) ({_in_step(present(kinds, *matchers))})"
        return f"{reported} {_unless_ready(BAR)}"

    samples = f"count_over_time({PROBLEMS.name}{{{kinds}}}{ALL_BARS})"
    ranking = f"sum by ({AGENT}) ({samples})"
    unrefuted = f"{ranking} {_unless_ready(ALL_BARS)}"
    # A broken machine that is among the highest of all machines is also among the highest of the unrefuted ones.
    others = all_but_highest(machines(), ranking, MACHINE_LINES)
    return {
        _MACHINE: highest(f"{_DOWN} * {machines(JOINED)}", unrefuted, count=MACHINE_LINES),
        # A machine that was broken only in the first step is not in the ranking, and needs a second query.
        # The name ends with a space, because the keys of the two queries must differ.
        f"{_MACHINE} ": f"{_DOWN} * topk({MACHINE_LINES}, {machines()} unless {ranking})",
        "More machines": f"{_PROBLEM} * group({others})",
    }


def _details_of_machines() -> _Lines:
    """Return the other problems of machines, such as those of drivers and certificates."""
    problems = present('agent!=""', 'nomad_fault!="monitoring"', f'kind!~"{OF_AGENTS}|{_DOWN_NODES}"')
    by = f"{AGENT}, kind"
    starts = _starts(problems, by)
    lines = f"{_PROBLEM} * group by ({by}) ({_in_step(problems)})"
    ranking = _steps_with_new_problem(starts)
    return _ranked(_MACHINE + ": {{kind}}", lines, ranking, DETAIL_LINES, {"More problems of machines": starts})


def _jobs(count: int) -> _Lines:
    """Return the jobs. If exporters disagree, the worse view counts."""
    marked = with_copy(f"present_over_time({present(JOINED)}{BAR})", "state", "kind", "job_(down)")
    numbers = f"vector({_PROBLEM}) or {with_label(f'vector({_DOWN})', 'state', 'down')}"
    lines = f"max by ({JOB}) ({marked} * on (state) group_left () ({numbers}))"
    starts = _starts(present('nomad_job!=""'), JOB)
    # In a single line, the jobs that are always faulty would cover every short problem.
    others = {"More jobs": f"{starts} > {_FROM}", "More jobs, broken before": f"{starts} <= {_FROM}"}
    ranking = _steps_with_new_problem(_starts(f'{PROBLEMS.name}{{nomad_job!=""}}', JOB))
    return _ranked(_JOB, lines, ranking, count, others)


_OF_EXPORTERS = present('nomad_job=""', 'nomad_fault="monitoring"')


def _other_problems() -> str:
    """Return the problems that no summary shows. That a lost client is silent or not ready is no further problem."""
    problems = _in_step(present('nomad_job=""', f'kind!~"{clusters.KINDS}|{_DOWN_NODES}"'))
    symptoms = _in_step(present(f'kind=~"{OF_AGENTS}"', JOINED))
    # A client falls silent before Nomad calls it lost, so a loss counts for two minutes in both directions.
    lost = f"max_over_time(max_over_time({clusters.LOST_NODES}[4m] offset -2m)[{STEP}:1m] {AHEAD})"
    return f"{problems} unless ({symptoms} and on ({AGENT}) {lost})"


# Panels

_SUMMARIES: _Lines = {"All control planes": _control_planes(), "All clients": _CLIENTS, "All jobs": _JOBS}

_ABOUT_SUMMARIES = (
    'The lines "All" show the state of servers, lost clients and broken jobs, even muted ones, and are grey while a '
    "region was not measured. The line of the clients is never green unless clients are monitored."
)


def summary_strip() -> Builder[Panel]:
    """Return a low timeline that shows whether the selected time was quiet."""
    lines = {
        **_SUMMARIES,
        # If no server is monitored, these lines are grey, so that the strip is never empty.
        "All clients": f"{_CLIENTS} or vector({_UNKNOWN})",
        "All jobs": f"{_JOBS} or vector({_UNKNOWN})",
        "Other problems": f"{_PROBLEM} * group({_other_problems()})",
    }
    return timeline(
        "Servers, clients and jobs over time",
        f'{_ABOUT_SUMMARIES} The line "Other problems" appears if an agent, a driver, the scheduler or the monitoring '
        'had a problem. "Problems over time" below has the names.',
        lines,
        STATES,
        is_coarse=True,
        is_strip=True,
        needs=needs.PROBLEMS_OF_JOBS,
        height=4,
    )


def _timeline(description: str, lines: _Lines, height: int) -> Builder[Panel]:
    return timeline(
        "Problems over time",
        f"{description} If many were broken, those with the longest problems have a line each, and the others share "
        f'a line "More". To see other names and more exact times, drag across a shorter time. {_ABOUT_SUMMARIES}',
        lines,
        STATES,
        is_coarse=True,
        needs=needs.PROBLEMS_OF_JOBS,
        height=height,
    )


def all_problems_timeline() -> Builder[Panel]:
    """Return a timeline of all problems."""
    lines = {
        # Without any line, as on a good day, Grafana would say "Data does not have a time field".
        **_SUMMARIES,
        **_REGIONS,
        **_broken_machines(),
        **_details_of_machines(),
        **_jobs(JOB_LINES),
        "The monitoring": f"{_PROBLEM} * group({_in_step(_OF_EXPORTERS)})",
    }
    return _timeline("The regions, machines and jobs that had a problem, also if they are gone.", lines, 11)


def job_problems_timeline() -> Builder[Panel]:
    """Return a timeline of the problems of the selected jobs, and of the faults that stop a region's jobs."""
    lines = {
        "All selected jobs": _JOBS,
        **_OUTAGES,
        **_regions_by_kind(of_kinds(Kind.SCHEDULING_STALLED, *DEPENDENCIES)),
        **_jobs(JOB_LINES_ON_JOBS),
    }
    return _timeline("The selected jobs that had a problem, also if they are gone.", lines, 10)
