"""Hand-made problems, and a record that a test feeds with them step by step."""

from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem
from nomad_exporter.problems.record.record import first_record, next_step
from nomad_exporter.problems.recorder import step_events
from tests.support.pages import NOW

REGION = RegionKey("default", "global")
STEP = 5


def problem(kind=Kind.AGENT_SILENT, name="s1", **fields):
    return Problem(kind=kind, region=REGION, name=name, message="Measured.", remedy=None, **fields)


def of_job(kind, **fields):
    return problem(kind, "shop/web", about=About(job_key=JobKey("shop", "web")), **fields)


SILENT = problem()
NOT_READY = problem(Kind.AGENT_NOT_READY)
UNREAD = problem(Kind.JOBS_UNREAD, "")


class Recording:
    """A record with a step every few seconds, and the lines that it has logged."""

    def __init__(self, *at_start):
        self.now = NOW
        self.record = next_step(first_record(NOW), at_start, NOW).record
        self.lines = []
        self.first_confirmation = None

    def run(self, seconds, *found, step=STEP):
        for _ in range(0, seconds, step):
            self.now += step
            taken = next_step(self.record, found, self.now)
            self.record = taken.record
            self.lines += [event.log_fields() for event in step_events(taken)]
            if taken.confirmed and self.first_confirmation is None:
                self.first_confirmation = self.now.since(NOW)
        return self

    def repeat(self, times, bad, good, *found):
        for _ in range(times):
            self.run(bad, *found).run(good)
        return self

    @property
    def events(self):
        return [(line["event"], line["kind"]) for line in self.lines]

    @property
    def ended(self):
        return [(each.problem.kind, each.seconds) for each in self.record.ended]
