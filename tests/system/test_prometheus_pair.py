"""A real Prometheus scrapes a pair of exporters: every documented query succeeds, and counts no agent twice."""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections.abc import Iterator

import pytest
import requests

from nomad_sim.alerts import production_rules
from tests.support.agents import RecordedAgent
from tests.support.exporter import POLL_ONCE, running
from tests.support.prometheus import Prometheus, scraping
from tests.support.queries import JOINS, QUERIES
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, eventually

AGENTS = {
    "s1": "2.0.5/healthy/s1-follower",
    "s2": "2.0.5/healthy/s2-leader",
    "s3": "2.0.5/healthy/s3-follower",
    "c1": "2.0.5/healthy/c1-client",
}

ROWS_OF_JOINS = (3, 9, 3, 4)
"""How many rows each join has for one exporter: three servers, of which each knows three members."""


def rules_without_intervals() -> str:
    """Return the rules for production without the intervals of their groups, of which some are minutes long."""
    return re.sub(r"^ +interval: .*\n", "", production_rules(), flags=re.MULTILINE)


@pytest.fixture(scope="module")
def prometheus(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    require_tool("prometheus")  # Skip the tests before any agent is started.
    folder = tmp_path_factory.mktemp("pair")
    with contextlib.ExitStack() as stack:
        urls = {name: stack.enter_context(RecordedAgent(situation)).url for name, situation in AGENTS.items()}
        agents = [
            {"name": name, "address": url, "cluster": "prod", "labels": {"rack": f"of-{name}"}}
            for name, url in urls.items()
        ]
        file = folder / "fleet.yml"
        file.write_text(json.dumps({"agents": agents}))
        pair = [stack.enter_context(running("--config.file", str(file), *POLL_ONCE)) for _ in range(2)]
        exporter_urls = [exporter.url for exporter in pair]
        started = stack.enter_context(scraping(exporter_urls, folder, rules_without_intervals()))
        eventually(lambda: len(started.query("nomad_agent_member_info")) == 2 * 3 * 3)
        yield started


@pytest.fixture(scope="module")
def at(prometheus: Prometheus) -> float:
    """Return a Unix time at which the newest scrapes of both exporters had succeeded, and had all answers."""
    polled = time.time()
    eventually(lambda: any(at > polled for at in prometheus.times_with_all_targets_up()))
    return prometheus.times_with_all_targets_up()[-1]


@pytest.mark.parametrize("promql", [*QUERIES.values(), *JOINS.values()])
def test_documented_query_succeeds(prometheus: Prometheus, at: float, promql: str) -> None:
    response = requests.get(f"{prometheus.url}/api/v1/query", {"query": promql, "time": at}, timeout=PATIENCE).json()

    assert (response["status"], response.get("warnings", [])) == ("success", [])


@pytest.mark.parametrize("promql", QUERIES.values())
def test_result_has_one_row_for_both_exporters(prometheus: Prometheus, at: float, promql: str) -> None:
    assert {instance for instance, *_ in prometheus.query(promql, "instance", at=at)} <= {""}


def test_agents_are_counted_once(prometheus: Prometheus, at: float) -> None:
    (count,) = [promql for promql in QUERIES.values() if promql.startswith("count by")]

    assert prometheus.query(count, "nomad_cluster", "version", at=at) == [("prod", "2.0.5", 4.0)]


@pytest.mark.parametrize(("promql", "rows"), [*zip(JOINS.values(), ROWS_OF_JOINS, strict=True)])
def test_join_has_its_rows_for_each_exporter(prometheus: Prometheus, at: float, promql: str, rows: int) -> None:
    per_exporter = f"count by (instance) ({promql})"

    assert [number for (number,) in prometheus.query(per_exporter, at=at)] == [rows, rows]


@pytest.mark.usefixtures("at")
def test_rules_have_no_ambiguous_match(prometheus: Prometheus) -> None:
    """A rule whose match is ambiguous silently stops."""

    def rules() -> list[dict[str, str]]:
        return [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]

    def have_all_been_evaluated_since(earlier: list[dict[str, str]]) -> bool:
        return all(new["lastEvaluation"] != old["lastEvaluation"] for new, old in zip(rules(), earlier, strict=True))

    with_both_exporters_scraped = rules()
    eventually(lambda: have_all_been_evaluated_since(with_both_exporters_scraped))

    assert [(rule["name"], rule["lastError"]) for rule in rules() if rule["health"] != "ok"] == []
