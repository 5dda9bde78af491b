"""``/v1/job/ID/versions``: the newest versions of a job, of which only numbers and times are decoded."""

from __future__ import annotations

from functools import partial

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import Count, Nanoseconds, job_path, to_seconds
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply

NO_SUCH_JOB = b"job versions not found"
"""The beginning of Nomad's own 404 for this endpoint. The 404 of a proxy has another body."""


class Version(Struct, frozen=True, kw_only=True, gc=False):
    """A version of a job."""

    number: int
    spec_index: int
    """The Raft index of the version. It also tells the versions of a purged job from those of its successor."""
    submitted: float
    rolled_back_from: int | None = None
    """If Nomad has made this version by an automatic revert, the number of the version that has failed."""


class _VersionEntry(Struct, gc=False, rename="pascal"):
    version: Count
    job_modify_index: int
    submit_time: Nanoseconds = 0


class _VersionsBody(Struct, rename="pascal"):
    versions: list[_VersionEntry]


_BODY = BoundedDecoder(Decoder(_VersionsBody))


def version_request(job: ListedJob) -> JobRequest[Version]:
    """Return the request for the version that a job had when it was listed."""
    path = job_path(job.namespace, job.id, "/versions")
    return JobRequest(path, partial(_decode, job.spec_index), accepts_gzip=True)


def _decode(spec_index: int, reply: Reply) -> Version:
    entries = [entry for entry in _BODY.decode(reply.body).versions if entry.job_modify_index <= spec_index]
    if not entries:
        raise ValueError("the listed version of the job is missing")
    newest, *older = sorted(entries, key=lambda entry: entry.version, reverse=True)
    # An automatic revert copies an old version together with its time, and a manual revert gets a new time. Unlike
    # the failed deployment, this sign outlasts garbage collection.
    is_rollback = bool(older) and newest.submit_time < older[0].submit_time
    return Version(
        number=newest.version,
        spec_index=newest.job_modify_index,
        submitted=to_seconds(newest.submit_time),
        rolled_back_from=older[0].version if is_rollback else None,
    )
