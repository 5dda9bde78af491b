"""The status page as text for a terminal. It begins with the lines that ``nomad-exporter check`` prints."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.server.http import Response
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import build_report
from nomad_exporter.verdicts.text_output import format_lines, to_plain_text
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.jobs import JobList, JobsOverview
from nomad_exporter.web.status.overview import Overview, Selection
from nomad_exporter.web.status.recent_changes import ChangeRow
from nomad_exporter.web.status.strips import Strip

MAX_WIDTH = 120
"""The maximum width of a line in the sections for people. The lines of ``check`` are not cut, as programs read them."""

LEGEND = "Last hour, 2 minutes a character (X bad, ! impaired, ? unknown, . good):"


def render_text(
    overview: Overview,
    evaluations: Iterable[Evaluation],
    selection: Selection,
    facts: Mapping[str, str],
    changes: Sequence[ChangeRow],
    now: Instant,
    *,
    shared_names: Container[str] = (),
) -> Response:
    """Return the page: the clusters, the readiness of each agent, the last hour, the recent changes and the facts.

    The jobs precede the agents if something is wrong with them, and follow the agents otherwise.
    """
    state_lines = list(_cluster_lines(overview))
    if overview.gap:
        state_lines.append(to_plain_text(overview.gap))
    state_lines.extend(to_plain_text(note) for note in overview.notes)
    # A vertical bar in a job's ID must stay, or the command in the remedy would be about another job.
    jobs_lines = [printable(line) for line in _jobs_lines(overview.jobs)]
    are_jobs_fine = overview.jobs.tone is Tone.OK
    if not are_jobs_fine:
        state_lines.extend(jobs_lines)
    reports = [
        build_report(evaluation, Question.READY, now, is_proven=evaluation.is_readiness_known, shared=shared_names)
        for evaluation in evaluations
        if selection.includes(evaluation.snapshot) and selection.has_state(evaluation.state)
    ]
    if reports:
        state_lines.append(format_lines(Question.READY, reports))
    sections = [
        state_lines,
        jobs_lines if are_jobs_fine else [],
        _section(LEGEND, _strip_lines(overview, shared_names)),
        _section("Recent changes:", map(_change_line, changes)),
        _section("Values:", _fact_lines(overview, facts)),
    ]
    paragraphs = ["\n".join(lines) + "\n" for lines in sections if lines]
    return Response(200, "\n".join(paragraphs).encode())


def _cluster_lines(overview: Overview) -> Iterator[str]:
    """Yield the lines of each cluster: its state, the remedy, its nodes, its leader, and which servers may stop."""
    safe_servers = _safe_servers(overview)
    for row in overview.clusters:
        if not row.status:
            continue
        yield to_plain_text(f"Cluster {row.full_name}: {row.status}: {row.message}")
        if row.advice:
            yield to_plain_text(f"  Remedy for {row.full_name}: {row.advice.remedy}")
        if row.nodes:
            yield to_plain_text(f"  Nodes of {row.full_name}: {row.nodes}")
        leader_line = f"  Leader of {row.full_name}: {row.leader or 'none known'}"
        if row.name in safe_servers:
            leader_line += f"; safe to stop, one at a time: {format_list(safe_servers[row.name]) or 'none'}"
        yield to_plain_text(leader_line)


def _jobs_lines(jobs: JobsOverview) -> Iterator[str]:
    """Yield the lines of the jobs that need attention, of the deployments, and of each region."""
    yield from _job_list_lines(jobs.problems, "needing attention")
    yield from _job_list_lines(jobs.deployments, "with a deployment")
    for region in jobs.regions:
        summary = f"{region.gap_text}: {region.summary}" if region.gap else region.summary
        yield f"Jobs of {region.full_name}: {summary}"
        if region.remedy:
            yield f"  Remedy: {region.remedy}"
        for note in region.notes:
            yield f"  {note.text} {note.remedy}".rstrip()


def _job_list_lines(jobs: JobList, what: str) -> Iterator[str]:
    for row in jobs.rows:
        critical = " (critical)" if row.is_critical else ""
        yield f"Job {row.full_name}{critical}: {row.condition}: {row.message}"
        if row.remedy:
            yield f"  Remedy: {row.remedy}"
    if jobs.omitted:
        yield f"Jobs not listed: {jobs.omitted} more {what}"


def _safe_servers(overview: Overview) -> Mapping[str, Sequence[str]]:
    """Return the voters that may be stopped, by cluster.

    Only voters that have a row in the ``overview`` count. A cluster without such a voter has no entry.
    """
    safe_servers: dict[str, list[str]] = {}
    for group in overview.groups:
        for row in group.rows:
            if row.quorum is VerdictReason.NOT_A_VOTER:
                continue
            names = safe_servers.setdefault(row.cluster, [])
            if row.is_safe_to_stop:
                names.append(row.name)
    return safe_servers


def _strip_lines(overview: Overview, shared_names: Container[str]) -> Iterator[str]:
    """Yield the strips of the clusters, and of the agents that were not ready at some time in the last hour."""
    for cluster in overview.clusters:
        if cluster.status:
            yield _strip_line(cluster.name, cluster.status.replace("_", " "), cluster.strip)
    for group in overview.groups:
        for agent in group.rows:
            if group.state is not AgentState.READY or agent.strip.hour.has_trouble:
                yield _strip_line(unique_name(agent.key, shared_names), group.state.text, agent.strip)


def _strip_line(name: str, state: str, strip: Strip) -> str:
    return f"[{strip.hour.characters}] {name} {state} {strip.duration}".rstrip()


def _change_line(row: ChangeRow) -> str:
    line = f"{row.at.time} {row.subject} {row.message}"
    if row.details:
        line += f" ({row.details})"
    return line


def _fact_lines(overview: Overview, facts: Mapping[str, str]) -> list[str]:
    """Return the facts about the page's only agent, and the values that the HTML page shows in its row."""
    values = dict(facts)
    agent = overview.only_agent
    if agent and agent.quorum is not VerdictReason.NOT_A_VOTER:
        values["Safe to stop"] = "yes" if agent.is_safe_to_stop else f"no: {agent.quorum}"
    if agent and agent.last_failure:
        failure = agent.last_failure
        values["Last failed poll"] = f"{failure.ended.time}: {failure.source}, {failure.reason}: {failure.message}"
    return [f"{label + ':':<30}{text}" for label, text in values.items()]


def _section(title: str, lines: Iterable[str]) -> list[str]:
    """Return the title and the indented lines. Return nothing if there are no lines."""
    indented = [truncate(f"  {to_plain_text(line)}", MAX_WIDTH) for line in lines]
    if not indented:
        return []
    return [title, *indented]
