"""The page of metrics: joins the rendered chunks of all agents at each scrape, and renders what depends on the time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from operator import itemgetter
from typing import Any

from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.metrics.families import ANSWERS
from nomad_exporter.metrics.families.discovery import DISCOVERY, OMITTED_TARGETS
from nomad_exporter.metrics.families.nodes import NODES as NODE_FAMILIES
from nomad_exporter.metrics.families.polls import AGENT_INFO, OMITTED, OMITTED_FAMILIES, POLLS
from nomad_exporter.metrics.families.transitions import TRANSITIONS
from nomad_exporter.metrics.families.verdicts import CLUSTERS, VERDICTS, AgentAtScrape
from nomad_exporter.metrics.family import Family, Header, Lifetime, T
from nomad_exporter.metrics.formats import Format, format_header, format_label, format_value, render_family
from nomad_exporter.metrics.render import CATALOGUE, Chunks, Rendered, RenderedAnswer
from nomad_exporter.nomad.sources import NODES, SELF, Source
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import Evaluation

UNKNOWN_LIMIT = 200
"""Maximum number of families of unknown stats in one exposition, over all agents."""


def render_page(
    entries: Sequence[Entry[Rendered]],
    evaluations: Sequence[Evaluation],
    clusters: Sequence[ClusterState],
    now: Instant,
    max_age: float,
    format: Format,
) -> bytes:
    """Render the series of all ``entries``, whose ``evaluations`` are in the same order, and of the ``clusters``.

    Answers older than ``max_age`` seconds are left out. The trailer of the format is not included.
    """
    agents = [AgentAtScrape(evaluation, now, max_age) for evaluation in evaluations]
    parts: list[bytes] = []
    for header, chunks in _sections([entry.rendered for entry in entries], agents, clusters, format):
        if samples := b"".join(chunks):
            parts += header, samples
    return b"".join(parts)


def render_discovery(discoveries: Sequence[Discovery], entries: Sequence[Entry[Rendered]], format: Format) -> bytes:
    """Render the series about discovery; ``entries`` are those of the whole fleet."""
    samples = {
        family.name: b"".join([render_family(family, each, "") for each in discoveries])
        for family in DISCOVERY
        if discoveries
    }
    samples[OMITTED_TARGETS.name] = render_family(OMITTED_TARGETS, [entry.snapshot for entry in entries], "")
    return b"".join([_HEADERS[format][name] + lines for name, lines in samples.items() if lines])


_HEADERS: Mapping[Format, Mapping[str, bytes]] = {
    form: {family.name: format_header(family.header, form) for table in CATALOGUE for family in table}
    for form in Format
}
"""The header of each known family, by its name."""

_Section = tuple[bytes, Iterable[bytes]]
"""The header of a family, and its sample lines in chunks."""


def _sections(
    rendered: Sequence[Rendered], agents: Sequence[AgentAtScrape], clusters: Sequence[ClusterState], format: Format
) -> Iterator[_Section]:
    headers = _HEADERS[format]
    yield headers[AGENT_INFO.name], [agent.agent for agent in rendered]
    for cluster_family in CLUSTERS:
        chunks = [render_family(cluster_family, cluster, "") for cluster in clusters]
        yield headers[cluster_family.name], chunks
    # Each region once, with the same answer as in the state of its cluster.
    answers = {cluster.nodes for cluster in clusters}
    regions = [agent.nodes for agent in rendered if agent.nodes and agent.snapshot[NODES].answer in answers]
    nodes = [chunks for region in regions for chunks in region.values()]
    yield from _table_sections(NODE_FAMILIES, nodes, headers)
    labelled = [(agent, each.labels) for agent, each in zip(agents, rendered, strict=True)]
    for family in VERDICTS:
        yield headers[family.name], [_render_at_scrape(family, labelled)]
    yield from _table_sections(POLLS, [chunks for agent in rendered for chunks in agent.polls.values()], headers)
    omitted = [answer.omitted for agent in rendered for answer in agent.answers.values()]
    yield headers[OMITTED.name], omitted
    yield from _table_sections(TRANSITIONS, [agent.history for agent in rendered], headers)
    for source, table in ANSWERS.items():
        if not any(source in agent.answers for agent in rendered):
            continue
        exported = _exported(source, rendered, agents)
        chunks_of = {lifetime: [answer.chunks for answer in answers] for lifetime, answers in exported.items()}
        for index, family in enumerate(table):
            yield headers[family.name], map(itemgetter(index), chunks_of[family.lifetime])
        if source is SELF:
            yield from _unknown_sections([answer.unknown for answer in exported[Lifetime.MAX_AGE]], format)


def _render_at_scrape(family: Family[T], agents: Iterable[tuple[T, str]]) -> bytes:
    """Render the sample lines of ``family`` for all agents, each given with its labels."""
    # As render_family does for one agent, but the labels of verdicts repeat.
    lines = [
        f"{family.name}{{{labels}{_more_labels(family.labels, values)}}} {format_value(value)}\n"
        for agent, labels in agents
        for values, value in family.samples(agent)
    ]
    return "".join(lines).encode()


@cache  # Questions and reasons are closed lists.
def _more_labels(names: tuple[str, ...], values: tuple[str, ...]) -> str:
    return "".join(f",{format_label(*pair)}" for pair in zip(names, values, strict=True))


def _exported(
    source: Source[Any], rendered: Sequence[Rendered], agents: Sequence[AgentAtScrape]
) -> Mapping[Lifetime, Sequence[RenderedAnswer]]:
    """Return the answers of ``source`` that are exported in the families of each lifetime."""
    pairs = zip(agents, rendered, strict=True)
    answered = [(agent, each.answers[source]) for agent, each in pairs if source in each.answers]
    # Each lifetime ends before the one above it.
    fresh = [pair for pair in answered if pair[0].is_fresh(source)]
    current = [pair for pair in fresh if pair[0].is_current(source)]
    newest = [pair for pair in current if not pair[0].has_void_claim_to_lead]
    lifetimes = (Lifetime.CONFIGURED, Lifetime.MAX_AGE, Lifetime.MOMENT, Lifetime.TERM)
    exported = zip(lifetimes, (answered, fresh, current, newest), strict=True)
    return {lifetime: [answer for _, answer in each] for lifetime, each in exported}


def _table_sections(
    table: Sequence[Family[Any]], rows: Sequence[Chunks], headers: Mapping[str, bytes]
) -> Iterator[_Section]:
    for index, family in enumerate(table):
        yield headers[family.name], map(itemgetter(index), rows)


def _unknown_sections(agents: Sequence[Mapping[str, tuple[Header, bytes]]], format: Format) -> Iterator[_Section]:
    headers = {name: header for stats in agents for name, (header, _) in stats.items()}
    for name in sorted(headers)[:UNKNOWN_LIMIT]:
        chunks = [stats[name][1] for stats in agents if name in stats]
        yield format_header(headers[name], format), chunks
    if len(headers) > UNKNOWN_LIMIT:
        omitted = render_family(OMITTED_FAMILIES, len(headers) - UNKNOWN_LIMIT, "")
        yield _HEADERS[format][OMITTED_FAMILIES.name], [omitted]
