"""The status page as text for a terminal. Its lines about agents are those that ``nomad-exporter check`` prints."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

from nomad_exporter.agents.judge.quorum.texts import UNSEEN_LINKS
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.report import build_report
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, printable
from nomad_exporter.http_server.http import Response
from nomad_exporter.nomad.agent import RegionKey, unique_name
from nomad_exporter.output.reports.report import report_lines, to_plain_text, worst_first
from nomad_exporter.web.status.ended_problems import EndedList
from nomad_exporter.web.status.facts import MachineFacts
from nomad_exporter.web.status.job_page import JobPage
from nomad_exporter.web.status.jobs import ShownJob
from nomad_exporter.web.status.namespace_page import NamespacePage
from nomad_exporter.web.status.overview import Overview
from nomad_exporter.web.status.problem_groups import ProblemGroup, ProblemList
from nomad_exporter.web.status.recent_changes import ChangeRow
from nomad_exporter.web.status.rows import MachineRow
from nomad_exporter.web.status.strips import Strip

STATUS_WORDS: Mapping[Tone, str] = {Tone.BAD: "critical", Tone.WARN: "warning", Tone.UNKNOWN: "unknown", Tone.OK: "ok"}
"""The word for each tone. It is in lower case, so that a search for the states of ``check`` does not find it."""

LEGEND = "Last hour, 2 minutes a character (X bad, ! impaired, ? unknown, . good):"


def render_text(
    overview: Overview,
    facts: MachineFacts,
    changes: Sequence[ChangeRow],
    now: Instant,
    *,
    endpoints: Mapping[str, str],
    base_url: str,
    shared_names: Container[str] = (),
) -> Response:
    """Return the page: the headline, the problems, the clusters, the notices, the agents, and then the past.

    A page with only one agent has the ``facts`` and the ``endpoints`` of that agent before the notices.
    """
    reports = [
        build_report(judged, Question.READY, now, is_proven=judged.is_readiness_known, shared=shared_names)
        for judged in overview.agents
    ]
    sections = [
        [_status_line(overview.tone, str(overview.headline))],
        _problems_section("Problems:", overview.problems, base_url),
        [*_cluster_lines(overview), *_jobs_lines(overview.job_numbers)],
        _section("Values:", _fact_lines(overview, facts.general)),
        *(_section(f"{title}:", _value_lines(values)) for title, values in facts.stats.items()),
        _section("Scrape and probe:", _value_lines(endpoints)),
        _problems_section("Notices:", overview.notices, base_url),
        report_lines(Question.READY, worst_first(reports)),
        _section(LEGEND, _strip_lines(overview, shared_names)),
        _ended_section(overview.ended),
        _section("Recent changes:", map(_change_line, changes)),
    ]
    return _join(sections)


def render_job_text(page: JobPage, base_url: str) -> Response:
    """Return the page of a job: its status, its problems, its values, and then its past."""
    job = page.row.job
    values = {**page.facts, **{f"Group {group.name}": group.text for group in page.groups}}
    if page.deployment:
        values["Deployment"] = page.deployment
    sections = [
        [_status_line(page.tone, f"{job.name}: {job.status.text}: {job.summary}")],
        _problems_section("Problems:", page.problems, base_url),
        _problems_section("Notices:", page.notices, base_url),
        _section("Values:", _value_lines(values)),
        _section(LEGEND, [_strip_line(job.name, job.status.text, page.row.strip)]),
        _ended_section(page.ended),
        _section("Recent changes:", map(_change_line, page.changes)),
    ]
    return _join(sections)


def render_namespace_text(page: NamespacePage, base_url: str, *, has_several_regions: bool) -> Response:
    """Return the page of a namespace: its status, its problems, its first jobs, and then its past."""
    jobs = [job_line(row.job, has_several_regions=has_several_regions) for row in page.job_rows]
    if page.job_count > len(jobs):
        jobs.append(f"{page.job_count - len(jobs)} more not listed")
    sections = [
        [_status_line(page.tone, str(page.headline))],
        _problems_section("Problems:", page.problems, base_url),
        _problems_section("Notices:", page.notices, base_url),
        list(_jobs_lines(page.job_numbers)),
        _section("Jobs:", jobs),
        _ended_section(page.ended),
        _section("Recent changes:", map(_change_line, page.changes)),
    ]
    return _join(sections)


def job_line(job: ShownJob, *, has_several_regions: bool) -> str:
    """Return the line of a job in a list."""
    place = f" in {job.region.place}" if has_several_regions else ""
    return f"{job.status.text:<16} {job.name}{place}: {job.summary}"


def render_lists_text(sections: Iterable[tuple[str, Iterable[str]]]) -> Response:
    """Return some lists, each with its title."""
    return _join([printable(title), *(f"  {printable(line)}" for line in lines)] for title, lines in sections)


def _join(sections: Iterable[Sequence[str]]) -> Response:
    paragraphs = ["\n".join(lines) + "\n" for lines in sections if lines]
    return Response(200, "\n".join(paragraphs).encode())


def _status_line(tone: Tone | None, text: str) -> str:
    # A job that somebody has stopped has no tone, and must not look like a job that works.
    return printable(f"Status: {STATUS_WORDS[tone or Tone.UNKNOWN]}: {text}")


def _cluster_lines(overview: Overview) -> Iterator[str]:
    """Yield the lines of each cluster: its state, its nodes, its leader, and which servers may stop."""
    voters = _voters_by_cluster(overview)
    for row in overview.clusters:
        yield to_plain_text(f"Cluster {row.region.full_name}: {row.status}: {row.message}")
        if row.nodes:
            yield to_plain_text(f"  Nodes of {row.name}: {', '.join(row.nodes)}")
        leader_line = f"  Leader of {row.name}: {row.leader or 'none known'}"
        safe = [voter.machine.name for voter in voters.get(row.region, ()) if voter.is_spare_server]
        if row.region in voters:
            leader_line += f"; safe to stop, one at a time: {format_list(safe) or 'none'}"
        yield to_plain_text(leader_line)
        if safe:
            yield f"    {UNSEEN_LINKS}"


def _jobs_lines(job_numbers: Mapping[RegionKey, str]) -> Iterator[str]:
    for region, numbers in job_numbers.items():
        yield printable(f"Jobs of {region.place}: {numbers}")


def _problems_section(title: str, problems: ProblemList, base_url: str) -> list[str]:
    """Return the title and the lines of each group. Return nothing if there is no problem."""
    if not problems.groups:
        return []
    lines = [title]
    for group in problems.groups:
        indent = "  " * (1 + 2 * group.depth)
        # A vertical bar in an ID must stay, or a command would be about another node or job.
        lines += [indent + printable(line) for line in _group_lines(group, base_url)]
    if problems.omitted:
        lines.append(f"  {problems.omitted} more not listed")
    return lines


def _group_lines(group: ProblemGroup, base_url: str) -> Iterator[str]:
    lead = "as a result, " if group.depth else ""
    alerting = f" ({group.alerting})" if group.alerting else ""
    yield f"{lead}{group.state}: {group.title}{alerting}"
    for row in group.rows:
        duration = f" ({row.duration})" if row.duration else ""
        yield f"  {row.name}{duration}: {row.problem.message}"
        if row.command:
            yield f"    {row.command}"
    if group.omitted:
        yield f"  {group.omitted} more"
    if group.advice:
        yield f"  Remedy: {group.advice}"
    yield f"  Runbook: {base_url}/runbooks?alert={group.runbook}"


def _ended_section(ended: EndedList) -> list[str]:
    lines = []
    for row in ended.rows:
        lines += [f"{row.period} {row.title} (lasted {row.duration})", f"  {row.details}"]
        for effect in row.effects:
            lines.append(f"  as a result: {effect.title} (lasted {effect.duration})")
    if ended.omitted:
        lines.append(f"{ended.omitted} more not listed")
    return _section("Ended problems:", lines)


def _voters_by_cluster(overview: Overview) -> Mapping[RegionKey, Sequence[MachineRow]]:
    """Return the voters that have a row in the ``overview``, by their cluster and region."""
    voters: dict[RegionKey, list[MachineRow]] = {}
    for row in overview.machine_rows:
        if row.quorum:
            voters.setdefault(row.machine.region, []).append(row)
    return voters


def _strip_lines(overview: Overview, shared_names: Container[str]) -> Iterator[str]:
    """Yield the strips of the clusters, and of the machines in service that were not always ready in the last hour."""
    for cluster in overview.clusters:
        yield _strip_line(cluster.name, cluster.text, cluster.strip)
    for row in overview.machine_rows:
        machine = row.machine
        if machine.status.is_in_service and (machine.status.is_fault or row.strip.hour.has_trouble):
            name = unique_name((machine.region.cluster, machine.name), shared_names)
            yield _strip_line(name, machine.status.text, row.strip)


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
    row = overview.only_agent_row
    if row and row.quorum:
        values["Safe to stop"] = row.safe_to_stop_text if row.quorum.ok else f"no: {row.quorum.reason}"
    if row and row.last_failure:
        failure = row.last_failure
        values["Last failed poll"] = f"{failure.ended.time}: {failure.source}, {failure.reason}: {failure.message}"
    return _value_lines(values)


def _value_lines(values: Mapping[str, str]) -> list[str]:
    return [f"{label + ':':<29} {text}" for label, text in values.items()]


def _section(title: str, lines: Iterable[str]) -> list[str]:
    """Return the title and the indented lines. Return nothing if there are no lines."""
    indented = [f"  {printable(line)}" for line in lines]
    if not indented:
        return []
    return [title, *indented]
