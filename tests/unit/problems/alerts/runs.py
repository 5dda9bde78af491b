"""An exporter that sees made-up situations one after the other, and raises its alerts."""

from dataclasses import replace

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.metrics.lines import Sections
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.lifecycle import SETTLE_SECONDS, Alerts, next_alerts
from nomad_exporter.problems.alerts.row import Topic
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.metrics import alert_sections
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.record import first_record, next_step
from tests.support.answers import REFUSED, agent
from tests.support.fleets import AT, after_poll
from tests.support.node_lists import REGION
from tests.support.rendering import exposition
from tests.support.scraping import lines_of
from tests.support.situations import situation_of, with_dead

STEP = 15
HEALTHY = situation_of(with_dead())
ONE_DEAD = situation_of(with_dead("s3"))
TWO_DEAD = situation_of(with_dead("s2", "s3"))
BLIND = replace(HEALTHY, clusters=[replace(HEALTHY.clusters[0], are_polls_overdue=True)])


class Run:
    """The record and the alerts of an exporter that has just started."""

    def __init__(self):
        self.now = HEALTHY.now
        self.record = first_record(self.now)
        self.alerts = Alerts(started=self.now, at=self.now)

    def see(self, situation, seconds, *more):
        """Take a step every ``STEP`` seconds. Each problem dates from the first step that has it."""
        return self._take_steps([STEP] * round(seconds / STEP), situation, more)

    def see_twice(self, situation, seconds, *more):
        """Take the next step, and one more so many seconds later. A new problem is then exactly that old."""
        return self._take_steps([STEP, seconds], situation, more)

    def _take_steps(self, pauses, situation, more):
        found = [replace(problem, since=None) for problem in (*find_problems(situation), *more)]
        for pause in pauses:
            self.now += pause
            record = self.record = next_step(self.record, found, self.now, self.alerts.reported).record
            problems = [*record.problems, *record.implied]
            context = Context(replace(situation, now=self.now), problems, record.all_clears, record.exported)
            self.alerts = next_alerts(self.alerts, context)
        return self

    @property
    def due(self):
        return {dict(labels)["alert"]: time for labels, time in self.alerts.due.items()}

    def texts_of(self, alert):
        """Return the texts of the only due alert with this name."""
        [alert_id] = self.values_of("id", alert)
        return self.alerts.texts[alert_id]

    @property
    def refuted(self):
        return {str(premise) for premise, is_refuted in self.alerts.refuted.items() if is_refuted}

    @property
    def waiting(self):
        return {key.row.name for key, alert in self.alerts.by_key.items() if not alert.has_begun}

    @property
    def held_back(self):
        return {key.row.name for key, alert in self.alerts.by_key.items() if alert.is_held_back}

    @property
    def judged(self):
        """The judged alerts. For NomadAgentNotLive, that is the alert about servers."""
        return {coverage.alert for coverage in self.usual_coverages if not coverage.scope.endswith(", clients")}

    @property
    def usual_coverages(self):
        """The coverages, without those about the alerts that were set aside."""
        return [coverage for coverage in self.alerts.coverages if coverage.topic in set(Topic)]

    @property
    def due_lines(self):
        lines = lines_of(exposition(alert_sections(self.alerts, Sections())))
        return [line for line in lines if line.startswith("nomad_alert_due")]

    def values_of(self, label, alert):
        """Return the values of a label among the due alerts with this name."""
        return {labels[label] for labels in map(dict, self.alerts.due) if labels["alert"] == alert}


def settled(situation=HEALTHY, *more):
    """Return an exporter that has had the time to find the faults that are older than itself."""
    return Run().see_twice(situation, SETTLE_SECONDS - STEP, *more)


def problem(kind, **fields):
    return Problem(kind=kind, region=REGION, message="Measured.", remedy=None, **fields)


def listed(*nodes, seconds=0.0, after=None):
    """Return a list of nodes whose new conditions began so many seconds ago. ``after`` is the previous list."""
    return judge_nodes(Nodes(nodes), after, AT.wall - seconds)


def never_answered(name, *roles, failure=REFUSED):
    """Return an agent with these configured roles, whose polls have all failed."""
    snapshot = Snapshot(replace(agent(name), roles=frozenset(roles)))
    return after_poll(after_poll(snapshot, HEALTH, failure), SELF, failure)
