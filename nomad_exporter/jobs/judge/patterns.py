"""The shell patterns with which the settings select critical and muted jobs."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from fnmatch import fnmatchcase
from functools import lru_cache

from nomad_exporter.jobs.read.model import JobKey

_WILDCARD = re.compile(r"[*?[]")


def is_selected(key: JobKey, patterns: Iterable[str]) -> bool:
    """Return whether one of these shell patterns over ``namespace/ID`` matches a job."""
    return any(fnmatchcase(str(key), pattern) for pattern in patterns)


@lru_cache(maxsize=1)  # Each job is looked up in the same patterns.
def named_jobs(patterns: tuple[str, ...]) -> Collection[JobKey]:
    """Return the jobs that these shell patterns name without a wildcard, in the order of the patterns."""
    return dict.fromkeys(JobKey(*pattern.split("/", 1)) for pattern in patterns if not _WILDCARD.search(pattern))
