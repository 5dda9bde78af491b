"""Rendering of agents as exposition text, once per reading; ``page.py`` joins the rendered chunks at each scrape."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.agents.budget import Budget
from nomad_exporter.agents.snapshot import Snapshot, SourceState
from nomad_exporter.base.clock import Instant
from nomad_exporter.metrics.families import ANSWERS
from nomad_exporter.metrics.families.agent_self import INFO, registered_info, unknown
from nomad_exporter.metrics.families.discovery import DISCOVERY, OMITTED_TARGETS
from nomad_exporter.metrics.families.nodes import NODES as NODE_FAMILIES
from nomad_exporter.metrics.families.nodes import NodeInRegion, info_labels
from nomad_exporter.metrics.families.polls import AGENT_INFO, OMITTED, OMITTED_FAMILIES, POLLS, Omitted
from nomad_exporter.metrics.families.transitions import TRANSITIONS
from nomad_exporter.metrics.families.verdicts import CLUSTERS, VERDICTS
from nomad_exporter.metrics.family import Family, Header, T
from nomad_exporter.metrics.formats import Format, format_label, format_samples, name_in, render_family, unique_samples
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import NODES, SELF, Source
from nomad_exporter.nomad.sources.nodes import NODES_LIMIT, Node
from nomad_exporter.nomad.stats import Number
from nomad_exporter.verdicts.cluster import UNKNOWN_REGION

CATALOGUE: tuple[tuple[Family[Any], ...], ...] = (
    (AGENT_INFO,),
    CLUSTERS,
    NODE_FAMILIES,
    VERDICTS,
    POLLS,
    (OMITTED,),
    TRANSITIONS,
    *ANSWERS.values(),
    (OMITTED_FAMILIES,),
    DISCOVERY,
    (OMITTED_TARGETS,),
)
"""All known families, in the order of the exposition."""

NAMES = frozenset(name_in(form, family.header) for form in Format for table in CATALOGUE for family in table)
"""The names of all known families, as either format writes them."""

Chunks = tuple[bytes, ...]
"""Rendered sample lines, one chunk for each family of a table, in the table's order."""


SERIES_PER_HOUR = 5000
"""Maximum number of distinct series with labels from the answers of one agent, or from its unknown stats, in an hour.

The largest answers have 3,200 at a time. Every new series costs Prometheus memory for hours.
"""


SeriesKey = tuple[str, tuple[str, ...]]
"""What an agent can choose of a series: the name of the family and the values of its labels."""

_NEW_BUDGET: Budget[SeriesKey] = Budget(SERIES_PER_HOUR, 3600.0)

NODES_PER_HOUR = 2 * NODES_LIMIT
"""Maximum number of distinct nodes of a region in an hour; a node with new labels, as after an upgrade, is another."""

_NEW_NODE_BUDGET: Budget[tuple[str, ...]] = Budget(NODES_PER_HOUR, 3600.0)


class RenderedAnswer(Struct, frozen=True):
    """The rendered sample lines of one answer: the chunks of its families, and the chunk of what was ``omitted``."""

    chunks: Chunks
    omitted: bytes
    unknown: Mapping[str, tuple[Header, bytes]] = {}
    """Header and chunk of each unknown stat, by the name of its family."""


class Rendered(Struct, frozen=True):
    """The rendered sample lines of the ``snapshot`` of one agent."""

    snapshot: Snapshot
    labels: str
    """The formatted labels of every line."""
    agent: bytes
    """The chunk of its configuration."""
    polls: Mapping[Source[Any], Chunks]
    history: Chunks
    """The chunks of its transitions."""
    answers: Mapping[Source[Any], RenderedAnswer] = {}
    series: Budget[SeriesKey] = _NEW_BUDGET
    """The budget of the names and label values in ``answers``."""
    nodes: Mapping[Node, Chunks] = {}
    """The chunks of each node of the region, if this server was polled for them."""
    node_labels: Budget[tuple[str, ...]] = _NEW_NODE_BUDGET
    """The budget of the labels in ``nodes``."""


def render_agent(snapshot: Snapshot, source: Source[Any] | None, previous: Rendered | None) -> Rendered:
    """Render a snapshot, reusing everything in ``previous`` that the reading of ``source`` did not change.

    Without ``source`` or ``previous``, everything is rendered.
    """
    labels = previous.labels if source and previous else agent_labels(snapshot.agent)
    polls = {state.source: _render_polls(state, previous, labels) for state in snapshot.source_states}
    is_unchanged = previous and previous.snapshot.history.counts is snapshot.history.counts
    history = previous.history if previous and is_unchanged else _render_table(TRANSITIONS, snapshot.history, labels)
    if source is None or previous is None:
        configured = (format_label(name, value) for name, value in snapshot.agent.labels)
        info = render_family(AGENT_INFO, snapshot.agent, ",".join((labels, *configured)))
        rendered = Rendered(snapshot, labels, info, polls, history)
        answered = [source for source in ANSWERS if snapshot[source].answer is not None]
    else:
        answers = {kept: answer for kept, answer in previous.answers.items() if snapshot[kept].answer}
        nodes = previous.nodes if snapshot[NODES].answer else {}
        rendered = replace(previous, snapshot=snapshot, polls=polls, history=history, nodes=nodes, answers=answers)
        answered = [source] if _has_new_answer(snapshot, source, previous) else []
    for each in answered:
        rendered = _render_nodes(rendered) if each is NODES else _render_answer(rendered, each)
    return _with_registration(rendered) if snapshot[SELF].answer is None else rendered


def _with_registration(rendered: Rendered) -> Rendered:
    """Return the rendering of an agent that has not answered ``self``, with its identity as discovery knows it."""
    agent = rendered.snapshot.agent
    if not agent.is_discovered or agent.registration is None:
        return rendered
    identity = registered_info(agent.registration, agent.region)
    line = format_samples(INFO.name, INFO.labels, identity, rendered.labels)
    chunks = tuple(line if family is INFO else b"" for family in ANSWERS[SELF])
    return replace(rendered, answers={**rendered.answers, SELF: RenderedAnswer(chunks, b"")})


def _has_new_answer(snapshot: Snapshot, source: Source[Any], previous: Rendered) -> bool:
    """Return whether the newest poll of ``source`` was answered, and the answer is not rendered yet."""
    state = snapshot[source]
    if state.answer is None or state.failure:
        return False
    # An equal answer counts again in the next hour of the budget.
    is_counted = not previous.series.is_over(state.answered or _NEVER)
    return not (is_counted and source in previous.answers and state.answer == previous.snapshot[source].answer)


def _render_answer(rendered: Rendered, source: Source[Any]) -> Rendered:
    """Return ``rendered`` with the newest answer of ``source``, as far as the budget of the agent's series allows."""
    snapshot, labels = rendered.snapshot, rendered.labels
    answer: Any = snapshot[source].answer
    samples = [(family, unique_samples(family.samples(answer))) for family in ANSWERS[source]]
    unknown_stats = unknown(answer, snapshot.kinds) if isinstance(answer, AgentSelf) else ()
    stats = {header.name: (header, value) for header, value in unknown_stats if header.name not in NAMES}
    keys: list[SeriesKey] = [(family.name, values) for family, unique in samples if family.labels for values in unique]
    keys += [(name, ()) for name in stats]
    series = rendered.series.admit(keys, snapshot[source].answered or _NEVER)
    refused = frozenset(keys) - series.admitted
    omitted = Omitted(source.name, {**answer.omitted, "series": len(refused)})
    # Half of the families are about the other role.
    chunks = tuple(_render_admitted(family, unique, labels, refused) if unique else b"" for family, unique in samples)
    unknown_chunks = {
        name: (header, format_samples(name, (), [((), value)], labels))
        for name, (header, value) in stats.items()
        if (name, ()) not in refused
    }
    newest = RenderedAnswer(chunks, render_family(OMITTED, omitted, labels), unknown_chunks)
    return replace(rendered, series=series, answers={**rendered.answers, source: newest})


def _render_nodes(rendered: Rendered) -> Rendered:
    """Return ``rendered`` with the newest list of nodes, as far as the budget allows; only changed nodes are new."""
    state, cluster = rendered.snapshot[NODES], rendered.snapshot.agent.cluster
    region = rendered.snapshot.known_region or UNKNOWN_REGION
    labels = {
        node: (node.name, node.own_name, *info_labels(node)) for node in (state.answer.current if state.answer else ())
    }
    budget = rendered.node_labels.admit(list(labels.values()), state.answered or _NEVER)
    nodes = {
        node: rendered.nodes.get(node)
        or _render_table(NODE_FAMILIES, NodeInRegion(region, node), name_labels(node.name, cluster))
        for node, values in labels.items()
        if values in budget.admitted
    }
    omitted = render_family(OMITTED, Omitted(NODES.name, {"nodes": len(labels) - len(nodes)}), rendered.labels)
    answers = {**rendered.answers, NODES: RenderedAnswer((), omitted)}
    return replace(rendered, answers=answers, nodes=nodes, node_labels=budget)


_NEVER = Instant(float("-inf"), float("-inf"))


def _render_admitted(
    family: Family[Any], samples: Mapping[tuple[str, ...], Number], labels: str, refused: Collection[SeriesKey]
) -> bytes:
    admitted = samples
    if refused:  # Seldom: most agents stay far below the limit.
        admitted = {values: value for values, value in samples.items() if (family.name, values) not in refused}
    return format_samples(family.name, family.labels, admitted.items(), labels)


def agent_labels(agent: Agent) -> str:
    """Return the labels of every series about ``agent``: ``agent="s1",nomad_cluster="default"``."""
    return name_labels(agent.name, agent.cluster)


def name_labels(name: str, cluster: str) -> str:
    """Return the labels of every series about an agent, or a node, with this name."""
    return ",".join((format_label("agent", name), format_label("nomad_cluster", cluster)))


# Few readings change the counts, and each changes the state of one source: the other chunks are those of ``previous``.


def _render_polls(state: SourceState[Any], previous: Rendered | None, labels: str) -> Chunks:
    if previous and previous.snapshot[state.source] is state:
        return previous.polls[state.source]
    return _render_table(POLLS, state, labels)


def _render_table(table: Sequence[Family[T]], subject: T, labels: str) -> Chunks:
    return tuple([render_family(family, subject, labels) for family in table])
