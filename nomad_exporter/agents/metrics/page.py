"""The agents' part of ``/metrics``: joins the lines that were rendered before, and adds what depends on the time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.metrics import ANSWERS
from nomad_exporter.agents.metrics.polls import AGENT_INFO, EXPIRY, OMITTED, OMITTED_FAMILIES, POLLS, TRANSITIONS
from nomad_exporter.agents.metrics.render import Rendered, RenderedAnswer
from nomad_exporter.agents.metrics.verdicts import CLUSTERS, VERDICTS, AgentAtScrape
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import SELF, Source
from nomad_exporter.output.metrics.family import Header, Lifetime
from nomad_exporter.output.metrics.formats import Section
from nomad_exporter.output.metrics.lines import Chunks, Sections, render_family, table_samples, table_sections

UNKNOWN_LIMIT = 200
"""Maximum number of families of unknown stats in one exposition, over all agents."""


class _Group(NamedTuple):
    """Agents whose verdicts and ages lead to the same samples, and the first of them, which stands for all."""

    first: AgentAtScrape
    members: Sequence[Rendered]


def agent_sections(
    groups: Iterable[tuple[JudgedAgent, Sequence[Entry[Rendered]]]],
    clusters: Sequence[ClusterState],
    now: Instant,
    max_age: float,
    sections: Sections,
) -> Iterator[Section]:
    """Yield the series of the ``clusters``, and of the agents in ``groups``, which each share their verdicts.

    Leave out answers that are older than ``max_age`` seconds.
    """
    at_scrape = [
        _Group(AgentAtScrape(judged, now, max_age), [entry.rendered for entry in entries]) for judged, entries in groups
    ]
    rendered = [lines for group in at_scrape for lines in group.members]
    yield AGENT_INFO.header, [lines.agent_info for lines in rendered]
    for family in CLUSTERS:
        yield sections.render(family, clusters)
    yield from table_sections(VERDICTS, [chunks for group in at_scrape for chunks in _verdict_chunks(group)])
    yield from table_sections(EXPIRY, [lines.expiry for lines in rendered])
    yield from table_sections(POLLS, [chunks for lines in rendered for chunks in lines.polls.values()])
    yield OMITTED.header, [answer.omitted for lines in rendered for answer in lines.answers.values()]
    yield from table_sections(TRANSITIONS, [lines.transitions for lines in rendered])
    for source in ANSWERS:
        yield from _answer_sections(source, at_scrape)


def _verdict_chunks(group: _Group) -> list[Chunks]:
    """Return the lines of the verdicts of each agent in a group."""
    samples = table_samples(VERDICTS, group.first, is_minimal=group.members[0].is_minimal)
    return [lines.verdicts.render(VERDICTS, samples, lines.labels) for lines in group.members]


def _answer_sections(source: Source[Any], groups: Sequence[_Group]) -> Iterator[Section]:
    """Yield the sections of the families that the answers of ``source`` fill."""
    exported = _answers_by_lifetime(source, groups)
    if not exported[Lifetime.CONFIGURED]:
        return
    chunks_by_lifetime = {lifetime: [answer.chunks for answer in answers] for lifetime, answers in exported.items()}
    for index, family in enumerate(ANSWERS[source]):
        yield family.header, map(itemgetter(index), chunks_by_lifetime[family.lifetime])
    if source is SELF:
        yield from _unknown_sections([answer.unknown for answer in exported[Lifetime.MAX_AGE]])


def _answers_by_lifetime(source: Source[Any], groups: Sequence[_Group]) -> Mapping[Lifetime, Sequence[RenderedAnswer]]:
    """Return the answers of ``source`` that are still exported in the families of each lifetime."""
    configured = []
    fresh = []
    current = []
    current_in_term = []
    for agent, members in groups:
        answers = [lines.answers[source] for lines in members if source in lines.answers]
        configured += answers
        if not answers or not agent.is_fresh(source):
            continue
        fresh += answers
        if not agent.is_current(source):
            continue
        current += answers
        if not agent.has_false_claim_to_lead:
            current_in_term += answers
    return {
        Lifetime.CONFIGURED: configured,
        Lifetime.MAX_AGE: fresh,
        Lifetime.MOMENT: current,
        Lifetime.TERM: current_in_term,
    }


def _unknown_sections(agents: Sequence[Mapping[str, tuple[Header, bytes]]]) -> Iterator[Section]:
    """Yield the sections of the unknown stats of all agents, up to ``UNKNOWN_LIMIT`` families."""
    headers: dict[str, Header] = {}
    chunks: dict[str, list[bytes]] = {}
    for stats in agents:
        for name, (header, chunk) in stats.items():
            headers[name] = header
            chunks.setdefault(name, []).append(chunk)
    for name in sorted(headers)[:UNKNOWN_LIMIT]:
        yield headers[name], chunks[name]
    if len(headers) > UNKNOWN_LIMIT:
        omitted = render_family(OMITTED_FAMILIES, len(headers) - UNKNOWN_LIMIT, {})
        yield OMITTED_FAMILIES.header, [omitted]
