"""The sources under which the stores keep the jobs of a region and their service checks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.model import Capability, Jobs
from nomad_exporter.regions.lists import RegionSource

if TYPE_CHECKING:  # An exporter that reads no jobs does not load the code that reads checks.
    from nomad_exporter.jobs.checks.source import Checks
    from nomad_exporter.jobs.checks.summary import SummedChecks

JOBS: RegionSource[Jobs, JudgedJobs] = RegionSource(name="jobs", permission=Capability.LIST_JOBS)

CHECKS: RegionSource[Checks, SummedChecks] = RegionSource(name="checks", permission=Capability.READ_JOB)
