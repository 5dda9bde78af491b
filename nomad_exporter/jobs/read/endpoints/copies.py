"""Where the *copies* of a job are, which are the jobs with its ID in any namespace and region.

Only ``check deployment`` sends these requests.
"""

from __future__ import annotations

from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import Name, escape, filter_text, job_path, shown
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.endpoints.versions import NO_SUCH_JOB
from nomad_exporter.jobs.read.session import JobRequest, JobSession, is_denied
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply


class _Job(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID")
    region: Name = ""


class _Versions(Struct, rename="pascal"):
    versions: list[_Job]


_LIST = BoundedDecoder(Decoder(list[_Job]))
_VERSIONS = BoundedDecoder(Decoder(_Versions))


def region_request(job: ListedJob) -> JobRequest[str]:
    """Return the request for the name of a job's region. Unlike an agent, a job tells it without ``agent:read``."""
    path = job_path(job.namespace, job.id, "/versions")
    return JobRequest(path, _decode_region, accepts_gzip=True)


def _decode_region(reply: Reply) -> str:
    return next((shown(version.region) for version in _VERSIONS.decode(reply.body).versions), "")


def has_copy(session: JobSession, job_id: str, namespace: str) -> bool | Failure:
    """Return whether a namespace has a job with this ID. Either ``list-jobs`` or ``read-job`` is enough."""
    expression = f'ID == "{filter_text(job_id)}"'
    path = f"/v1/jobs?namespace={escape(namespace)}&prefix={escape(job_id)}&filter={escape(expression)}"
    listed = session.get(JobRequest(path, partial(_decode_listed, job_id)))
    if not is_denied(listed):
        return listed
    path = job_path(namespace, job_id, "/versions")
    return session.get(JobRequest(path, _decode_found, statuses=(200, 404)))


def _decode_listed(job_id: str, reply: Reply) -> bool:
    return any(job.id == job_id for job in _LIST.decode(reply.body))


def _decode_found(reply: Reply) -> bool:
    if reply.status == 200:
        return True
    if not reply.body.startswith(NO_SUCH_JOB):
        raise ValueError("the status 404 is not Nomad's")
    return False
