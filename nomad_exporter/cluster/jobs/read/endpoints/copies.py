"""Where the *copies* of a job are, which are the jobs with its ID in any namespace and region.

Only ``check deployment`` sends these requests.
"""

from __future__ import annotations

from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.cluster.jobs.read.endpoints.fields import Name, escape, filter_text, job_path, shown
from nomad_exporter.cluster.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.cluster.jobs.read.endpoints.versions import NO_SUCH_JOB
from nomad_exporter.cluster.jobs.read.model import Capability
from nomad_exporter.cluster.jobs.read.session import JobRequest, JobSession, is_denied
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply


class _Job(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID")
    namespace: Name
    region: Name = ""


class _Versions(Struct, rename="pascal"):
    versions: list[_Job]


_LIST = BoundedDecoder(Decoder(list[_Job]))
_VERSIONS = BoundedDecoder(Decoder(_Versions))


def region_request(job: ListedJob) -> JobRequest[str]:
    """Return the request for the name of a job's region. Unlike an agent, a job tells it without ``agent:read``."""
    path = job_path(job.namespace, job.id, "/versions")
    return JobRequest(path, _decode_region, Capability.READ_JOB, accepts_gzip=True)


def _decode_region(reply: Reply) -> str:
    return next((shown(version.region) for version in _VERSIONS.decode(reply.body).versions), "")


def find_copy(session: JobSession, job_id: str, *, namespace: str, region: str) -> str | Failure:
    """Return the namespace of a job with this ID, or an empty text if there is none.

    The agent forwards the requests to the ``region``, unless that is empty. The ``namespace`` may be ``*``. For a
    single namespace, either ``list-jobs`` or ``read-job`` is enough.
    """
    forward = f"&region={escape(region)}" if region else ""
    expression = f'ID == "{filter_text(job_id)}"'
    path = f"/v1/jobs?namespace={escape(namespace)}&prefix={escape(job_id)}&filter={escape(expression)}{forward}"
    listed = session.get(JobRequest(path, partial(_decode_listed, job_id), Capability.LIST_JOBS))
    if namespace == "*" or not is_denied(listed):
        return listed
    path = job_path(namespace, job_id, "/versions") + forward
    return session.get(JobRequest(path, partial(_decode_found, namespace), Capability.READ_JOB, statuses=(200, 404)))


def _decode_listed(job_id: str, reply: Reply) -> str:
    return next((shown(job.namespace) for job in _LIST.decode(reply.body) if job.id == job_id), "")


def _decode_found(namespace: str, reply: Reply) -> str:
    if reply.status == 200:
        return shown(namespace)
    if not reply.body.startswith(NO_SUCH_JOB):
        raise ValueError("the status 404 is not Nomad's")
    return ""
