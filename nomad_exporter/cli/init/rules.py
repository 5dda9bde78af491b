"""The rule files with the user's changes. ``_rules.tpl`` of the Helm chart makes the same changes."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from textwrap import dedent, indent
from typing import Any

from nomad_exporter.cli.init.yaml_text import format_yaml, parse_yaml
from nomad_exporter.nomad.job_meta import meta_label

Rule = Mapping[str, Any]
"""A rule as in the file: an alert has the key ``alert``, a recording rule the key ``record``."""

Group = Mapping[str, Any]
"""A group as in the file, with the keys ``name``, ``rules`` and perhaps ``interval``."""

CHANGED_MARK = "# This file was written with --alerts-file. To update it, pass that option again."
"""The first line of each rule file, if the user has any changes. ``--update`` looks for this line."""

_ABOUT_CHANGED_FILE = """\
init does that for you if init.yml names the file.
The rule files in the folder prometheus of the exporter's source have comments that explain these rules."""

_JOB = "nomad_cluster, nomad_region, nomad_namespace, nomad_job"

_RECORD = """\
# The newest meta of each job, from any exporter. It outlasts a restart of the exporter.
- record: nomad:job_meta:info
  expr: |
    group by ({job}, {labels}) (
      topk by ({job}) (1,
        timestamp(nomad_job_meta) or max_over_time(timestamp(nomad_job_meta)[70m:1m])
      )
    )

"""

# After a restart of Prometheus, a job's record with the old labels can stay beside the new one for five minutes.
# Without topk, the join would fail during that time.
_JOINED = """\
(
{alerts}) * on ({job}) group_left ({labels})
  topk by ({job}) (1, nomad:job_meta:info)
# The jobs whose meta is not known.
or on ({job}) (
{alerts})
"""

_RULES_OF_WORKLOADS = re.compile(r"- name: nomad-workloads\n(?:.*\n)*? +rules:\n")

_ALERT = re.compile(r"(?P<head>- alert: \w+\n +expr: \|\n)(?P<expression>(?: {10}.*\n)+)")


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


def join_meta(text: str, keys: Sequence[str]) -> str:
    """Return the text of a rule file in which each alert from the telemetry of a job gets these keys of its meta.

    The shipped rules cannot have the join, because PromQL copies only the labels that it names. Do not look the value
    up with a template in a label instead, because Prometheus 2.53 then does not restore the alert's ``for`` after a
    restart.
    """
    if not keys:
        return text
    labels = ", ".join(map(meta_label, keys))

    def with_join(alert: re.Match[str]) -> str:
        if "nomad:job_excused:info" not in alert["expression"]:
            return alert[0]  # The alert is not about a job, or the exporter gives it the labels.
        joined = _JOINED.format(alerts=indent(dedent(alert["expression"]), "  "), job=_JOB, labels=labels)
        return alert["head"] + indent(joined, " " * 10)

    record = indent(_RECORD.format(job=_JOB, labels=labels), " " * 6)
    text = _RULES_OF_WORKLOADS.sub(lambda start: start[0] + record, text)
    return _ALERT.sub(with_join, text)
