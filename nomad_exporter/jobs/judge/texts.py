"""The pieces of which the texts about jobs are made: times, counts and causes."""

from __future__ import annotations

import time
from collections.abc import Sequence

from nomad_exporter.base.text import MAX_KNOWN, format_count, format_list, printable
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.read.model import Group, Job
from nomad_exporter.jobs.read.troubles import Origin, Trouble


def format_time(timestamp: float) -> str:
    """Return a Unix timestamp as ``2026-03-29 01:30 UTC``."""
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(timestamp))


def join_fragments(*fragments: str) -> str:
    """Join the fragments that are not empty."""
    return "; ".join(fragment for fragment in fragments if fragment)


def split_fragments(text: str) -> list[str]:
    """Return the fragments of a text that ``join_fragments`` has made."""
    return text.split("; ")


def name_namespaces(names: Sequence[str]) -> str:
    """Return ``the namespace shop`` or ``the namespaces lab, shop``."""
    noun = "namespace" if len(names) == 1 else "namespaces"
    return f"the {noun} {format_list(names, limit=MAX_KNOWN)}"


def name_groups(job: Job, groups: Sequence[Group]) -> str:
    """Return `` in group api``, to be appended to a count. Return an empty text if the job has no other group."""
    if len(job.groups) == 1:
        return ""
    noun = "group" if len(groups) == 1 else "groups"
    return printable(f" in {noun} {format_list([group.name for group in groups])}")


def describe_queued(job: Job, groups: Sequence[Group]) -> str:
    """Say how many allocations of these groups cannot be placed, and why."""
    allocations = format_count(sum(group.queued for group in groups), "allocation")
    reasons = dict.fromkeys(_describe_lack(job, group) for group in groups)
    return f"{allocations}{name_groups(job, groups)} cannot be placed: {', and '.join(reasons)}"


def _describe_lack(job: Job, group: Group) -> str:
    if group.placement_reason is None and not job.has_details:
        return "the reason needs the capability read-job" if job.is_read_job_denied else "the reason was not read"
    return describe_cause(group.placement_trouble)


def describe_disconnected(job: Job, groups: Sequence[Group]) -> str:
    """Say how many allocations of these groups are on disconnected clients."""
    number = sum(group.disconnected for group in groups)
    where = "is on a disconnected client" if number == 1 else "are on disconnected clients"
    return f"{format_count(number, 'allocation')}{name_groups(job, groups)} {where}"


def describe_trouble(trouble: Trouble | None) -> str:
    """Return a fragment such as ``task app exited with code 1``, or an empty text if no allocation shows a cause."""
    if trouble is None or trouble.cause is Cause.UNKNOWN or trouble.origin == Origin():
        return ""
    return describe_cause(trouble)


def describe_cause(trouble: Trouble) -> str:
    """Return the text of a trouble's cause, together with its error."""
    task = f"task {trouble.task}" if trouble.task else "an allocation"
    text = trouble.cause.row.text
    if trouble.error:
        row = trouble.error.row
        text = row.text if row.is_whole_cause else f"{text}, because {row.text}"
    return printable(text.format(task=task, detail=trouble.detail, node=trouble.origin.node_name))
