"""Symptoms: an alert does not begin while an alert about its cause is due. The column ``held_by`` names the causes.

The wait of a symptom runs on meanwhile, so the symptom begins at once if it outlasts its cause. A cause that comes
later ends no alert.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import product

from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.problems.alerts.alert import Alert, AlertKey
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import Causes
from nomad_exporter.problems.alerts.table import ALERTS

Rule = tuple[str, str]
"""The name and the severity of an alert."""


def find_explained(alerts: Mapping[AlertKey, Alert], due: Iterable[AlertKey], context: Context) -> set[AlertKey]:
    """Return the alerts whose wait is over, and that have a cause among the ``due`` alerts."""
    # A thousand jobs can be down, so only the causes of the present rows are looked for.
    rows = {key.row for key in alerts}
    wanted = {causes for row in rows for causes in row.held_by}
    links = {
        _link(causes, alerts[key], region)
        for key in due
        for causes in wanted
        if key.row.name in causes.names
        for region in _regions_of_cause(alerts[key], context)
    }
    links.discard(None)
    if not links:
        return set()
    return {
        key
        for key, alert in alerts.items()
        if alert.has_begun and any(_link(causes, alert, key.region) in links for causes in key.row.held_by)
    }


def _regions_of_cause(alert: Alert, context: Context) -> list[RegionKey]:
    """Return the region of a cause. Servers that have never answered may be those of any region that has none."""
    labels = dict(alert.labels)
    region = RegionKey(labels["nomad_cluster"], labels.get("nomad_region", UNKNOWN_REGION))
    if region.name != UNKNOWN_REGION:
        return [region]
    return [region, *(each for each in context.regions_of(region.cluster) if not context.servers_of(each))]


def _link(causes: Causes, alert: Alert, region: RegionKey) -> tuple[object, ...] | None:
    """Return what a cause and its symptom have in common, or None if the alert lacks one of these labels."""
    labels = dict(alert.labels)
    values = [labels.get(name) for name in causes.same]
    return (causes, region, *values) if all(values) else None


def list_symptoms() -> Mapping[Rule, set[Rule]]:
    """Return the rules that each rule can hold back."""
    symptoms = defaultdict(set)
    for cause, symptom in _pairs():
        symptoms[cause].add(symptom)
    return dict(symptoms)


def _pairs() -> Iterator[tuple[Rule, Rule]]:
    rules = {(row.name, severity) for row in ALERTS for severity in row.severities}
    for row in ALERTS:
        for causes, severity, (name, its_severity) in product(row.held_by, row.severities, rules):
            is_comparable = severity == its_severity or "severity" not in causes.same
            if name in causes.names and is_comparable:
                yield (name, its_severity), (row.name, severity)
