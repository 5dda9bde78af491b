"""``NomadQuorumLost`` at the intervals that people use, with the ranges of Prometheus 2 and of Prometheus 3.

Prometheus 2 includes a sample that is exactly as old as a range is long, and Prometheus 3 does not.
Timestamps are whole milliseconds, so promtool 2 behaves like version 3 if each range is a millisecond shorter.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from itertools import product

import pytest
import yaml

from tests.support.layouts import Condition, Samples, after, fleet, scrape
from tests.support.rule_cases import CRITICAL
from tests.support.rule_tests import Firing, RuleTest, Segment, Series, run_rule_tests
from tools.rules import RULES

pytestmark = [pytest.mark.ci, pytest.mark.slow, pytest.mark.timeout(600)]

ALERT = "NomadQuorumLost"
QUORUM_LOST: Firing = {(ALERT, CRITICAL): 1}

EVALUATION_INTERVALS = (15, 30, 60)

DEADLINES = {15: 60, 30: 75, 60: 90}
"""For each scrape interval, the seconds from the last good scrape to the alert, as prometheus/README.md states them."""

INCIDENT = 180
"""The second of the first evaluation that can see the first bad scrape, at each evaluation interval."""

PHASES = (0, 5, 10, 55)
"""How many seconds the first bad scrape comes before ``INCIDENT``. At 0, samples lie on the edges of ranges."""

END = INCIDENT + 120
"""The last second of the series."""

GRID = 5
"""All times are multiples of these seconds."""

LAYOUTS = ("one for all", "on each server")
"""An exporter of all servers knows the failure tolerance. Without such an exporter, the rules count dead servers."""

SERVERS = fleet(servers=3, clients=0)
MAJORITY_DEAD = after(SERVERS, Condition.DEAD, ["s1", "s2"])
ALL_DEAD = after(SERVERS, Condition.DEAD, ["s1", "s2", "s3"])

Case = tuple[str, Series, dict[float, Firing]]
"""A name, the series, and the alerts that are firing at some minutes."""


def scraped(good: Samples, bad: Samples, interval: int, first_bad: int, last_bad: int) -> Series:
    """Return the series of scrapes every ``interval`` seconds, which are ``bad`` between two seconds."""
    times = range(first_bad % interval, END + 1, interval)
    scrapes = [bad if first_bad <= second <= last_bad else good for second in times]
    return {
        key: [(None, times[0] / 60), *_segments([each.get(key) for each in scrapes], interval)]
        for key in {**good, **bad}
    }


def _segments(values: Sequence[float | None], interval: int) -> Iterator[Segment]:
    """Yield one sample for each scrape, and no sample in between."""
    for value in values:
        yield ("stale" if value is None else value), GRID / 60
        yield None, (interval - GRID) / 60


def one_bad_scrape() -> Iterator[Case]:
    # keep_firing_for holds a false alert until the next of these checks.
    silence: dict[float, Firing] = {second / 60: {} for second in range(INCIDENT, END + 1, 60)}
    for layout, interval, phase in product(LAYOUTS, DEADLINES, PHASES):
        faults = {"two servers": MAJORITY_DEAD, "all servers": ALL_DEAD}
        if interval == 60:
            del faults["all servers"]  # The alert cannot wait another minute for a second scrape.
        for fault, machines in faults.items():
            bad_at = INCIDENT - phase
            series = scraped(scrape(layout, SERVERS), scrape(layout, machines), interval, bad_at, bad_at)
            yield f"{fault} dead in one scrape, {layout}, every {interval} s, {phase} s before", series, silence


def total_loss() -> Iterator[Case]:
    for layout, interval, phase in product(LAYOUTS, DEADLINES, PHASES):
        first_bad = INCIDENT - phase
        last_good = first_bad - interval
        series = scraped(scrape(layout, SERVERS), scrape(layout, ALL_DEAD), interval, first_bad, END)
        firing = {last_good / 60: {}, (last_good + DEADLINES[interval]) / 60: QUORUM_LOST}
        yield f"{layout}, every {interval} s, {phase} s before", series, firing


def own_interval() -> int | None:
    """Return the seconds of ``interval`` in the group of the alert, which Prometheus obeys and promtool ignores."""
    groups = yaml.safe_load(RULES.read_text())["groups"]
    (group,) = (group for group in groups if any(rule.get("alert") == ALERT for rule in group["rules"]))
    return int(group["interval"].removesuffix("s")) if "interval" in group else None


def with_open_ranges(expression: str) -> str:
    """Return an expression whose ranges exclude their oldest millisecond."""
    seconds = {"s": 1, "m": 60, "h": 3600, "d": 86400}

    def shortened(found: re.Match[str]) -> str:
        return f"[{int(found[1]) * seconds[found[2]] * 1000 - 1}ms]"

    opened, number = re.subn(r"\[(\d+)([smhd])\]", shortened, expression)
    assert number == len(re.findall(r"\[\d", expression)), f"a range of {expression} is still closed"
    return opened


@pytest.fixture(params=[str, with_open_ranges], ids=["closed ranges", "open ranges"])
def rules(request, tmp_path):
    """Return a file with the recording rules and the alert. The other alerts would only take time."""
    groups = yaml.safe_load(RULES.read_text())["groups"]
    for group in groups:
        needed = [rule for rule in group["rules"] if "record" in rule or rule["alert"] == ALERT]
        group["rules"] = [{**rule, "expr": request.param(rule["expr"])} for rule in needed]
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
