"""The agents' part of ``/metrics``: joins the lines that were rendered before, and adds what depends on the time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.metrics import ANSWERS
from nomad_exporter.agents.metrics.catalogue import CATALOGUE
from nomad_exporter.agents.metrics.clusters import CLUSTERS
from nomad_exporter.agents.metrics.expiry import EXPIRY
from nomad_exporter.agents.metrics.polls import AGENT_INFO, OMITTED, OMITTED_FAMILIES, POLLS
from nomad_exporter.agents.metrics.render import Rendered, RenderedAnswer
from nomad_exporter.agents.metrics.transitions import TRANSITIONS
from nomad_exporter.agents.metrics.verdicts import VERDICTS, AgentAtScrape
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import SELF, Source
from nomad_exporter.output.metrics.family import Family, Header, Lifetime, Sample
from nomad_exporter.output.metrics.formats import (
    Chunks,
    Format,
    Section,
    format_header,
    format_label,
    format_value,
    render_family,
    render_sections,
)

UNKNOWN_LIMIT = 200
"""Maximum number of families of unknown stats in one exposition, over all agents."""


_HEADERS: Mapping[Format, Mapping[str, bytes]] = {
    form: {family.name: format_header(family.header, form) for table in CATALOGUE for family in table}
    for form in Format
}
"""The header of each family of the catalogue, by its name."""


class _Group(NamedTuple):
    """Agents whose verdicts and ages lead to the same samples, and the first of them, which stands for all."""

    first: AgentAtScrape
    members: Sequence[Rendered]


def render_page(
    groups: Iterable[tuple[JudgedAgent, Sequence[Entry[Rendered]]]],
    clusters: Sequence[ClusterState],
    now: Instant,
    max_age: float,
    format: Format,
) -> Iterator[bytes]:
    """Render the series of the ``clusters``, and of the agents in ``groups``, which each share their verdicts.

    Leave out answers that are older than ``max_age`` seconds. The result does not include the trailer of the format.
    It is made family by family, because the whole text can have a hundred megabytes.
    """
    at_scrape = [
        _Group(AgentAtScrape(judged, now, max_age), [entry.rendered for entry in entries]) for judged, entries in groups
    ]
    return render_sections(_sections(at_scrape, clusters, format))


def _sections(groups: Sequence[_Group], clusters: Sequence[ClusterState], format: Format) -> Iterator[Section]:
    headers = _HEADERS[format]
    rendered = [lines for group in groups for lines in group.members]
    yield headers[AGENT_INFO.name], [lines.agent_info for lines in rendered]
    for cluster_family in CLUSTERS:
        yield headers[cluster_family.name], [render_family(cluster_family, cluster, "") for cluster in clusters]
    for family in VERDICTS:
        yield headers[family.name], [_render_at_scrape(family, groups)]
    yield from _table_sections(EXPIRY, [lines.expiry for lines in rendered], headers)
    yield from _table_sections(POLLS, [chunks for lines in rendered for chunks in lines.polls.values()], headers)
    yield headers[OMITTED.name], [answer.omitted for lines in rendered for answer in lines.answers.values()]
    yield from _table_sections(TRANSITIONS, [lines.transitions for lines in rendered], headers)
    for source in ANSWERS:
        yield from _answer_sections(source, groups, format)


def _render_at_scrape(family: Family[AgentAtScrape], groups: Iterable[_Group]) -> bytes:
    """Render the sample lines of ``family`` for all agents."""
    # This is faster than render_family for each agent, because most agents have the same samples.
    endings: dict[Sample, str] = {}
    lines = []
    for first, members in groups:
        if members[0].is_minimal and not family.is_essential:
            continue
        for sample in family.samples(first):
            ending = endings.get(sample)
            if ending is None:
                ending = endings[sample] = _format_ending(family.labels, sample)
            for member in members:
                lines.append(f"{family.name}{{{member.labels}{ending}")
    return "".join(lines).encode()


def _format_ending(label_names: tuple[str, ...], sample: Sample) -> str:
    """Return what follows the labels of the agent in a sample's line."""
    label_values, value = sample
    labels = "".join(f",{format_label(name, text)}" for name, text in zip(label_names, label_values, strict=True))
    return f"{labels}}} {format_value(value)}\n"


def _answer_sections(source: Source[Any], groups: Sequence[_Group], format: Format) -> Iterator[Section]:
    """Yield the sections of the families that the answers of ``source`` fill."""
    exported = _answers_by_lifetime(source, groups)
    if not exported[Lifetime.CONFIGURED]:
        return
    chunks_by_lifetime = {lifetime: [answer.chunks for answer in answers] for lifetime, answers in exported.items()}
    for index, family in enumerate(ANSWERS[source]):
        yield _HEADERS[format][family.name], map(itemgetter(index), chunks_by_lifetime[family.lifetime])
    if source is SELF:
        yield from _unknown_sections([answer.unknown for answer in exported[Lifetime.MAX_AGE]], format)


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


def _table_sections(
    table: Sequence[Family[Any]], rows: Sequence[Chunks], headers: Mapping[str, bytes]
) -> Iterator[Section]:
    """Yield a section for each family of ``table``. Each of the ``rows`` has one chunk for each family."""
    for index, family in enumerate(table):
        yield headers[family.name], map(itemgetter(index), rows)


def _unknown_sections(agents: Sequence[Mapping[str, tuple[Header, bytes]]], format: Format) -> Iterator[Section]:
    """Yield the sections of the unknown stats of all agents, up to ``UNKNOWN_LIMIT`` families."""
    headers: dict[str, Header] = {}
    chunks: dict[str, list[bytes]] = {}
    for stats in agents:
        for name, (header, chunk) in stats.items():
            headers[name] = header
            chunks.setdefault(name, []).append(chunk)
    for name in sorted(headers)[:UNKNOWN_LIMIT]:
        yield format_header(headers[name], format), chunks[name]
    if len(headers) > UNKNOWN_LIMIT:
        omitted = render_family(OMITTED_FAMILIES, len(headers) - UNKNOWN_LIMIT, "")
        yield _HEADERS[format][OMITTED_FAMILIES.name], [omitted]
