"""Words the alerts: fills the texts of their rows with the present facts."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.base.text import printable
from nomad_exporter.problems.alerts.alert import Alert, AlertKey
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import AlertRow
from nomad_exporter.problems.alerts.texts import AlertFacts


class Wording(NamedTuple):
    """The finished texts of an alert."""

    summary: str
    description: str
    seen_at: float
    """The Unix time at which the exporter last saw what the texts say."""


def word_alerts(
    alerts: Mapping[AlertKey, Alert], before: Mapping[str, Wording], context: Context
) -> Mapping[str, Wording]:
    """Return the texts by the ``id`` of their alert.

    An alert has texts while it is held back, or old and waiting, because Prometheus may hold it for another exporter.
    """
    rows: dict[str, AlertRow] = {}
    parts: dict[str, list[Alert]] = defaultdict(list)
    for key, alert in alerts.items():
        if alert.labels:
            alert_id = dict(alert.labels)["id"]
            rows[alert_id] = key.row
            parts[alert_id].append(alert)
    worded = {each: _word(rows[each], parts[each], before.get(each), context) for each in rows}
    return {alert_id: wording for alert_id, wording in worded.items() if wording}


def _word(row: AlertRow, parts: Sequence[Alert], before: Wording | None, context: Context) -> Wording | None:
    parts = [alert for alert in parts if alert.has_begun] or parts
    labels = dict(parts[0].labels)
    seen_at = max(alert.due_at for alert in parts)
    problems = [alert.problem for alert in parts if alert.last_seen == context.situation.now]
    if not problems and row.is_about_job:
        # While the fault of a job has another symptom, that symptom says more than "Ended".
        symptom = context.symptom_of(parts[0].problem)
        problems = [symptom] if symptom and context.words_of(symptom) else []
    if problems:
        facts = row.texts.facts(labels, problems, context.words_of(problems[0]), context)
        return Wording(_fill(row.texts.summary, facts), _fill(row.texts.description, facts), seen_at)

    last_problem = parts[0].problem
    exported = context.words_of(last_problem)
    if exported and exported.problem.has_ended:
        facts = row.texts.facts(labels, [last_problem], exported, context)
        return Wording(_fill(row.texts.ended, facts), "", seen_at)
    return before._replace(seen_at=seen_at) if before else None


def _fill(text: str, facts: AlertFacts) -> str:
    return printable(text.format_map(facts)).strip()
