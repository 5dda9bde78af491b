"""The status page as text, for those who have only a terminal: what ``check`` prints, and the rest of the page."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.server.http import Response
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import build_report
from nomad_exporter.verdicts.text_output import format_lines, to_plain_text
from nomad_exporter.web.status.overview import Overview, Selection
from nomad_exporter.web.status.recent_changes import ChangeRow

MAX_WIDTH = 120
"""The maximum width of the lines that no program reads."""

LEGEND = "Last hour, 2 minutes a character (X bad, ! impaired, ? unknown, . good):"


def render_text(
    overview: Overview,
    evaluations: Iterable[Evaluation],
    selection: Selection,
    facts: Mapping[str, str],
    changes: Sequence[ChangeRow],
    now: Instant,
    *,
    shared: Container[str] = (),
) -> Response:
    """Return the clusters, then whether each agent is ready, the worst first, then what happened."""
    reports = [
        build_report(each, Question.READY, now, is_proven=each.is_readiness_known, shared=shared)
        for each in evaluations
        if selection.includes(each.snapshot) and selection.has_state(each.state)
    ]
    blocks = (
        [
            *_clusters(overview),
            *map(to_plain_text, filter(None, (overview.gap, *overview.notes))),
            *([format_lines(Question.READY, reports)] if reports else []),
        ],
        _section(LEGEND, _strips(overview, shared)),
        _section("Recent changes:", map(_change, changes)),
        _section("Values:", (f"{label + ':':<30}{text}" for label, text in _values(overview, facts))),
    )
    return Response(200, "\n".join("".join(f"{line}\n" for line in block) for block in blocks if block).encode())


def _clusters(overview: Overview) -> Iterator[str]:
    """Yield the lines of each cluster: its state, the remedy, the leader, and which servers can be stopped."""
    safe = _safe_servers(overview)
    for row in overview.clusters:
        if not row.status:
            continue
        yield to_plain_text(f"Cluster {row.full_name}: {row.status}: {row.message}")
        if row.advice:
            yield to_plain_text(f"  Remedy for {row.full_name}: {row.advice.remedy}")
        if row.nodes:
            yield to_plain_text(f"  Nodes of {row.full_name}: {row.nodes}")
        servers = f"; safe to stop, one at a time: {format_list(safe[row.name]) or 'none'}" if row.name in safe else ""
        yield to_plain_text(f"  Leader of {row.full_name}: {row.leader or 'none known'}{servers}")


def _safe_servers(overview: Overview) -> Mapping[str, Sequence[str]]:
    """Return the listed servers that can be stopped, by cluster; nothing for a cluster without a listed server."""
    servers: dict[str, list[str]] = defaultdict(list)
    for row in (row for group in overview.groups for row in group.rows):
        if row.quorum is not VerdictReason.NOT_A_VOTER:
            servers[row.cluster] += [row.name] if row.is_safe_to_stop else []
    return servers


def _values(overview: Overview, facts: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the values of the only agent, with those that the page has in its table."""
    yield from facts.items()
    only = overview.only_agent
    if only and only.quorum is not VerdictReason.NOT_A_VOTER:
        yield "Safe to stop", "yes" if only.is_safe_to_stop else f"no: {only.quorum}"
    if only and only.last_failure:
        failure = only.last_failure
        yield "Last failed poll", f"{failure.ended.time}: {failure.source}, {failure.reason}: {failure.message}"


def _section(title: str, lines: Iterable[str]) -> list[str]:
    """Return indented lines below a title; nothing if there are none."""
    indented = [_cut(f"  {to_plain_text(line)}") for line in lines]
    return [title, *indented] if indented else []


def _cut(line: str) -> str:
    return line if len(line) <= MAX_WIDTH else f"{line[: MAX_WIDTH - 1]}…"


def _strips(overview: Overview, shared: Container[str]) -> Iterator[str]:
    """Yield the strips of the clusters, and of the agents that are not ready or were not."""
    rows = [(row.name, row.status.replace("_", " "), row.strip) for row in overview.clusters if row.status]
    for group in overview.groups:
        agents = [row for row in group.rows if group.state is not AgentState.READY or row.strip.hour.has_trouble]
        rows += [(unique_name(row.key, shared), group.state.text, row.strip) for row in agents]
    for name, state, strip in rows:
        yield f"[{strip.hour.characters}] {name} {state} {strip.duration}".rstrip()


def _change(row: ChangeRow) -> str:
    return f"{row.at.time} {row.subject} {row.message}{f' ({row.details})' if row.details else ''}"
