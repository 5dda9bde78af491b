"""The ``/metrics`` response: joins the lines that were rendered before, and renders what depends on the time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import itemgetter
from typing import Any

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.evaluate import Evaluation
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.metrics.catalogue import CATALOGUE
from nomad_exporter.metrics.compression import Part
from nomad_exporter.metrics.families import ANSWERS
from nomad_exporter.metrics.families.clusters import CLUSTERS
from nomad_exporter.metrics.families.discovery import DISCOVERY, OMITTED_TARGETS
from nomad_exporter.metrics.families.polls import AGENT_INFO, OMITTED, OMITTED_FAMILIES, POLLS
from nomad_exporter.metrics.families.problems import PROBLEMS, problem_lines
from nomad_exporter.metrics.families.transitions import TRANSITIONS
from nomad_exporter.metrics.families.verdicts import VERDICTS, AgentAtScrape
from nomad_exporter.metrics.family import Family, Header, Lifetime, Sample, T
from nomad_exporter.metrics.formats import Chunks, Format, format_header, format_label, format_value, render_family
from nomad_exporter.metrics.render import Rendered, RenderedAnswer
from nomad_exporter.metrics.render_region import RenderedListing
from nomad_exporter.metrics.subject_metrics import SubjectMetrics
from nomad_exporter.nomad.sources import SELF, Source
from nomad_exporter.problems.findings import Finding

UNKNOWN_LIMIT = 200
"""Maximum number of families of unknown stats in one exposition, over all agents."""


_HEADERS: Mapping[Format, Mapping[str, bytes]] = {
    form: {family.name: format_header(family.header, form) for table in CATALOGUE for family in table}
    for form in Format
}
"""The header of each family of the catalogue, by its name."""

_Section = tuple[bytes, Iterable[bytes]]
"""The header of a family, and its sample lines in chunks."""


def render_page(
    entries: Sequence[Entry[Rendered]],
    evaluations: Sequence[Evaluation],
    clusters: Sequence[ClusterState],
    now: Instant,
    max_age: float,
    format: Format,
) -> Iterator[bytes]:
    """Render the series of all ``entries``, whose ``evaluations`` are in the same order, and of the ``clusters``.

    Leave out answers that are older than ``max_age`` seconds. The result does not include the trailer of the format.
    It is made family by family, because the whole text can have a hundred megabytes.
    """
    rendered = [entry.rendered for entry in entries]
    agents = [AgentAtScrape(evaluation, now, max_age) for evaluation in evaluations]
    return _texts(_sections(rendered, agents, clusters, format))


def render_regions(listings: Iterable[RenderedListing], format: Format) -> list[Part]:
    """Render the series of what the servers know about their regions.

    The parts of the result are not joined, so that the long texts of the listings need not be compressed again.
    """
    by_subject: dict[SubjectMetrics[Any, Any], list[RenderedListing]] = {}
    for listing in listings:
        by_subject.setdefault(listing.metrics, []).append(listing)
    parts: list[Part] = []
    for metrics, own_listings in by_subject.items():
        rows: list[Sequence[Part]] = [(*listing.region_chunks, *listing.item_texts) for listing in own_listings]
        for index, family in enumerate(metrics.families):
            texts = [row[index] for row in rows if row[index]]
            if texts:
                parts.append(format_header(family.header, format))
                parts.extend(texts)
    return parts


def render_discovery(discoveries: Sequence[Discovery], entries: Sequence[Entry[Rendered]], format: Format) -> bytes:
    """Render the series about discovery. ``entries`` must have the whole fleet."""
    headers = _HEADERS[format]
    sections: list[_Section] = []
    for family in DISCOVERY:
        chunks = [render_family(family, discovery, "") for discovery in discoveries]
        sections.append((headers[family.name], chunks))
    omitted_targets = render_family(OMITTED_TARGETS, [entry.snapshot for entry in entries], "")
    sections.append((headers[OMITTED_TARGETS.name], [omitted_targets]))
    return _join(sections)


def render_problems(findings: Sequence[Finding], format: Format) -> bytes:
    """Render the series of the problems."""
    return _join([(_HEADERS[format][PROBLEMS.name], [problem_lines(findings)])])


def _join(sections: Iterable[_Section]) -> bytes:
    """Return the text of all sections that have samples."""
    return b"".join(_texts(sections))


def _texts(sections: Iterable[_Section]) -> Iterator[bytes]:
    """Yield the text of each section that has samples."""
    for header, chunks in sections:
        text = b"".join([header, *chunks])
        if len(text) > len(header):
            yield text


def _sections(
    rendered: Sequence[Rendered], agents: Sequence[AgentAtScrape], clusters: Sequence[ClusterState], format: Format
) -> Iterator[_Section]:
    headers = _HEADERS[format]
    yield headers[AGENT_INFO.name], [lines.agent_info for lines in rendered]
    for cluster_family in CLUSTERS:
        yield headers[cluster_family.name], [render_family(cluster_family, cluster, "") for cluster in clusters]
    labelled = [(agent, lines.labels) for agent, lines in zip(agents, rendered, strict=True)]
    complete = [pair for pair, lines in zip(labelled, rendered, strict=True) if not lines.is_minimal]
    for family in VERDICTS:
        yield headers[family.name], [_render_at_scrape(family, labelled if family.is_essential else complete)]
    yield from _table_sections(POLLS, [chunks for lines in rendered for chunks in lines.polls.values()], headers)
    yield headers[OMITTED.name], [answer.omitted for lines in rendered for answer in lines.answers.values()]
    yield from _table_sections(TRANSITIONS, [lines.transitions for lines in rendered], headers)
    for source in ANSWERS:
        yield from _answer_sections(source, rendered, agents, format)


def _render_at_scrape(family: Family[T], agents: Iterable[tuple[T, str]]) -> bytes:
    """Render the sample lines of ``family`` for all agents. Each agent comes with its formatted labels."""
    # This is faster than render_family for each agent, because most agents have the same samples.
    endings: dict[Sample, str] = {}
    lines = []
    for agent, labels in agents:
        for sample in family.samples(agent):
            ending = endings.get(sample)
            if ending is None:
                ending = endings[sample] = _format_ending(family.labels, sample)
            lines.append(f"{family.name}{{{labels}{ending}")
    return "".join(lines).encode()


def _format_ending(label_names: tuple[str, ...], sample: Sample) -> str:
    """Return what follows the labels of the agent in a sample's line."""
    label_values, value = sample
    labels = "".join(f",{format_label(name, text)}" for name, text in zip(label_names, label_values, strict=True))
    return f"{labels}}} {format_value(value)}\n"


def _answer_sections(
    source: Source[Any], rendered: Sequence[Rendered], agents: Sequence[AgentAtScrape], format: Format
) -> Iterator[_Section]:
    """Yield the sections of the families that the answers of ``source`` fill."""
    if not any(source in lines.answers for lines in rendered):
        return
    exported = _answers_by_lifetime(source, rendered, agents)
    chunks_by_lifetime = {lifetime: [answer.chunks for answer in answers] for lifetime, answers in exported.items()}
    for index, family in enumerate(ANSWERS[source]):
        yield _HEADERS[format][family.name], map(itemgetter(index), chunks_by_lifetime[family.lifetime])
    if source is SELF:
        yield from _unknown_sections([answer.unknown for answer in exported[Lifetime.MAX_AGE]], format)


def _answers_by_lifetime(
    source: Source[Any], rendered: Sequence[Rendered], agents: Sequence[AgentAtScrape]
) -> Mapping[Lifetime, Sequence[RenderedAnswer]]:
    """Return the answers of ``source`` that are still exported in the families of each lifetime."""
    configured = []
    fresh = []
    current = []
    current_in_term = []
    for agent, lines in zip(agents, rendered, strict=True):
        answer = lines.answers.get(source)
        if answer is None:
            continue
        configured.append(answer)
        if not agent.is_fresh(source):
            continue
        fresh.append(answer)
        if not agent.is_current(source):
            continue
        current.append(answer)
        if not agent.has_false_claim_to_lead:
            current_in_term.append(answer)
    return {
        Lifetime.CONFIGURED: configured,
        Lifetime.MAX_AGE: fresh,
        Lifetime.MOMENT: current,
        Lifetime.TERM: current_in_term,
    }


def _table_sections(
    table: Sequence[Family[Any]], rows: Sequence[Chunks], headers: Mapping[str, bytes]
) -> Iterator[_Section]:
    """Yield a section for each family of ``table``. Each of the ``rows`` has one chunk for each family."""
    for index, family in enumerate(table):
        yield headers[family.name], map(itemgetter(index), rows)


def _unknown_sections(agents: Sequence[Mapping[str, tuple[Header, bytes]]], format: Format) -> Iterator[_Section]:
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
