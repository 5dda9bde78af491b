"""The file of ``--alerts-file``: the user's changes to the alerts.

::

    runbooks: https://wiki.example.org/nomad
    alertLabels: {namespace: monitoring}
    alerts:
      NomadVersionSkew: {enabled: false}
      NomadExporterDown: {labels: {team: platform}, critical: {for: 5m}}

The keys and their meaning are those below ``prometheusRule`` in the values of the Helm chart.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from itertools import combinations
from pathlib import Path

from nomad_exporter.cli.init.rules import AlertChange, RuleChanges
from nomad_exporter.config import parsers, yaml
from nomad_exporter.config.errors import DocumentError, UnreadableFile
from nomad_exporter.config.yaml import YamlNode

Entries = Mapping[str, YamlNode]

Severities = Mapping[str, Collection[str]]
"""The severities of the rules of each alert, by the name of the alert."""

KEYS = ("runbooks", "alertLabels", "alerts", "deprecatedRecords", "ephemeralNodes")
"""The last two keys have no effect. The manual of 1.0.0 shows them, so users' files have them."""

EPHEMERAL_KEYS = ("pools", "classes")
ALERT_KEYS = ("enabled", "for", "severity", "labels", "runbooks")

RESERVED_LABELS = ("alert_source", "nomad_fault")
"""The labels by which ``alertmanager.yml`` finds our alerts, and tells causes from effects."""

_DURATION = re.compile(r"(\d{1,2}y)?(\d{1,3}w)?(\d{1,4}d)?(\d{1,5}h)?(\d{1,7}m)?(\d{1,8}s)?(\d{1,9}ms)?", re.ASCII)
"""A duration of Prometheus. The limits on the digits keep it below Prometheus' maximum of 292 years."""

_LABEL_NAME = re.compile(r"(?!__)[A-Za-z_][A-Za-z0-9_]*")
_URL = re.compile(r"https?://(?P<authority>[^/?#\s]+)\S*")


def read_changes(file: Path, severities: Severities) -> RuleChanges:
    """Return the changes in ``file`` to the alerts that ``severities`` names. Raises DocumentError."""
    try:
        document = yaml.read(file, way_out="pass /dev/null as its path to drop your changes to the alerts")
    except UnreadableFile as error:
        raise DocumentError(f"--alerts-file {error}") from None
    top = _entries(document, KEYS)
    _reject_ephemeral_nodes(top.get("ephemeralNodes"))
    # Every name counts as known, so that an unknown alert is no error, and messages do not mask a long name.
    names = _entries(top.get("alerts")).keys()
    return RuleChanges(
        runbooks=_read_runbooks(top.get("runbooks")),
        alert_labels=_read_labels_of_all_alerts(top.get("alertLabels")),
        alerts=_read_alerts(_entries(top.get("alerts"), known=names), severities),
        unknown_alerts=[name for name in names if name not in severities],
    )


def _entries(mapping: YamlNode | None, known: Collection[str] | None = None) -> Entries:
    """Return the entries of a mapping that may be missing or empty."""
    if mapping is None or mapping.is_empty:
        return {}
    return mapping.entries(known)


def _reject_ephemeral_nodes(section: YamlNode | None) -> None:
    """Raise DocumentError if the section names a pool or a class. Ignoring it would bring their alerts back."""
    has_names = any(not names.is_empty for names in _entries(section, EPHEMERAL_KEYS).values())
    if section and has_names:
        section.fail(
            "must be removed, because the exporter now decides which nodes are ephemeral. First give the names to the "
            "exporter, with --verdict.ephemeral-pools and --verdict.ephemeral-classes"
        )


def _read_alerts(alerts: Entries, severities: Severities) -> Mapping[tuple[str, str], AlertChange]:
    """Return the changes of the known alerts."""
    changes = {}
    for alert, node in alerts.items():
        if alert not in severities:
            continue
        for severity, change in _read_alert(node, severities[alert]).items():
            changes[alert, severity] = change
    return changes


def _read_alert(node: YamlNode, severities: Collection[str]) -> Mapping[str, AlertChange]:
    """Return the change of each rule of an alert, by its original severity."""
    entries = _entries(node, (*ALERT_KEYS, *severities))
    of_all_rules = _override(AlertChange(), entries)
    changes = {each: _override(of_all_rules, _entries(entries.get(each), ALERT_KEYS)) for each in severities}
    labels = [{"severity": severity, **change.labels} for severity, change in changes.items() if change.is_enabled]
    if any(first == second for first, second in combinations(labels, 2)):
        node.fail(
            f"its rules ({', '.join(severities)}) must differ in a label, or promtool reports a duplicate rule. "
            "Each rule has its own condition, so keep both, and add warning: {labels: {original_severity: warning}}. "
            "To choose which jobs page you, set --verdict.critical-jobs instead."
        )
    return changes


def _override(change: AlertChange, entries: Entries) -> AlertChange:
    """Return ``change`` with the values of those ``ALERT_KEYS`` that are among the ``entries``."""
    labels = {**change.labels, **_read_labels(entries.get("labels"))}
    if "severity" in entries:
        labels["severity"] = entries["severity"].parse(_parse_label_value)
    if "enabled" in entries:
        change = replace(change, is_enabled=entries["enabled"].parse(parsers.boolean))
    if "for" in entries:
        change = replace(change, wait=entries["for"].parse(_parse_duration))
    runbooks = _read_runbooks(entries.get("runbooks")) or change.runbooks
    return replace(change, labels=labels, runbooks=runbooks)


def _read_labels(labels: YamlNode | None) -> Mapping[str, str]:
    entries = _entries(labels)
    for name, node in entries.items():
        if not _LABEL_NAME.fullmatch(name):
            node.fail("the name of a label must have only letters, digits and _, and not begin with a digit or __")
        if name in RESERVED_LABELS:
            node.fail("must not be set, because the routes and inhibit rules of Alertmanager depend on this label")
    return {name: node.parse(_parse_label_value) for name, node in entries.items()}


def _read_labels_of_all_alerts(labels: YamlNode | None) -> Mapping[str, str]:
    entries = _entries(labels)
    if "severity" in entries:
        entries["severity"].fail("must not be set for all alerts. Set the severity of an alert below alerts.")
    return _read_labels(labels)


def _read_runbooks(node: YamlNode | None) -> str:
    if node is None or node.is_empty:
        return ""
    return node.parse(_parse_runbooks)


def _parse_runbooks(text: str) -> str:
    url = _URL.fullmatch(text)
    if not url or not text.isprintable():
        raise ValueError("must be a URL such as https://wiki.example.org/nomad")
    if "@" in url["authority"]:
        raise ValueError("must not contain a user or a password, because every notification shows the URL")
    if "#" in text:
        raise ValueError("must end before the #, because the name of the alert follows there")
    _reject_template(text)
    return text


def _parse_duration(text: str) -> str:
    if not text or not _DURATION.fullmatch(text):
        raise ValueError("must be a duration such as 0s, 5m or 1h30m")
    return text


def _parse_label_value(text: str) -> str:
    _reject_template(text)
    if not text:
        raise ValueError("must not be empty")
    return parsers.name(text)


def _reject_template(text: str) -> None:
    if "{{" in text:
        raise ValueError("must not contain {{, which Prometheus would read as the start of a template")
