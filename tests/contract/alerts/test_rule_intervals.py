"""Critical alerts at the intervals that people use, with the ranges of Prometheus 2 and of Prometheus 3.

Prometheus 2 includes a sample that is exactly as old as a range is long, and Prometheus 3 does not.
Timestamps are whole milliseconds, so promtool 2 behaves like version 3 if each range is a millisecond shorter.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from itertools import product

import pytest
import yaml

from tests.simulation.lasting import LISTED, SERVERS
from tests.simulation.prometheus import SimulatedPrometheus
from tests.simulation.watched import WatchedCluster, listing
from tests.support.rule_tests import (
    Firing,
    RuleTest,
    Segment,
    Series,
    rules_behind,
    run_promtool,
    run_rule_tests,
    shipped_rules,
)
from tools.rules import RULES

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

ALERT = "NomadQuorumLost"
QUORUM_LOST: Firing = {(ALERT, "critical"): 1}

EVALUATION_INTERVALS = (15, 30, 60)

DEADLINES = {15: 60, 30: 75, 60: 135}
"""For each scrape interval, the seconds from the last good scrape to the alert, as the manual states them."""

INCIDENT = 360
"""The Unix time at which servers die."""

NOTICED = INCIDENT + 15
"""The first time at which an exporter has seen enough failed polls to call the servers dead."""

END = INCIDENT + 180

GRID = 5
"""All times are multiples of these seconds."""

PHASES = (0, 5, 10, 45, 55)
"""The seconds from ``NOTICED`` to a scrape. At 45, samples lie on the edges of ranges at each interval."""

LAYOUTS = {"one for all": [LISTED.config], "on each server": [listing([setup]) for setup in LISTED.setups]}
"""An exporter of all servers knows the failure tolerance. Without such an exporter, the rules count dead servers."""

Samples = Mapping[str, Mapping[int, str]]
"""The value of each series at each second at which it could be scraped."""

Case = tuple[str, Series, dict[float, Firing]]
"""A name, the series, and the alerts that are firing at some minutes."""


def needed_rules() -> list[dict]:
    """Return the alert and the records behind it, without the queries of its texts."""
    return [{**rule, "annotations": {}} for rule in rules_behind(ALERT)]


@cache
def served(layout: str, dead: Sequence[str], until: int) -> Samples:
    """Return what the exporters of a layout serve if some servers are dead from ``INCIDENT`` until a second."""
    prometheus = SimulatedPrometheus([json.dumps(needed_rules())])
    with WatchedCluster(LISTED.setups) as watched:
        exporters = [watched.start_exporter(config, f"e{number}") for number, config in enumerate(LAYOUTS[layout])]
        actions = {INCIDENT: watched.cluster.kill, until: watched.cluster.start}
        for second in range(round(watched.cluster.world.now), END + 1, GRID):
            for exporter in exporters:
                prometheus.store(second, {"job": "nomad", "instance": exporter.instance}, exporter.get_page("/metrics"))
            if second in actions:
                for name in dead:
                    actions[second](name)
            watched.watch(GRID / 60)
    return prometheus.series


def scraped(samples: Samples, interval: int, phase: int) -> Series:
    """Return the series of scrapes every ``interval`` seconds."""
    times = range((NOTICED + phase) % interval, END + 1, interval)
    return {
        key: [(None, times[0] / 60), *_segments([values.get(second) for second in times], interval)]
        for key, values in samples.items()
    }


def _segments(values: Sequence[str | None], interval: int) -> Iterator[Segment]:
    """Yield one sample for each scrape, and no sample in between."""
    for value in values:
        yield ("stale" if value is None else float(value)), GRID / 60
        yield None, (interval - GRID) / 60


def one_bad_scrape() -> Iterator[Case]:
    silence: dict[float, Firing] = {second / 60: {} for second in range(INCIDENT, END + 1, 15)}
    for layout, interval, dead in product(LAYOUTS, DEADLINES, (SERVERS[:2], SERVERS)):
        series = scraped(served(layout, dead, NOTICED), interval, 0)
        yield f"{len(dead)} servers dead in one scrape, {layout}, every {interval} s", series, silence


def total_loss() -> Iterator[Case]:
    for layout, interval, phase in product(LAYOUTS, DEADLINES, PHASES):
        if phase < interval:
            last_good = NOTICED + phase - interval
            firing = {INCIDENT / 60: {}, (last_good + DEADLINES[interval]) / 60: QUORUM_LOST}
            series = scraped(served(layout, SERVERS, END), interval, phase)
            yield f"{layout}, every {interval} s, {phase} s later", series, firing


def own_interval() -> int | None:
    """Return the seconds of ``interval`` in the group of the alert, which Prometheus obeys and promtool ignores."""
    groups = yaml.safe_load(RULES.read_text())["groups"]
    (group,) = (group for group in groups if any(rule.get("alert") == ALERT for rule in group["rules"]))
    return int(group["interval"].removesuffix("s")) if "interval" in group else None


def with_open_ranges(expression: str) -> str:
    """Return an expression whose ranges exclude their oldest millisecond."""
    seconds = {"s": 1, "m": 60, "h": 3600, "d": 86400}

    def shortened(found: re.Match[str]) -> str:
        return f"[{int(found[1]) * seconds[found[2]] * 1000 - 1}ms"

    opened, number = re.subn(r"\[(\d+)([smhd])(?=[]:])", shortened, expression)
    assert number == len(re.findall(r"\[\d", expression)), f"a range of {expression} is still closed"
    return opened


@pytest.fixture(params=[str, with_open_ranges], ids=["closed ranges", "open ranges"])
def rules(request, tmp_path):
    """Return a file with the ``needed_rules``."""
    groups = [{"name": "needed", "rules": [{**rule, "expr": request.param(rule["expr"])} for rule in needed_rules()]}]
    file = tmp_path / RULES.name
    file.write_text(json.dumps({"groups": groups}))  # YAML includes JSON.
    return file


def failed(cases, rules, evaluation, folder):
    """Return the names of the cases that fail with an evaluation every ``evaluation`` seconds."""
    tests = [RuleTest(name, series, firing, rules, GRID / 60, evaluation) for name, series, firing in cases]
    return sorted(run_rule_tests(tests, folder))


@pytest.mark.parametrize("evaluation", EVALUATION_INTERVALS)
def test_one_bad_scrape_raises_nothing(rules, evaluation, tmp_path):
    assert failed(one_bad_scrape(), rules, evaluation, tmp_path) == []


def test_total_loss_raises_the_alert_in_the_documented_time(rules, tmp_path):
    evaluation = own_interval() or max(EVALUATION_INTERVALS)

    assert failed(total_loss(), rules, evaluation, tmp_path) == []


def test_slow_scrapes_are_no_lost_exporter(tmp_path):
    # A sample is dated at the start of its scrape, and stored at the end. So each evaluation may find it 80 s old.
    target = 'job="nomad",instance="e1"'
    names = [f"nomad_exporter_build_info{{{target}}}", f'nomad_cluster_state{{{target},nomad_cluster="prod"}}']
    query = {"expr": "count(nomad:exporter_clusters:timestamp)", "eval_time": "80s"}
    test = {
        "interval": "80s",
        "input_series": [{"series": name, "values": "1"} for name in names],
        "promql_expr_test": [{**query, "exp_samples": [{"value": 1}]}],
    }

    assert "SUCCESS" in run_promtool(shipped_rules(RULES), test, tmp_path)
