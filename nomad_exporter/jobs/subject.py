"""The source under which the stores keep the jobs of a region and their judgement."""

from __future__ import annotations

from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.model import Capability, Jobs
from nomad_exporter.regions.subject import RegionSource

JOBS: RegionSource[Jobs, JudgedJobs] = RegionSource(name="jobs", permission=Capability.LIST_JOBS)
