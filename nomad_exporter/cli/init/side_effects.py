"""What ``init`` says about changes in ``--alerts-file`` that are valid, but can delay, lose or misroute an alert.

``_side_effects.tpl`` of the Helm chart has the same warnings.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from typing import Any

from nomad_exporter.base import durations
from nomad_exporter.cli.init.rules import AlertChange, Rule, RuleChanges
from nomad_exporter.config.quoting import mask_unless_word, suggest

InhibitRule = Mapping[str, Any]

IDENTIFYING_LABELS = (
    *("alertname", "cluster", "job", "instance", "nomad_cluster", "nomad_region", "agent", "member"),
    *("nomad_namespace", "nomad_job", "task_group", "task", "driver", "disk", "cause", "reason", "source", "filter"),
    *("kind", "role"),
)
"""The labels that tell the alerts of one rule apart, or by which ``alertmanager.yml`` groups and inhibits alerts."""

JOB_ALERT = re.compile(r"(Job|Deployment)[A-Z]")
"""Occurs in the name of each alert about the state of one job."""

_URGENCY = {"info": 0, "warning": 1, "critical": 2}
_UNIT_SECONDS = {"ms": 0, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400, "y": 365 * 86400}
_MATCHER = re.compile(r'(?P<label>\w+)(?P<operator>[=!~]+)"(?P<pattern>.*)"')

_JOBS_OF_SEVERITY = {"critical": "the critical jobs", "warning": "the jobs that are not critical"}


@dataclass(frozen=True, slots=True)
class _Alert:
    """An alerting rule as it is shipped, and the user's change to it."""

    name: str
    original_severity: str
    change: AlertChange

    @property
    def is_enabled(self) -> bool:
        return self.change.is_enabled

    @property
    def severity(self) -> str:
        return self.change.labels.get("severity", self.original_severity)

    @property
    def urgency(self) -> int:
        return _URGENCY.get(self.severity, _URGENCY["warning"])

    @property
    def is_lowered(self) -> bool:
        return self.urgency < _URGENCY[self.original_severity]


_Pair = tuple[_Alert, _Alert]
"""A cause, and a symptom that it can hide."""


def list_side_effects(rules: Iterable[Rule], inhibit_rules: Iterable[InhibitRule], changes: RuleChanges) -> list[str]:
    """Return one line for each side effect that the ``changes`` have on the shipped alerting ``rules``."""
    alerts = [_with_change(rule, changes) for rule in rules]
    enabled = [alert for alert in alerts if alert.is_enabled]
    enabled_names = {alert.name for alert in enabled}
    held_back = _list_held_back(alerts)
    lines = list(_about_hidden_alerts([*held_back, *_list_inhibited(enabled, inhibit_rules)]))
    lines.extend(_about_labels("alertLabels", changes.alert_labels))
    lines.extend(_about_unknown_alert(name, alerts) for name in changes.unknown_alerts)
    for alert in alerts:
        if alert.is_enabled:
            lines.extend(_about_severity(alert))
            lines.extend(_about_labels(alert.name, alert.change.labels))
            lines.extend(_about_wait(alert))
        else:
            symptoms = [symptom for cause, symptom in held_back if cause.name == alert.name and not cause.is_enabled]
            lines.extend(_about_missing_rule(alert, symptoms, has_other_rule=alert.name in enabled_names))
    return sorted(set(lines))


def _with_change(rule: Rule, changes: RuleChanges) -> _Alert:
    severity = rule["labels"]["severity"]
    change = changes.alerts.get((rule["alert"], severity), AlertChange())
    return _Alert(rule["alert"], severity, change)


def _about_unknown_alert(name: str, alerts: Iterable[_Alert]) -> str:
    shown_name = name if name.isalpha() else mask_unless_word(name)
    warning = f"{shown_name}: no alert of this release has that name, so its changes are ignored."
    # Every name begins with "Nomad", which would make all names look similar.
    similar = suggest(_stem(name), {_stem(alert.name): alert.name for alert in alerts})
    return f"{warning} If it is misspelled, you may mean {similar}." if similar else warning


def _stem(alert: str) -> str:
    return alert.lower().removeprefix("nomad")


def _about_missing_rule(alert: _Alert, symptoms: Sequence[_Alert], *, has_other_rule: bool) -> Iterator[str]:
    """Yield a line if a rule that is switched off loses more than the user may expect."""
    start = f"{alert.name}: the {alert.original_severity} rule is switched off"
    also_lost = ""
    if symptoms:
        also_lost = f"While its fault lasts, the exporter still holds back {_join(symptoms)}. "
    if has_other_rule and JOB_ALERT.search(alert.name):
        yield (
            f"{start}, so {_JOBS_OF_SEVERITY[alert.original_severity]} never raise this alert. {also_lost}"
            "To choose which jobs page you, keep both rules, and set --verdict.critical-jobs."
        )
    elif has_other_rule:
        yield (
            f"{start}. {also_lost}"
            "The other rule has a different condition, so check in the runbook that it covers what you need."
        )
    elif symptoms:
        yield (
            f"{alert.name}: this alert is switched off. {also_lost}"
            "Switch the alert on again, or that fault may go unreported."
        )


def _about_severity(alert: _Alert) -> Iterator[str]:
    if alert.severity not in _URGENCY:
        yield (
            f"{alert.name}: our alertmanager.yml has no route for the severity {alert.severity}, so the alert goes to "
            "the receiver of warnings. Use critical, warning or info in lower case, or add a route."
        )


def _about_labels(key: str, labels: Iterable[str]) -> Iterator[str]:
    for label in labels:
        if label in IDENTIFYING_LABELS:
            yield (
                f"{key}: the label {label} tells alerts apart. With a fixed value, the rule can fail, and "
                "Alertmanager can group or hide the wrong alerts. Use another name."
            )


def _about_wait(alert: _Alert) -> Iterator[str]:
    if not alert.change.wait:
        return
    # The table imports all finders of problems, which init needs nowhere else.
    from nomad_exporter.problems.alerts.table import LOOK_BACKS

    look_back = LOOK_BACKS.get(alert.name)
    if look_back and to_seconds(alert.change.wait) >= to_seconds(look_back):
        yield (
            f"{alert.name}: the rule looks back for only {look_back}, so with for: {alert.change.wait} it may never "
            "fire. Choose a shorter time."
        )


def to_seconds(duration: str) -> int:
    """Return the whole seconds of a duration of Prometheus."""
    return sum(int(number) * _UNIT_SECONDS[unit] for number, unit in re.findall(r"(\d+)([a-z]+)", duration))


def _about_hidden_alerts(pairs: Iterable[_Pair]) -> Iterator[str]:
    """Yield a line for each changed severity that lets a cause hide a more urgent symptom."""
    symptoms_of_lowered = defaultdict(list)
    causes_of_raised = defaultdict(list)
    for cause, symptom in pairs:
        if not cause.is_enabled or cause.urgency >= symptom.urgency:
            continue
        if cause.is_lowered:
            symptoms_of_lowered[cause.name, cause.severity].append(symptom)
        else:
            causes_of_raised[symptom.name, symptom.severity].append(cause)
    advice = "Give a cause at least the severity of the alerts that it hides."
    for (name, severity), symptoms in symptoms_of_lowered.items():
        yield f"{name}: while this alert fires as {severity}, it can hide {_join(symptoms)}. {advice}"
    for (name, severity), causes in causes_of_raised.items():
        yield f"{name}: even as {severity}, this alert can be hidden by {_join(causes)}. {advice}"


def _join(alerts: Iterable[_Alert]) -> str:
    names = {f"{alert.name} ({alert.severity})" for alert in alerts}
    return ", ".join(sorted(names))


def _list_held_back(alerts: Sequence[_Alert]) -> list[_Pair]:
    """Return each cause with each enabled symptom that the exporter holds back, whatever the rules say.

    Return nothing if all rules are enabled and keep their severity, because no pair then needs a warning.
    """
    if all(alert.is_enabled and alert.severity == alert.original_severity for alert in alerts):
        return []
    # The table imports all finders of problems, which init needs nowhere else.
    from nomad_exporter.problems.alerts.symptoms import list_symptoms

    by_rule = {(alert.name, alert.original_severity): alert for alert in alerts}
    return [
        (by_rule[cause], by_rule[symptom])
        for cause, symptoms in list_symptoms().items()
        for symptom in symptoms
        if by_rule[symptom].is_enabled
    ]


def _list_inhibited(alerts: Sequence[_Alert], inhibit_rules: Iterable[InhibitRule]) -> Iterator[_Pair]:
    """Yield each cause with each symptom that Alertmanager can inhibit even if their severities differ."""
    for rule in inhibit_rules:
        if "severity" in rule["equal"]:
            continue
        sources = [alert for alert in alerts if _can_match(alert, rule["source_matchers"])]
        targets = [alert for alert in alerts if _can_match(alert, rule["target_matchers"])]
        yield from product(sources, targets)


def _can_match(alert: _Alert, matchers: Iterable[str]) -> bool:
    """Return whether the matchers accept the name and the severity. The other labels depend on the fault."""
    labels = {"alertname": alert.name, "severity": alert.severity}
    for text in matchers:
        matcher = _MATCHER.fullmatch(text)
        if matcher and matcher["label"] in labels:
            is_found = bool(re.fullmatch(matcher["pattern"], labels[matcher["label"]]))
            is_negated = "!" in matcher["operator"]
            if is_found == is_negated:
                return False
    return True


def describe_waits(changes: RuleChanges) -> Iterator[str]:
    """Yield a sentence for each ``for`` that adds to the wait of the exporter."""
    waits = {rule: change.wait for rule, change in changes.alerts.items() if change.is_enabled and change.wait}
    if not waits:
        return
    # The table imports all finders of problems, which init needs nowhere else.
    from nomad_exporter.problems.alerts.table import JUDGED_BY_EXPORTER

    for (name, severity), wait in waits.items():
        rows = [row for row in JUDGED_BY_EXPORTER if row.name == name and severity in row.severities]
        if not rows:
            continue
        own_wait = rows[0].wait
        if own_wait:
            total = durations.text(own_wait + to_seconds(wait))
            yield f"{name} ({severity}) fires after {total}: the exporter's {durations.text(own_wait)} and your {wait}."
        else:
            yield f"{name} ({severity}) fires {wait} after the exporter has confirmed its problem."
