"""The status page as text for a terminal. Its lines about agents are those that ``nomad-exporter check`` prints."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.reports.lines import report_lines, to_plain_text
from nomad_exporter.reports.report import worst_first
from nomad_exporter.server.http import Response
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import build_report
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.overview import Overview
from nomad_exporter.web.status.problem_groups import ProblemGroup, ProblemList
from nomad_exporter.web.status.recent_changes import ChangeRow
from nomad_exporter.web.status.rows import AgentRow
from nomad_exporter.web.status.strips import Strip

MAX_WIDTH = 120
"""The maximum width of a line in the sections for people. The lines of ``check`` are not cut, as programs read them."""

STATUS_WORDS: Mapping[Tone, str] = {Tone.BAD: "critical", Tone.WARN: "warning", Tone.UNKNOWN: "unknown", Tone.OK: "ok"}
"""The word for each tone. It is in lower case, so that a search for the states of ``check`` does not find it."""

LEGEND = "Last hour, 2 minutes a character (X bad, ! impaired, ? unknown, . good):"


def render_text(
    overview: Overview,
    facts: Mapping[str, str],
    changes: Sequence[ChangeRow],
    now: Instant,
    *,
    shared_names: Container[str] = (),
) -> Response:
    """Return the page: the headline, the problems, the clusters, the notices, the agents, and then the past."""
    reports = [
        build_report(evaluation, Question.READY, now, is_proven=evaluation.is_readiness_known, shared=shared_names)
        for evaluation in overview.agents
    ]
    sections = [
        [printable(f"Status: {STATUS_WORDS[overview.tone]}: {overview.headline}")],
        _problems_section("Problems:", overview.problems),
        [*_cluster_lines(overview), *_jobs_lines(overview)],
        _problems_section("Notices:", overview.notices),
        report_lines(Question.READY, worst_first(reports)),
        _section(LEGEND, _strip_lines(overview, shared_names)),
        _section("Recent changes:", map(_change_line, changes)),
        _section("Values:", _fact_lines(overview, facts)),
    ]
    paragraphs = ["\n".join(lines) + "\n" for lines in sections if lines]
    return Response(200, "\n".join(paragraphs).encode())


def _cluster_lines(overview: Overview) -> Iterator[str]:
    """Yield the lines of each cluster: its state, its nodes, its leader, and which servers may stop."""
    voters = _voters_by_cluster(overview)
    for row in overview.clusters:
        if not row.status:
            continue
        yield to_plain_text(f"Cluster {row.full_name}: {row.status}: {row.verdict.message}")
        if row.nodes:
            yield to_plain_text(f"  Nodes of {row.full_name}: {', '.join(row.nodes)}")
        leader_line = f"  Leader of {row.full_name}: {row.leader or 'none known'}"
        if row.name in voters:
            # A dead server may be restarted, but it must not look like a server that the cluster can spare.
            safe = [voter.name for voter in voters[row.name] if voter.is_safe_to_stop and not voter.is_silent]
            leader_line += f"; safe to stop, one at a time: {format_list(safe) or 'none'}"
        yield to_plain_text(leader_line)


def _jobs_lines(overview: Overview) -> Iterator[str]:
    for region, numbers in overview.jobs.items():
        yield printable(f"Jobs of {region.place}: {numbers}")


def _problems_section(title: str, problems: ProblemList) -> list[str]:
    """Return the title and the lines of each group. Return nothing if there is no problem."""
    if not problems.groups:
        return []
    lines = [title]
    for group in problems.groups:
        indent = "  " * (1 + 2 * group.depth)
        # A vertical bar in an ID must stay, or a command would be about another node or job.
        lines += [indent + printable(line) for line in _group_lines(group)]
    if problems.omitted:
        lines.append(f"  {problems.omitted} more not listed")
    return lines


def _group_lines(group: ProblemGroup) -> Iterator[str]:
    lead = "as a result, " if group.depth else ""
    yield f"{lead}{group.severity}: {group.title}"
    for row in group.rows:
        duration = f" ({row.duration})" if row.duration else ""
        yield f"  {row.name}{duration}: {row.message}"
        if row.command:
            yield f"    {row.command}"
    if group.omitted:
        yield f"  {group.omitted} more"
    if group.advice:
        yield f"  Remedy: {group.advice}"


def _voters_by_cluster(overview: Overview) -> Mapping[str, Sequence[AgentRow]]:
    """Return the voters that have a row in the ``overview``, by the name of their cluster and region."""
    voters: dict[str, list[AgentRow]] = {}
    for group in overview.groups:
        for row in group.rows:
            if row.quorum is not VerdictReason.NOT_A_VOTER:
                voters.setdefault(row.cluster, []).append(row)
    return voters


def _strip_lines(overview: Overview, shared_names: Container[str]) -> Iterator[str]:
    """Yield the strips of the clusters, and of the agents in service that were not always ready in the last hour."""
    for cluster in overview.clusters:
        if cluster.status:
            yield _strip_line(cluster.name, cluster.status.replace("_", " "), cluster.strip)
    for group in overview.groups:
        if group.heading.tone is None:
            continue
        for agent in group.rows:
            if agent.first_no or agent.strip.hour.has_trouble:
                yield _strip_line(unique_name(agent.key, shared_names), group.heading.text, agent.strip)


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
        values["Safe to stop"] = agent.safe_to_stop_text if agent.is_safe_to_stop else f"no: {agent.quorum}"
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
