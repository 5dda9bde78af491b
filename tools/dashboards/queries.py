"""PromQL of the dashboards: the matchers of the variables, and parts that several panels share.

Panels have plain queries, such as ``max by (agent) (nomad_agent_raft_term)``; ``select`` adds the matchers. The series
of a pair of exporters are merged by ``max`` or ``min`` before anything is counted, so no agent counts twice.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from nomad_exporter.nomad.agent import UNKNOWN_REGION
from nomad_exporter.output.metrics.formats import Format, encode
from nomad_exporter.web.self_metrics import SelfMetrics
from tools.catalogue import FAMILIES
from tools.dashboards.layout import has_operator, lay_out

CLUSTER = "nomad_cluster, nomad_region"
AGENT = "nomad_cluster, agent"
EXPORTER = f"job, instance, {CLUSTER}"
JOB = f"{CLUSTER}, nomad_namespace, nomad_job"

ALIASES = "nomad:job_alias:info"
"""The jobs whose tasks have a name instead of the job's ID in Nomad's telemetry."""

WHOLE_RANGE = "[$__range] @ end()"
"""Follows a selector to read the selected time once, instead of at each step of a graph."""

EACH_STEP = "[$__range:$__interval] @ end()"
"""Follows a query to make it a subquery over all steps of the graph, which Prometheus evaluates only once."""

AHEAD = "offset -$__interval"
"""Follows each range in a timeline. Grafana draws a point until the next point, but a range looks back."""

OF_REGION = 'unless on (job, instance, nomad_cluster, agent) nomad_agent_info{nomad_region!~"$nomad_region"}'
"""Excludes the agents of other regions. An agent that has never reported its region stays: it may be down."""

OF_MONITORED = f"and on ({AGENT}) nomad_exporter_agent_info"
"""Limits series of the past to agents that are still monitored."""

_SAME_TARGET = "ignoring (version, pythonversion)"
"""Joins ``nomad_exporter_build_info`` to a series that has only the labels of its target, such as ``up``.

``job`` and ``instance`` are not enough, because another service in the same scrape job can have the same ``instance``.
If ``metric_relabel_configs`` has changed the exporter's labels, no ``up`` matches. The join then uses those two.
"""

_EXPORTERS = f"last_over_time(nomad_exporter_build_info{WHOLE_RANGE})"
_EXACT_TARGETS = f"last_over_time(up{WHOLE_RANGE}) and {_SAME_TARGET} {_EXPORTERS}"
_OTHER_SERVICES = f"up and on (job, instance) ({_EXACT_TARGETS}) unless {_SAME_TARGET} {_EXPORTERS}"

OF_EXPORTERS = f"and on (job, instance) {_EXPORTERS} unless ({_OTHER_SERVICES})"
"""Limits series that every target of Prometheus has to exporters."""

TARGET = ('job=~"$job"', 'instance=~"$instance"')

JOINED = ", ".join(TARGET)
"""The matchers for a selector that is only joined to another selector.

The other selector already applies the dashboard's variables, so repeating them would only make the query longer.
"""

OF_NOMAD = 'agent!=""'
"""The matcher that selects Nomad's own series of a metric that the exporter has, too, such as those of a process."""

CLUSTER_NAME = (*TARGET, 'nomad_cluster=~"$nomad_cluster"')
CLUSTER_AND_REGION = (*CLUSTER_NAME, 'nomad_region=~"$nomad_region"')
_SELECTED_JOB = (*CLUSTER_AND_REGION, 'nomad_namespace=~"$nomad_namespace"', 'nomad_job=~"$nomad_job"')
SCRAPED_CLUSTER = ('nomad_cluster!=""', 'nomad_cluster=~"$nomad_cluster"', 'nomad_region=~"$nomad_region"')
"""Excludes what another scrape configuration collects from the same agents."""

_PROBLEM = (*TARGET, 'nomad_cluster=~"$nomad_cluster|"', f'nomad_region=~"$nomad_region|{UNKNOWN_REGION}|"')
_PROBLEM_OF_SELECTED_JOB = (*_PROBLEM, 'nomad_namespace=~"$nomad_namespace|"', 'nomad_job=~"$nomad_job|"')
"""A problem that lacks one of these labels concerns every value of that label."""

_SELECTOR = re.compile(
    r'(?<!["|])'  # A selector that has its names in a matcher brings all its matchers.
    r"\b(nomad_(?:agent|cluster|exporter|job|node|problem|nomad|client|raft)_\w+|nomad:[\w:]+|process_\w+|scrape_\w+|up)\b"
    r"(?:\{([^}]*)\})?"
)

_ON_OWN_LINE = re.compile(rf"{_SELECTOR.pattern}|\bALERTS\w*(?:\{{[^}}]*\}})?|\{{__name__[^}}]*\}}")

_ONLY_JOINED = re.compile(rf"{ALIASES}|nomad_client_allocs_memory_(max_)?allocated|nomad_raft_\w+_count")
"""The metrics that need no matchers, because they are only joined to series that have them."""

_OF_TARGETS = frozenset(
    {
        *re.findall(r"^# TYPE (\w+)", encode(SelfMetrics().collect(), Format.TEXT).decode(), re.MULTILINE),
        *("up", "scrape_duration_seconds", "scrape_samples_scraped"),
    }
)
"""The metrics about an exporter itself: its own, and those that Prometheus adds."""

_NAMES = frozenset({family.name for family in FAMILIES})
"""The metrics about agents, nodes, jobs and clusters."""


def select(expr: str, *, role: str = "", has_jobs: bool = False) -> str:
    """Return ``expr`` with the matchers of the variables in each selector, behind its own matchers.

    ``role`` is the name of the dashboard's variable for agents, if there is one. ``has_jobs`` is whether the dashboard
    has the variables for Nomad jobs. A selector that already has the matchers ``JOINED`` gets no others.
    Raise KeyError if the exporter lacks a metric.
    """

    def add_matchers(found: re.Match[str]) -> str:
        name, own = found.groups()
        matchers = [own] if own else []
        of_variables = _matchers(name, own or "", role, has_jobs)
        if JOINED not in (own or ""):
            matchers += of_variables
        return f"{name}{{{', '.join(matchers)}}}" if matchers else name

    return _SELECTOR.sub(add_matchers, expr)


def finish(query: str, *, role: str = "", has_jobs: bool = False) -> str:
    """Return a query as Grafana stores it: below its comment, on several lines, and as ``select`` returns it."""
    lines = query.splitlines()
    comments = [line for line in lines if line.startswith("#")]
    expr = " ".join(line for line in lines if line not in comments)
    return "\n".join([*comments, select(lay_out(expr, _ON_OWN_LINE), role=role, has_jobs=has_jobs)])


def _matchers(name: str, own: str, role: str, has_jobs: bool) -> tuple[str, ...]:
    selected_agent = [f'agent=~"${role}"'] if role else []
    if name in _OF_TARGETS and OF_NOMAD not in own:
        return TARGET
    if _ONLY_JOINED.fullmatch(name):
        return ()
    if name.startswith(("nomad_nomad_", "nomad_client_", "nomad_raft_", "process_", "nomad:", "up")):
        # Nomad's own telemetry and its rules: job and instance are those of an agent, not of an exporter.
        return (*SCRAPED_CLUSTER, *selected_agent)
    if name not in _NAMES:
        raise KeyError(name)
    if name.startswith("nomad_problem_"):
        return _PROBLEM_OF_SELECTED_JOB if has_jobs else _PROBLEM
    if name.startswith("nomad_job_"):
        return _SELECTED_JOB if has_jobs else CLUSTER_AND_REGION
    if name.startswith("nomad_cluster_"):
        return CLUSTER_AND_REGION
    if name.startswith("nomad_node_"):
        return (*CLUSTER_AND_REGION, *selected_agent)
    return (*CLUSTER_NAME, *selected_agent)


Parts = Mapping[str, str]
"""Short queries that Grafana combines into one value, each by the comment that explains it to a user."""


def commented(parts: Parts) -> list[str]:
    """Return each query below its comment."""
    return [f"# {comment}\n{expr}" for comment, expr in parts.items()]


LACKS = "Prometheus lacks"
"""Begins the comment of each query that ``missing`` returns."""


def missing(what: str, series: str, signs: Parts, by: str = "") -> Parts:
    """Return the gaps of a panel whose ``series`` exist only while something is wrong.

    The absence of such series is good news, unless Prometheus drops their metric, as with an allow-list. Only another
    metric can tell these cases apart.

    ``signs`` maps the description of a fault to a query of another metric that shows this fault. There is a gap if such
    a query has a result, but ``series`` has none with the same labels ``by``. If ``by`` is empty, any series counts.
    ``what`` names the ``series`` in the comment above each query.
    """
    return {f"{LACKS} {what}, although {shown}": f"{sign} unless on ({by}) {series}" for shown, sign in signs.items()}


def unless_any(gaps: Parts) -> str:
    """Return the end of a query that has no result while any of the ``gaps`` has a series."""
    return " ".join(f"unless on () ({gap})" for gap in gaps.values())


def one_of(label: str, values: Sequence[str]) -> str:
    """Return a matcher for any of the values, which are plain words."""
    operator = "=" if len(values) == 1 else "=~"
    return f'{label}{operator}"{"|".join(values)}"'


def limited(expr: str, by: str, others: str) -> str:
    """Return the series of ``expr`` whose labels ``by`` are those of a series of ``others``.

    If ``by`` is empty, all labels are compared.
    """
    left = f"({expr})" if has_operator(expr, "or") else expr
    right = f"({others})" if has_operator(others, "or", "and", "unless") else others
    operator = f"and on ({by})" if by else "and"
    return f"{left} {operator} {right}"


def single(expr: str, by: str = AGENT) -> str:
    """Return one series for each agent, or for other labels ``by``, also if exporters disagree about the others."""
    return f"topk by ({by}) (1, {expr})"


def with_job_name(expr: str) -> str:
    """Return Nomad's series with the label ``nomad_job``; a periodic or dispatched job has the name of its parent."""
    return with_copy(expr, "nomad_job", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?")


def with_job(expr: str) -> str:
    """Return Nomad's series with the labels by which the rules identify a job."""
    return with_copy(with_job_name(expr), "nomad_namespace", "namespace")


def with_label(expr: str, label: str, text: str) -> str:
    """Return ``expr`` with a fixed text in a label."""
    return f'label_replace({expr}, "{label}", "{text}", "", "")'


def with_copy(expr: str, label: str, source: str, pattern: str = "(.+)") -> str:
    """Return ``expr`` with the text of ``source`` in ``label``, or with the group of ``pattern`` if that matches."""
    return f'label_replace({expr}, "{label}", "$1", "{source}", "{pattern}")'


def with_job_path(expr: str, label: str) -> str:
    """Return ``expr`` with the namespace and the name of its job in a label."""
    return f'label_join({expr}, "{label}", "/", "nomad_namespace", "nomad_job")'
