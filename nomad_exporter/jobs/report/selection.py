"""Which jobs a question is about, and where these jobs are found."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import chain, islice
from typing import NamedTuple

from nomad_exporter.base.text import MAX_KNOWN
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs, Tally, tally_jobs
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey

ALL_NAMESPACES = "*"
"""Nomad's name for all namespaces."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JobSelection:
    """The jobs that a question is about. An empty field selects everything."""

    job: str = ""
    """The whole ID of a job."""
    namespace: str = ""
    region: str = ""

    def includes(self, region: RegionKey) -> bool:
        """Return whether selected jobs may be in a region. A region whose name is not known may be the selected one."""
        return not self.region or region.name in (self.region, UNKNOWN_REGION)

    def __str__(self) -> str:
        if self.namespace and self.job:
            return str(JobKey(self.namespace, self.job))
        return self.namespace or self.job or "all"


def select_jobs(*, job: str = "", namespace: str = "", region: str = "") -> JobSelection:
    """Return the selection for the values that a user has given."""
    if namespace == ALL_NAMESPACES:
        namespace = ""
    return JobSelection(job=job, namespace=namespace, region=region)


class PlacedJob(NamedTuple):
    """A job and its region."""

    region: RegionKey
    judged: JudgedJob


def find_job(regions: Iterable[RegionJobs], job_id: str, namespace: str = "") -> list[PlacedJob]:
    """Return the jobs with this ID in one namespace, or in any namespace if ``namespace`` is empty."""
    found = []
    for region in regions:
        if isinstance(region.known, JudgedJobs):
            found += [PlacedJob(region.region, judged) for judged in _find_in(region.known, job_id, namespace)]
    return found


def _find_in(known: JudgedJobs, job_id: str, namespace: str) -> list[JudgedJob]:
    if namespace:
        keys = [JobKey(namespace, job_id)]
    else:
        keys = [JobKey(name, job_id) for name in known.tally_by_namespace]
    return [known.by_key[key] for key in keys if key in known.by_key]


def tally_selected(known: JudgedJobs, selection: JobSelection) -> Tally:
    """Return the tally of the selected jobs of a region, in a time that does not depend on the number of jobs."""
    if selection.job:
        return tally_jobs(_find_in(known, selection.job, selection.namespace))
    if selection.namespace:
        return known.tally_by_namespace.get(selection.namespace) or tally_jobs(())
    return known.tally


def seen_namespaces(regions: Sequence[RegionJobs]) -> list[str]:
    """Return the first namespaces in which jobs were seen: more than ``MAX_KNOWN`` only if the list goes on."""
    limit = MAX_KNOWN + 1
    read = [region.known for region in regions if isinstance(region.known, JudgedJobs)]
    names = set(chain.from_iterable(islice(known.tally_by_namespace, limit) for known in read))
    return sorted(names)[:limit]
