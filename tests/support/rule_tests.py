"""Unit tests of the rules by promtool: series over time, and the alerts that must be firing at certain minutes."""

from __future__ import annotations

import ast
import json
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from tests.support.real_tools import require_tool
from tests.support.staleness import Markers
from tools.rules import FILES, RULES, Group, parse_groups

RULER_LABELS: Mapping[str, str] = {"ruler": "tests"}
"""What the ruler of the tests adds to the result of every rule, as ``labels`` on a group or vmalert do."""

STEP = 1.0
"""Minutes between scrapes, and between evaluations: the longest interval that the rules allow."""

LENGTHS = (8, 12, 18, 24, 32, 45, 120, 400)
"""Minutes. Tests run with those of about their length, as all tests of a run take as long as the longest."""

START = 5.0
"""The minute in which an incident begins, when what the rules remember is there."""

Segment = tuple[float | str | None, float]
"""A value, None for no sample, or ``stale`` for the end of a series; and for how many minutes."""

Series = dict[str, Sequence[Segment]]
"""The values of each series over time."""

Files = Path | Sequence[Path]
"""One rule file, or several."""

Firing = dict[tuple[str, str], int]
"""The number of firing alerts by name and severity."""


@dataclass(frozen=True)
class RuleTest:
    """Series, and the alerts that are firing at each of some minutes; no other alert is firing then."""

    name: str
    series: Series
    firing: Mapping[float, Firing]
    rules: Files = RULES
    """The same for all tests of a run."""
    step: float = STEP
    """Minutes between scrapes, and between evaluations. The same for all tests of a run."""
    evaluation_seconds: int | None = None
    """The time between evaluations, if it is not ``step``. The same for all tests of a run."""


def run_rule_tests(tests: Iterable[RuleTest], folder: Path) -> Mapping[str, Sequence[str]]:
    """Run all tests at once, each in a world of its own; return promtool's complaints by the name of the test."""
    lengths: defaultdict[int, list[RuleTest]] = defaultdict(list)
    for test in tests:
        lengths[next(length for length in LENGTHS if max(test.firing) <= length)].append(test)
    return {name: found for each in lengths.values() for name, found in _run(each, folder).items()}


def _run(tests: Sequence[RuleTest], folder: Path) -> Mapping[str, Sequence[str]]:
    numbered = {f"t{number}": test for number, test in enumerate(tests)}
    step = tests[0].step
    content = {
        "interval": f"{round(60 * step)}s",
        "input_series": [
            {"series": _in_world(key, world), "values": _values(segments, step)}
            for world, test in numbered.items()
            for key, segments in test.series.items()
        ],
        "promql_expr_test": [
            _expectation(world, minute, firing)
            for world, test in numbered.items()
            for minute, firing in test.firing.items()
        ],
    }
    output = run_promtool(shipped_rules(tests[0].rules), content, folder, tests[0].evaluation_seconds)
    complaints = defaultdict(list)
    for world, complaint in re.findall(r'job=~\\"(t\d+) .*?(time:.*?)(?=\n +expr:|\Z)', output, re.DOTALL):
        complaints[numbered[world].name].append(complaint)
    assert "FAILED" not in output or complaints, output
    return complaints


def shipped_rules(files: Files = FILES) -> list[str]:
    """Return the texts of rule files as the tests load them: see ``for_tests``."""
    return [for_tests(file.read_text()) for file in ([files] if isinstance(files, Path) else files)]


def rules_behind(*alerts: str) -> list[dict[str, Any]]:
    """Return the rules of some alerts, and the records behind them. The other rules would only take time."""
    [text] = shipped_rules(RULES)
    rules = [rule for group in json.loads(text)["groups"] for rule in group["rules"]]
    needed = [rule for rule in rules if rule.get("alert") in alerts]
    for reader in needed:
        names = re.findall(r"[\w:]+", reader["expr"])
        needed += [rule for rule in rules if rule.get("record") in names and rule not in needed]
    return [rule for rule in rules if rule in needed]


@cache
def for_tests(text: str) -> str:
    """Return a rule file with the ``RULER_LABELS`` on every rule."""
    groups = parse_groups(text)
    for group in groups:
        for rule in group["rules"]:
            rule["labels"] = {**RULER_LABELS, **rule.get("labels", {})}
    return json.dumps({"groups": groups})  # YAML includes JSON.


def run_promtool(
    rules: Sequence[str], test: Mapping[str, Any], folder: Path, evaluation_seconds: int | None = None
) -> str:
    """Run one test on the texts of rule files, and return the output.

    Raise AssertionError if promtool has failed for another reason than an unexpected result.
    """
    asked = frozenset(each["alertname"] for each in test.get("alert_rule_test", ()))
    groups = [group for text in rules for group in _groups_with_texts_of(text, asked)]
    rule_file = folder / "tested.rules.yml"
    rule_file.write_text(json.dumps({"groups": groups}))
    content = {
        "rule_files": [str(rule_file)],
        "evaluation_interval": f"{evaluation_seconds}s" if evaluation_seconds else test["interval"],
        # Otherwise promtool evaluates the groups in any order, and an alert that reads another may be a step late.
        "group_eval_order": [group["name"] for group in groups],
        "tests": [test],
    }
    file = folder / "rules_test.yml"
    file.write_text(json.dumps(content))
    done = promtool_test_rules(file)
    output = done.stdout + done.stderr
    assert done.returncode == 0 or (" got:" in output and " err: " not in output), output
    return output


@cache
def _groups_with_texts_of(text: str, names: frozenset[str]) -> Sequence[Group]:
    """Return the groups of a file with the annotations of only some alerts, as each evaluation runs their queries."""
    groups = parse_groups(text)
    for group in groups:
        for rule in group["rules"]:
            if rule.get("alert") not in names:
                rule.pop("annotations", None)
    return groups


def promtool_test_rules(file: Path) -> subprocess.CompletedProcess[str]:
    """Run the unit tests of rules in a file, and return the exit code and the output of promtool."""
    # promtool computes for a minute, so GOMAXPROCS leaves the other cores to the tests beside it.
    # Do not lower its priority: on a busy machine it would then get too little CPU time to finish.
    # GOGC trades memory for fewer garbage collections.
    environment = {**os.environ, "GOMAXPROCS": "1", "GOGC": "400"}
    command = [require_tool("promtool"), "test", "rules", str(file)]
    return subprocess.run(command, capture_output=True, text=True, env=environment)


def _in_world(key: str, world: str) -> str:
    """Return a series with a job and a cluster that no other test has."""
    return re.sub(r'\b(job|nomad_cluster)="', rf"\g<0>{world} ", key)


def _values(segments: Sequence[Segment], step: float = STEP) -> str:
    numbers = [(value, round(minutes / step)) for value, minutes in segments]
    return " ".join(_segment(value, number) for value, number in numbers if number or value == "stale")


def _segment(value: float | str | None, samples: int) -> str:
    if value is None:
        return f"_x{samples}"
    if value == "stale":
        return "stale"
    return f"{value}+0x{samples - 1}" if isinstance(value, int | float) else f"{value}x{samples - 1}"


def _expectation(world: str, minute: float, firing: Firing) -> dict[str, object]:
    # Alerts about an exporter have no cluster, and those about workloads no job.
    alerts = " or ".join(f'ALERTS{{alertstate="firing", {label}=~"{world} .*"}}' for label in ("job", "nomad_cluster"))
    return {
        "expr": f"count by (alertname, severity) ({alerts})",
        "eval_time": f"{round(minute * 60)}s",
        "exp_samples": [
            {"labels": f'{{alertname="{name}", severity="{severity}"}}', "value": number}
            for (name, severity), number in firing.items()
        ],
    }


KEPT_LABELS = dict.fromkeys(("alert", "id", "premise", "scope", "severity", "topic"), "kept")
"""The fixed labels of ``nomad_alert_watch_seconds``."""


def problem(labels: str, kind: str, *, is_confirmed: bool = True, **more: str) -> str:
    """Return the series of a problem. ``labels`` name the exporter, the region and the subject."""
    own = {"kind": kind, "confirmed": str(is_confirmed).lower(), **more}
    formatted = ",".join(f'{name}="{value}"' for name, value in own.items())
    return f"nomad_problem_start_timestamp_seconds{{{labels},{formatted}}}"


Change = tuple[str, Sequence[Segment]]
"""A regular expression for series, and their values after the start."""


def changed(series: Series, *changes: Change, start: float = START) -> Series:
    """Return the series with other values from the minute ``start`` on."""
    result = dict(series)
    for pattern, segments in changes:
        found = [key for key in series if re.search(pattern, key)]
        assert found, f"no series matches {pattern}"
        for key in found:
            before, _ = series[key][0]
            result[key] = [(before, start), *segments]
    return result


def ended(series: Series, at: float, pattern: str = "") -> Series:
    """Return the series, of which those that match ``pattern`` end at a minute, as after a failed scrape."""
    return {
        key: [*_part(segments, 0, at), ("stale", 0)] if re.search(pattern, key) else segments
        for key, segments in series.items()
    }


def untargeted(series: Series, at: float, markers: Markers = Markers.LATE, step: float = STEP) -> Series:
    """Return the series of a target that is removed at a minute. ``step`` is the minutes between its scrapes."""
    end: list[Segment] = [] if markers is Markers.NEVER else [(None, markers.value * step), ("stale", 0)]
    return {key: [*_part(segments, 0, at), *end] for key, segments in series.items()}


def begun(series: Series, at: float) -> Series:
    """Return the series without the samples before a minute."""
    return {key: [(None, at), *_part(segments, at, float("inf"))] for key, segments in series.items()}


def interrupted(series: Series, at: float) -> Series:
    """Return the series with one failed scrape at a minute."""
    return {
        key: [*_part(segments, 0, at), ("stale", 0), *_part(segments, at + STEP, float("inf"))]
        for key, segments in series.items()
    }


def _part(segments: Sequence[Segment], begin: float, end: float) -> list[Segment]:
    """Return the segments between two minutes."""
    result: list[Segment] = []
    at = 0.0
    for value, minutes in segments:
        first, last = max(at, begin), min(at + minutes, end)
        if value == "stale" and begin <= at < end:
            result.append((value, minutes))
        elif last > first:
            result.append((value, last - first))
        at += minutes
    return result


def alert_texts(series: Series, alert: str, minute: float, folder: Path, rules: Files = RULES) -> Mapping[str, str]:
    """Return the annotations of the first alert with this name that is firing at a minute."""
    _, annotations = firing_alerts(series, [alert], minute, folder, rules)[0]
    return annotations


def firing_alerts(
    series: Series, names: Iterable[str], minute: float, folder: Path, rules: Files = RULES
) -> list[tuple[Mapping[str, str], Mapping[str, str]]]:
    """Return the labels and the annotations of the alerts with these names that are firing at a minute."""
    test = {
        "interval": f"{round(60 * STEP)}s",
        "input_series": [{"series": key, "values": _values(segments)} for key, segments in series.items()],
        "alert_rule_test": [
            {"alertname": name, "eval_time": f"{round(minute * 60)}s", "exp_alerts": []} for name in names
        ],
    }
    # promtool shows the texts of an alert only if it expects another one.
    return parse_alerts(run_promtool(shipped_rules(rules), test, folder))


def parse_alerts(output: str) -> list[tuple[Mapping[str, str], Mapping[str, str]]]:
    """Return the labels and the annotations of each alert that promtool has not expected."""
    found = re.findall(r"Labels:(.*)\n\s*Annotations:(.*)", output)
    return [(parse_labels(labels), parse_labels(annotations)) for labels, annotations in found]


def parse_labels(text: str) -> Mapping[str, str]:
    """Return the labels that promtool has printed, except the ``RULER_LABELS``. Go quotes a string as Python does."""
    found = re.findall(r'(\w+)=("(?:[^"\\]|\\.)*")', text)
    return {name: ast.literal_eval(value) for name, value in found if name not in RULER_LABELS}
