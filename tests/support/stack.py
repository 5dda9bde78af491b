"""Jobs on a real Nomad with Docker, registries and Vault, replayed by a ``JobServer``.

A recording has the allocations and the blocked evaluations of one job at one time, and is named after its fault.
"""

from __future__ import annotations

import functools
import json
from collections import Counter

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.record.record import first_record, next_step
from nomad_exporter.problems.situation.situation import Situation
from tests.support.job_server import RECORDING, START, JobServer
from tests.support.node_lists import REGION, node

_COUNTS = {"pending": "Starting", "running": "Running", "failed": "Failed", "complete": "Complete"}


@functools.cache
def recordings():
    return json.loads(RECORDING.with_name("1.11.3-docker-and-vault.json").read_text(encoding="utf-8"))


def _moved(value, nanoseconds):
    """Return a copy of recorded JSON in which all times are later by so many nanoseconds."""
    if isinstance(value, list):
        return [_moved(each, nanoseconds) for each in value]
    if not isinstance(value, dict):
        return value
    return {
        key: each + nanoseconds if key.endswith("Time") else _moved(each, nanoseconds) for key, each in value.items()
    }


class Stack:
    """A region whose jobs are recordings. The time of each recording becomes the time at which it is added."""

    def __init__(self, *, critical=()):
        self.server = JobServer()
        self.critical = critical
        self.nodes = {}
        self.judged_jobs = None
        self.judged_nodes = None
        self.record = first_record(self.server.now)

    def add(self, job_id, name, *, on=None, replacing=("", ""), part=slice(None)):
        """Add a job with a ``part`` of a recording's allocations. ``on`` moves them, and ``replacing`` edits texts."""
        recording = json.loads(json.dumps(recordings()[name]).replace(*replacing))
        allocations = _moved(recording["allocations"][part], round((self.server.now.wall - recording["time"]) * 10**9))
        for each in allocations:
            client = on or each["NodeName"]
            each.update(
                TaskGroup="app", NodeName=client, NodeID=f"id-{client}", CreateIndex=each["CreateIndex"] + START
            )
            self.nodes.setdefault(client, node(client))
        summary = Counter(_COUNTS[each["ClientStatus"]] for each in allocations)
        # Nomad's counts leave out an allocation that was told to stop.
        running = sum((each["DesiredStatus"], each["ClientStatus"]) == ("run", "running") for each in allocations)
        self.server.put(job_id, summary={**summary, "Queued": len(recording["blocked"])}, scale={"Running": running})
        self.server.stir(job_id, *allocations)
        for blocked in recording["blocked"]:
            placement = blocked["FailedTGAllocs"]["main"]
            self.server.evaluations.append({**blocked, "JobID": job_id, "FailedTGAllocs": {"app": placement}})
        return self

    def look(self, after=0.0):
        """Let some seconds pass, read everything, and return the problems of the record."""
        now: Instant = self.server.now + after
        self.judged_nodes = judge_nodes(Nodes(tuple(self.nodes.values())), self.judged_nodes, now.wall)
        eligible = {each.id: each.modify_index for each in self.nodes.values() if each.eligible}
        jobs = self.server.read(after, eligible_nodes=eligible)
        self.judged_jobs = judge_jobs(self.critical, jobs, self.judged_jobs, now.wall)
        self.situation = Situation(
            now=now, agents=(), nodes={REGION: self.judged_nodes}, jobs=[RegionJobs(REGION, self.judged_jobs, 0.0)]
        )
        self.record = next_step(self.record, find_problems(self.situation), now).record
        return self.record.problems

    def causes(self, after=0.0):
        """Return the names of the problems that are about no job, each with the jobs that are its effects."""
        problems = self.look(after)
        return {
            f"{cause.kind.label} {cause.name}".strip(): sorted(
                each.about.job_key.id for each in problems if each.cause and each.cause.key == cause.key
            )
            for cause in problems
            if not cause.about.job_key
        }

    def exported(self, kind):
        [found] = [each for each in self.record.exported if each.problem.kind is kind]
        return found
