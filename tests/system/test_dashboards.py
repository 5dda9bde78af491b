"""The dashboards on a real Prometheus that scrapes a pair of exporters through several incidents."""

from __future__ import annotations

import contextlib
import re
import shutil
import signal
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.support.dashboards import (
    FILES,
    SERVER_TELEMETRY,
    WORKLOAD_BOARDS,
    Query,
    Variables,
    expand,
    load,
    readings,
    select_all,
)
from tests.support.demo import Demo, running_demo
from tests.support.exporter import Exporter, running
from tests.support.prometheus import Prometheus, Row, scraping
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, eventually
from tools.dashboards.minimal import NOTE

# All tests wait for the incidents, during which polls have less than a second.
pytestmark = [pytest.mark.full, pytest.mark.alone, pytest.mark.timeout(300)]

INCIDENTS = ("quorum-lost", "full-restart", "version-skew")

EMPTY = {
    "Nomad / Exporter / Problems of the exporter / B": "no answer exceeds a limit of the exporter",
    **{
        f"Nomad / Cluster / Nodes out of service / {column}": "no client is down for long"
        for column in ("Condition", "Since")
    },
    **{
        f"Nomad / Fleet / Problems over time / {letter}": "only a few agents fail, and no job, driver or scheduler does"
        for letter in "FHIJKLMNO"
    },
}
"""Queries that may have no result, with the reason."""

RULES = """
groups:
  - name: nomad
    rules:
      - {record: 'nomad:region_agents:count', expr: 'count without (agent, member) (nomad_agent_info)'}
      - {alert: NomadQuorumLost, expr: 'nomad_cluster_state{state="quorum_lost"} == 1', labels: {severity: critical}}
"""
"""The record by which dashboards know that rules are loaded, and an alert that fires at once."""

QUERIES = tuple(
    query
    for query in readings()
    if query.board not in WORKLOAD_BOARDS
    and not query.title.startswith(SERVER_TELEMETRY)
    and not query.title.endswith("/ Summary")
)

COUNTS = tuple(query for query in QUERIES if query.title.count(" / ") == 2 and re.search(r"(sum|count)\(", query.expr))
"""The tiles that count something."""

WITH_MONITORING = ("The monitoring", "Other problems")
"""The lines that also show the faults of an exporter."""

ABOUT_NOMAD = [query for query in QUERIES if query.board != "Nomad / Exporter" and query.names not in WITH_MONITORING]

BOARDS = {board["title"]: board for board in map(load, FILES) if board["title"] not in WORKLOAD_BOARDS}


@dataclass(frozen=True)
class Run:
    """The incidents, which Prometheus has seen from ``begin`` to ``end``, in Unix time, through a pair of exporters.

    ``variables`` are those of each dashboard by its title. ``config`` is the configuration of the exporter ``second``.
    """

    prometheus: Prometheus
    first: str
    second: Exporter
    config: Path
    variables: Mapping[str, Variables]
    begin: float
    end: float

    def series(self, query: Query) -> list[dict[str, str]]:
        return self.prometheus.series(expand(query.expr, self.variables[query.board]), self.begin, self.end)

    def now(self, query: Query, **fixed: str) -> list[Row]:
        labels = ["text"] if query.names == "{{text}}" else []
        return self.prometheus.query(expand(query.expr, {**self.variables[query.board], **fixed}), *labels)

    def is_like_one(self, query: Query) -> bool:
        """Return whether a query has the same result for the pair as for its first exporter."""
        return self.now(query) == self.now(query, instance=urlsplit(self.first).netloc)


def has_started(demo: Demo, incident: str) -> bool:
    """Start an incident; return whether the cluster was ready for it."""
    return demo.run_incident(incident).ok


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Run]:
    require_tool("prometheus")  # Skip the tests before the cluster is started.
    folder = tmp_path_factory.mktemp("dashboards")
    with contextlib.ExitStack() as stack:
        demo = stack.enter_context(running_demo("--tls", "--pace", "10"))
        config = Path(shutil.copy(demo.config_file, folder / "second.yml"))
        second = stack.enter_context(running("--config.file", str(config)))
        prometheus = stack.enter_context(scraping([demo.exporter, second.url], folder, RULES))
        eventually(lambda: len(prometheus.query('nomad_cluster_state{state="ok"} == 1')) == 2, 3 * PATIENCE)
        begin = time.time()
        for incident in INCIDENTS:
            eventually(partial(has_started, demo, incident), 3 * PATIENCE)
            eventually(lambda: ", complete:" in demo.get(f"{demo.control}/incidents").text, 3 * PATIENCE)
        variables = {title: select_all(board, prometheus) for title, board in BOARDS.items()}
        yield Run(prometheus, demo.exporter, second, config, variables, begin, time.time())


@pytest.mark.parametrize("query", QUERIES, ids=str)
def test_query_returns_series_with_names_of_their_own(run: Run, query: Query) -> None:
    series = run.series(query)

    if query.names == NOTE:
        assert not series, "these exporters leave out no series"
    else:
        assert series or str(query) in EMPTY
    if "/ Problems /" in query.title:
        assert all({"subject", "dashboard", "summary"} <= labels.keys() for labels in series)
    elif query.columns:
        assert {label for labels in series for label in labels} <= query.columns
    else:
        names = [query.name(labels) for labels in series]
        assert len(names) == len(set(names)), "two lines have one name"


def test_runbooks_are_those_of_an_exporter(run: Run) -> None:
    [variable] = [each for each in BOARDS["Nomad / Fleet"]["templating"]["list"] if each["name"] == "runbooks"]
    query = re.sub(r"^query_result\((.+)\)$", r"\1", variable["query"])
    addresses = run.prometheus.query(expand(query, run.variables["Nomad / Fleet"]), "runbooks")

    assert [address for address, _ in addresses] == sorted(f"{url}/runbooks" for url in (run.first, run.second.url))


def test_change_is_marked_at_its_time(run: Run) -> None:
    [query] = [query for query in QUERIES if str(query) == "Nomad / Cluster / annotation / Leader changed"]
    [(milliseconds,)] = run.now(query)

    assert run.begin < float(milliseconds) / 1000 < run.end


@pytest.mark.parametrize("query", COUNTS, ids=str)
def test_pair_counts_nothing_twice(run: Run, query: Query) -> None:
    eventually(lambda: run.is_like_one(query))


@pytest.fixture(scope="module")
def cut_off(run: Run) -> Run:
    """Let the second exporter poll addresses at which no agent listens."""
    run.config.write_text(re.sub(r"(https://127\.0\.0\.1):\d+", r"\1:1", run.config.read_text()))
    run.second.process.send_signal(signal.SIGHUP)
    eventually(lambda: run.prometheus.query("count(nomad_agent_live == 0)") == [(5.0,)], 3 * PATIENCE)
    return run


@pytest.mark.parametrize("query", ABOUT_NOMAD, ids=str)
def test_exporter_that_is_cut_off_adds_nothing(cut_off: Run, query: Query) -> None:
    instance = urlsplit(cut_off.first).netloc

    eventually(lambda: len(cut_off.now(query)) == len(cut_off.now(query, instance=instance)))
    assert query not in COUNTS or cut_off.is_like_one(query)


@pytest.mark.parametrize("query", [query for query in QUERIES if "/ Newest answers /" in query.title], ids=str)
def test_last_answers_stay_without_any_server(cut_off: Run, query: Query) -> None:
    # Since its reload, the second exporter has no answer of any agent.
    assert len(cut_off.now(query, instance=urlsplit(cut_off.second.url).netloc)) == 3
