"""The rule files with the user's changes. ``_rules.tpl`` of the Helm chart makes the same changes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from nomad_exporter.cli.init.yaml_text import format_yaml, parse_yaml

Rule = Mapping[str, Any]
"""A rule as in the file: an alert has the key ``alert``, a recording rule the key ``record``."""

Group = Mapping[str, Any]
"""A group as in the file, with the keys ``name``, ``rules`` and perhaps ``interval``."""

CHANGED_MARK = "# This file was written with --alerts-file. To update it, pass that option again."
"""The first line of each rule file, if the user has any changes. ``--update`` looks for this line."""

_ABOUT_CHANGED_FILE = """\
init does that for you if init.yml names the file.
The rule files in the folder prometheus of the exporter's source have comments that explain these rules."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AlertChange:
    """A change of an alerting rule. A field that has its default changes nothing."""

    is_enabled: bool = True
    wait: str = ""
    """The new ``for``."""
    labels: Mapping[str, str] = field(default_factory=dict)
    """The labels to add or to replace, including ``severity``."""
    runbooks: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class RuleChanges:
    """All changes to the rules. A field that has its default changes nothing."""

    runbooks: str = ""
    alert_labels: Mapping[str, str] = field(default_factory=dict)
    """The labels to add to all alerts. Those of an ``AlertChange`` take precedence."""
    alerts: Mapping[tuple[str, str], AlertChange] = field(default_factory=dict)
    """The change of each rule, by its alert and its original severity."""
    unknown_alerts: Sequence[str] = field(default=(), compare=False)
    """The names that the user has given, but that no alert has. They change nothing."""


def list_alerts(rule_files: Iterable[str]) -> list[Rule]:
    """Return the alerting rules in the texts of the rule files."""
    groups = [group for text in rule_files for group in parse_yaml(text)["groups"]]
    return [rule for group in groups for rule in group["rules"] if "alert" in rule]


def list_severities(rule_files: Iterable[str]) -> Mapping[str, Sequence[str]]:
    """Return the severities of each alert in the texts of the rule files."""
    severities = defaultdict(list)
    for rule in list_alerts(rule_files):
        severities[rule["alert"]].append(rule["labels"]["severity"])
    return dict(severities)


def change_rules(text: str, changes: RuleChanges) -> str:
    """Return the text of a rule file with the ``changes``. If there are any, a mark replaces its comments."""
    if changes == RuleChanges():
        return text
    groups = [_change_group(group, changes) for group in parse_yaml(text)["groups"]]
    return f"{CHANGED_MARK}\n{format_yaml({'groups': groups}, _ABOUT_CHANGED_FILE)}"


def _change_group(group: Group, changes: RuleChanges) -> Group:
    rules: list[Rule] = []
    for rule in group["rules"]:
        if "alert" not in rule:
            rules.append(rule)
            continue
        change = changes.alerts.get((rule["alert"], rule["labels"]["severity"]), AlertChange())
        if change.is_enabled:
            rules.append(_change_alert(rule, change, changes))
    return {**group, "rules": rules}


def _change_alert(rule: Rule, change: AlertChange, changes: RuleChanges) -> Rule:
    # The labels and annotations are copied, because rules may share them through an alias.
    changed = {**rule, "labels": {**rule["labels"], **changes.alert_labels, **change.labels}}
    if change.wait:
        changed["for"] = change.wait
    runbooks = change.runbooks or changes.runbooks
    if runbooks:
        changed["annotations"] = _with_runbooks(rule["annotations"], runbooks, rule["alert"])
    return changed


def _with_runbooks(annotations: Mapping[str, str], runbooks: str, alert: str) -> Mapping[str, str]:
    """Return annotations that link to other runbooks. They keep the exporter's address for the link to its pages."""
    return {
        **annotations,
        # Sites that publish Markdown write the anchors of headings in lower case.
        "runbook_url": f"{runbooks}#{alert.lower()}",
        # In the alert about a missing exporter, the end of a template follows the path.
        "exporter_url": annotations["runbook_url"].replace(f"/runbooks#{alert}", ""),
    }
