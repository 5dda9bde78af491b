"""The benchmark of the rules writes all history that a rule can read, and each record after its inputs."""

import pytest

from tools.bench.rule_ranges import find_selectors, longest_ranges, order_records


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("a + rate(b[1m30s])", {"a": 0, "b": 90}),
        ("rate(a[1m]) or rate(a[1d])", {"a": 86400}),
        ("a unless b offset 10m", {"a": 0, "b": 600}),
        ('rate(a{x="y"}[2m] offset 3m)', {"a": 300}),
        ("a[1d:3m] offset 1m", {"a": 86460}),
        ("a + max_over_time((rate(b[5m]) > c:d)[1h:])", {"a": 0, "b": 3900, "c:d": 3600}),
        ("max_over_time(sum(a) by (b) [1h:1m])", {"a": 3600}),
        ("max_over_time(sum by (b) (a)[1h:1m])", {"a": 3600}),
        ('last_over_time({__name__=~"a|b", x=~"}[(]"}[3m])', {"a": 180, "b": 180}),
        ('last_over_time({x="y"}[3m])', {"a": 180, "b": 180, "c:d": 180}),
        ('# Not b[1d] (nor its offset 1h.\nlabel_replace(a, "b", "$1", "x", "(b[1d]")', {"a": 0}),
    ],
)
def test_range_of_a_metric_includes_its_offset_and_the_subqueries_around_it(expression, expected):
    assert longest_ranges(find_selectors(expression), ["a", "b", "c:d"]) == expected


def test_records_follow_their_inputs_and_keep_their_order_in_a_cycle():
    rules = [
        {"record": "last", "expr": "second"},
        {"alert": "NoRecord", "expr": "last"},
        {"record": "first", "expr": "second or plain"},
        {"record": "second", "expr": "first"},
        {"record": "plain", "expr": "up"},
    ]

    assert [rules[index]["record"] for index in order_records(rules)] == ["plain", "first", "second", "last"]
