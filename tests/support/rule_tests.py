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
from tools.rules import FILES, RULES, Group, load_alerts, parse_groups

DEPRECATED = "nomad-deprecated"
"""How the names of the groups begin that a user can switch off."""

RULER_LABELS: Mapping[str, str] = {"ruler": "tests"}
"""What the ruler of the tests adds to the result of every rule, as ``labels`` on a group or vmalert do."""

_MINUTES = {"s": 1 / 60, "m": 1, "h": 60}

HOLDS = {
    (alert["alert"], alert["labels"]["severity"]): int(alert["for"][:-1]) * _MINUTES[alert["for"][-1]]
    for alert in load_alerts()
}
"""The ``for`` of each alert in minutes."""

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


@cache
def for_tests(text: str) -> str:
    """Return a rule file without its deprecated groups, and with the ``RULER_LABELS`` on every rule."""
    groups = [group for group in parse_groups(text) if not group["name"].startswith(DEPRECATED)]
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


MINUTES = 90.0
"""The length of a test, except for alerts that wait for longer."""


def cluster(name: str = "prod", instance: str = "e1:9441", job: str = "nomad", minutes: float = MINUTES) -> Series:
    """Return the series that an exporter serves about a healthy cluster of three servers and four clients."""
    own, about = f'job="{job}",instance="{instance}"', f'job="{job}",instance="{instance}",nomad_cluster="{name}"'
    samples = {**_exporter(own), **_cluster(about)}
    for number in (1, 2, 3):
        samples |= _server(about, f"s{number}", is_leader=number == 1)
    for number in (1, 2, 3, 4):
        samples |= _agent(about, f"c{number}", "client")
    return {key: [(value, minutes)] for key, value in samples.items()}


def _exporter(own: str) -> Mapping[str, float | str]:
    return {
        f"up{{{own}}}": 1,
        f'nomad_exporter_build_info{{{own},version="1"}}': 1,
        f'nomad_exporter_http_requests_total{{{own},code="200"}}': 9,
        f"nomad_exporter_config_last_reload_successful{{{own}}}": 1,
    }


CLUSTER_STATES = ("conflicting", "quorum_lost", "no_leader", "unknown", "no_tolerance", "degraded", "ok")


def _cluster(about: str) -> Mapping[str, float | str]:
    labels = f'{about},nomad_region="global"'
    return {
        f"nomad_cluster_has_leader{{{labels}}}": 1,
        f"nomad_cluster_failure_tolerance{{{labels}}}": 1,
        f"nomad_cluster_voters_expected{{{labels}}}": 3,
        **_by_label("nomad_cluster_state", labels, "state", {each: each == "ok" for each in CLUSTER_STATES}),
        **_by_label("nomad_cluster_voters", labels, "health", {"healthy": 3, "unhealthy": 0, "unknown": 0}),
        **_by_label("nomad_cluster_servers", labels, "state", {"ready": 3, "not_ready": 0, "not_live": 0}),
        **_by_label("nomad_cluster_clients", labels, "state", {"ready": 4, "not_ready": 0, "not_live": 0}),
        f'nomad_cluster_nodes{{{labels},status="ready",eligible="true"}}': 4,
        **{key: value for number in (1, 2, 3, 4) for key, value in _node(f'{labels},agent="c{number}"').items()},
    }


def _node(labels: str) -> Mapping[str, float | str]:
    return {
        **_by_label("nomad_node_status", labels, "status", {"ready": 1, "down": 0}),
        f"nomad_node_eligible{{{labels}}}": 1,
        f'nomad_node_driver_healthy{{{labels},driver="docker"}}': 1,
    }


def _by_label(name: str, labels: str, label: str, values: Mapping[str, float]) -> Mapping[str, float | str]:
    return {f'{name}{{{labels},{label}="{value}"}}': int(number) for value, number in values.items()}


def _agent(about: str, agent: str, role: str) -> Mapping[str, float | str]:
    labels = f'{about},agent="{agent}"'
    return {
        f"nomad_agent_live{{{labels}}}": 1,
        f"nomad_agent_ready{{{labels}}}": 1,
        f'nomad_agent_verdict_reason{{{labels},verdict="live",reason="ok"}}': 1,
        f'nomad_agent_verdict_reason{{{labels},verdict="ready",reason="ok"}}': 1,
        f'nomad_agent_info{{{labels},member="{agent}",nomad_region="global",role="{role}",version="2.0.5"}}': 1,
        f"nomad_agent_acl_enabled{{{labels}}}": 1,
        f"nomad_agent_certificate_expiry_timestamp_seconds{{{labels}}}": 90 * 86400,
        f"nomad_exporter_client_certificate_expiry_timestamp_seconds{{{labels}}}": 90 * 86400,
        f"nomad_exporter_token_expiry_timestamp_seconds{{{labels}}}": 90 * 86400,
        f"nomad_exporter_token_validity_seconds{{{labels}}}": 90 * 86400,
        f'nomad_exporter_poll_last_success_timestamp_seconds{{{labels},source="health"}}': f"0+{round(60 * STEP)}",
    }


def _server(about: str, agent: str, *, is_leader: bool) -> Mapping[str, float | str]:
    labels = f'{about},agent="{agent}"'
    members = (f"s{number}.global" for number in (1, 2, 3))
    return {
        **_agent(about, agent, "server"),
        f"nomad_agent_leader{{{labels}}}": int(is_leader),
        f"nomad_agent_leader_reachable{{{labels}}}": 1,
        f"nomad_agent_leader_changes_total{{{labels}}}": 0,
        f"nomad_agent_leader_losses_total{{{labels}}}": 0,
        f"nomad_agent_serf_health_score{{{labels}}}": 0,
        f"nomad_agent_serf_encrypted{{{labels}}}": 1,
        f'nomad_agent_members{{{labels},nomad_region="global",status="alive"}}': 3,
        f'nomad_agent_members{{{labels},nomad_region="global",status="failed"}}': 0,
        f'nomad_agent_members{{{labels},nomad_region="west",status="alive"}}': 3,
        f'nomad_agent_members{{{labels},nomad_region="west",status="failed"}}': 0,
        **{
            key: value
            for member in members
            for key, value in {
                f'nomad_agent_member_info{{{labels},member="{member}",nomad_region="global"}}': 1,
                f'nomad_agent_member_status{{{labels},member="{member}",status="alive"}}': 1,
                f'nomad_agent_member_status{{{labels},member="{member}",status="failed"}}': 0,
            }.items()
        },
    }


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


def begun(series: Series, at: float) -> Series:
    """Return the series without the samples before a minute."""
    return {key: [(None, at), *_part(segments, at, float("inf"))] for key, segments in series.items()}


def interrupted(series: Series, at: float) -> Series:
    """Return the series with one failed scrape at a minute."""
    return {
        key: [*_part(segments, 0, at), ("stale", 0), *_part(segments, at + STEP, float("inf"))]
        for key, segments in series.items()
    }


def labelled(series: Series, labels: str) -> Series:
    """Return the series with more labels, as relabelling or an operator adds them."""
    return {key.replace("{", f"{{{labels},", 1): segments for key, segments in series.items()}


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
