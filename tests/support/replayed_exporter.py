"""The exporter's problems and alerts about jobs that the simulator lacks, such as recorded jobs with Vault."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from nomad_exporter.base.clock import Instant
from nomad_exporter.output.metrics.lines import Sections
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.lifecycle import Alerts, next_alerts
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.metrics import PROBLEMS, alert_sections
from nomad_exporter.problems.record.record import first_record, next_step
from tests.simulation.scrapes import Scrape, Scrapes
from tests.support.fleets import cluster
from tests.support.rendering import exposition
from tests.support.situations import situation_of


class ReplayedExporter:
    """An exporter with healthy servers, which starts in a ``minute``. Minute 0 is at the instant ``origin``."""

    def __init__(self, origin: Instant, minute: int = 0) -> None:
        self.scrapes = Scrapes()
        self._minute = minute
        self._now = origin + 60 * minute
        self._record = first_record(self._now)
        self._alerts = Alerts(started=self._now, at=self._now)

    def see(self, minutes: int = 1, **fields: Any) -> None:
        """Judge a situation with these ``fields`` at the end of each minute, and add the result to the ``scrapes``."""
        for _ in range(minutes):
            self._minute += 1
            self._now += 60
            situation = replace(situation_of(cluster(3), **fields), now=self._now)
            record = next_step(self._record, find_problems(situation), self._now).record
            context = Context(situation, [*record.problems, *record.implied], record.all_clears, record.exported)
            self._record = record
            self._alerts = next_alerts(self._alerts, context)
            sections = Sections()
            body = exposition([sections.render(PROBLEMS, record.exported), *alert_sections(self._alerts, sections)])
            self.scrapes += [Scrape(self._minute, {"job": "nomad", "instance": "e1:9441"}, body.decode())]
