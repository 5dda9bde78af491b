"""The families of the problems and of their alerts."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from nomad_exporter.base.text import truncate
from nomad_exporter.output.metrics.family import Family, Samples
from nomad_exporter.output.metrics.formats import Section
from nomad_exporter.output.metrics.lines import Sections
from nomad_exporter.problems.alerts.coverage import Coverage
from nomad_exporter.problems.alerts.lifecycle import Alerts
from nomad_exporter.problems.problem import ExportedProblem
from nomad_exporter.problems.record.exported import cause_label

MAX_TEXT_LENGTH = 1000
"""The maximum length of a summary or a remedy, in characters. ``encode_samples`` also limits the bytes of a label."""

_LABELS = (
    *("nomad_cluster", "nomad_region", "kind", "severity", "confirmed", "nomad_fault", "cause"),
    *("agent", "member", "driver", "node_pool", "node_class", "nomad_namespace", "nomad_job"),
    *("summary", "remedy"),
)


def _label_values(exported_problem: ExportedProblem) -> tuple[str, ...]:
    problem = exported_problem.problem
    about = problem.about
    node = about.node
    job_key = about.job_key
    return (
        *problem.region,
        problem.kind.label,
        problem.severity,
        "true" if problem.is_confirmed else "false",
        exported_problem.fault,
        cause_label(problem),
        "" if job_key else problem.name,
        about.member,
        about.driver,
        node.pool if node else "",
        node.node_class if node else "",
        job_key.namespace if job_key else "",
        job_key.id if job_key else "",
        truncate(exported_problem.summary, MAX_TEXT_LENGTH),
        truncate(str(exported_problem.remedy or ""), MAX_TEXT_LENGTH),
    )


def _start(exported_problem: ExportedProblem) -> Samples:
    since = exported_problem.problem.since
    if since is None:
        return ()
    meta = exported_problem.problem.about.meta_labels.items()
    labels = (*zip(_LABELS, _label_values(exported_problem), strict=True), *meta)
    # A start that is derived from a monotonic clock would otherwise differ a little in each scrape.
    return [(labels, round(since.time))]


PROBLEMS: Family[ExportedProblem] = Family(
    "nomad_problem_start_timestamp_seconds",
    "When a problem began; one series for each thing that is wrong.",
    "problems",
    _start,
    _LABELS,
    has_varying_labels=True,
)
"""A problem of a job also has the labels of ``nomad_job_meta``."""


_DUE_LABELS = (
    *(
        "alert",
        "id",
        "topic",
        "scope",
        "subject",
        "premise",
        "severity",
        "nomad_cluster",
        "nomad_region",
        "nomad_fault",
    ),
    *("kind", "reason", "agent", "member", "driver", "nomad_namespace", "nomad_job"),
)


def _due(alerts: Alerts) -> Samples:
    times = {**dict.fromkeys(alerts.ended, 0.0), **alerts.due}
    return [(labels, math.ceil(time)) for labels, time in times.items()]


def _texts(alerts: Alerts) -> Samples:
    return [
        (
            (alert_id, truncate(texts.summary, MAX_TEXT_LENGTH), truncate(texts.description, MAX_TEXT_LENGTH)),
            math.ceil(texts.seen_at),
        )
        for alert_id, texts in alerts.texts.items()
    ]


def _judged(alerts: Alerts) -> Samples:
    times = {**dict.fromkeys(alerts.coverages, alerts.at.wall), **alerts.last_clear}
    return [(coverage, math.ceil(time)) for coverage, time in times.items()]


def _refuted(alerts: Alerts) -> Samples:
    return [((each.region.cluster, str(each)), int(is_refuted)) for each, is_refuted in alerts.refuted.items()]


_NEEDED_LABELS = ("alert", "id", "premise", "scope", "severity", "topic")
"""The labels by which the rules select and judge alerts.

``WATCHED`` always has them, so the rules notice before any fault that Prometheus drops one of them.
"""


def _watched(alerts: Alerts) -> Samples:
    kept = ["kept"] * len(_NEEDED_LABELS)
    return [((cluster, *kept), round(seconds)) for cluster, seconds in alerts.watched.items()]


DUE: Family[Alerts] = Family(
    "nomad_alert_due_timestamp_seconds",
    "When the exporter last saw an alert due; 0 for ten minutes after its end.",
    "problems",
    _due,
    _DUE_LABELS,
    has_varying_labels=True,
)
"""An alert about a job also has the labels of ``nomad_job_meta``."""

TEXTS: Family[Alerts] = Family(
    "nomad_alert_text_timestamp_seconds",
    "When the exporter last saw what the texts of an alert say.",
    "problems",
    _texts,
    ("id", "summary", "description"),
)

JUDGED: Family[Alerts] = Family(
    "nomad_alert_judged_timestamp_seconds",
    "When the exporter last knew which alerts of a name are due, or that one alert is not.",
    "problems",
    _judged,
    Coverage._fields,
)

REFUTED: Family[Alerts] = Family(
    "nomad_alert_premise_refuted",
    "Whether the exporter sees what a partner that is cut off would miss, such as a leader.",
    "problems",
    _refuted,
    ("nomad_cluster", "premise"),
)

WATCHED: Family[Alerts] = Family(
    "nomad_alert_watch_seconds",
    "For how long the exporter has watched a cluster; 0 while it can raise no alert.",
    "problems",
    _watched,
    ("nomad_cluster", *_NEEDED_LABELS),
)

BESIDE_DUE: Sequence[Family[Alerts]] = (TEXTS, JUDGED, REFUTED, WATCHED)


def alert_sections(alerts: Alerts | None, sections: Sections) -> Iterator[Section]:
    """Yield the series from which the rules select the alerts."""
    if alerts is None:
        return
    for family in (DUE, *BESIDE_DUE):
        yield sections.render(family, [alerts])
