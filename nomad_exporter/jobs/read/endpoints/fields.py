"""What all endpoints share: the types of Nomad's fields, and the way in which names are written in a request."""

from __future__ import annotations

from typing import Annotated
from urllib.parse import quote

import msgspec

from nomad_exporter.base.text import is_printable
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.decoding import INTEGER_LIMIT

NAME_LIMIT = 1000
"""The maximum length of a job's ID or of another name, in characters."""

Name = Annotated[str, msgspec.Meta(max_length=NAME_LIMIT)]
Count = Annotated[int, msgspec.Meta(ge=-INTEGER_LIMIT, le=INTEGER_LIMIT)]
"""A number of allocations. A summary that has drifted can have a negative number."""
ExactCount = Annotated[int, msgspec.Meta(ge=0, le=INTEGER_LIMIT)]
"""A number of allocations that the server has counted for this response."""
Nanoseconds = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]


def to_seconds(nanoseconds: int) -> float:
    """Return a duration or a Unix timestamp in seconds."""
    return nanoseconds / 1e9


def shown(name: str) -> str:
    """Return a name as it is shown. If it has control characters, escape them, so that names stay distinct."""
    if is_printable(name):
        return name
    return name.encode("unicode_escape").decode()


def job_key(namespace: str, job_id: str) -> JobKey:
    """Return the key of the job that Nomad knows by this namespace and this ID."""
    return JobKey(shown(namespace), shown(job_id))


def escape(text: str) -> str:
    """Return a text as a single segment of a path, or as the value of a query parameter."""
    return quote(text, safe="")


def job_path(namespace: str, job_id: str, suffix: str = "") -> str:
    """Return the path and the query for a job, or for the endpoint ``suffix`` below the job."""
    # The IDs "." and ".." are valid, and Nomad would redirect a path that has them as a segment.
    segment = escape(job_id) if job_id.strip(".") else job_id.replace(".", "%2E")
    return f"/v1/job/{segment}{suffix}?namespace={escape(namespace)}"


def filter_text(text: str) -> str:
    """Return a text as the content of a string in a filter expression, which has no short escape for a quote."""
    return "".join(chr(byte) if bytes([byte]).isalnum() else f"\\x{byte:02x}" for byte in text.encode())
