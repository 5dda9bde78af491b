"""The files in grafana/: generated, valid for Grafana, and checked by the rules of Grafana's dashboard linter."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Mapping
from itertools import combinations
from pathlib import Path

import msgspec
import pytest
from grafana_foundation_sdk.models import units

from tests.support import telemetry
from tests.support.dashboards import (
    FILES,
    GAP,
    TIMES,
    Json,
    assert_results,
    expand_to_all,
    load,
    panels,
    queries,
    readings,
)
from tests.support.grafana_schema import Dashboard
from tests.support.real_tools import require_tool
from tools.dashboards.board import render
from tools.dashboards.generate import files
from tools.dashboards.queries import select
from tools.dashboards.shared.clusters import BY_URGENCY
from tools.dashboards.states import NODE_CONDITIONS

MAX_CONFIG_MAP = 256 * 1024
"""kubectl apply keeps a copy of an object in an annotation, which has this limit."""

MAX_QUERY_LENGTH = 900
"""A user must be able to read and adapt each query. About half of its characters are the matchers of the variables."""

UNITS = {value for name, value in vars(units).items() if name[0].isupper()} | {"locale"}

METRIC = re.compile(r"\b(?:nomad_(?:agent|cluster|exporter|job|node|problem)_\w+|process_\w+|scrape_\w+|up)\b")

each_board = pytest.mark.parametrize("board", [*map(load, FILES)], ids=[file.stem for file in FILES])


# The files.


@pytest.mark.ci
def test_files_are_generated() -> None:
    expected = {file.name: render(board) for file, board in files().items()}

    assert {file.name: file.read_text() for file in FILES} == expected, "run make dashboards"


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_file_is_valid_and_fits_a_config_map(file: Path) -> None:
    msgspec.json.decode(file.read_bytes(), type=Dashboard)

    assert len(json.dumps(file.read_text())) < MAX_CONFIG_MAP


def test_queries_are_short_and_have_a_line_for_each_selector() -> None:
    too_long = [str(query) for query in queries() if len(query.expr) > MAX_QUERY_LENGTH]
    crowded = [line for query in queries() for line in query.expr.splitlines() if line.count("{") > 1]

    assert too_long == []
    assert crowded == []


@each_board
def test_descriptions_name_no_file_of_a_checkout(board: Json) -> None:
    assert [panel["title"] for panel in panels(board) if ".md" in panel["description"]] == []


def test_unknown_option_is_refused(tmp_path: Path) -> None:
    board = load(FILES[0])
    board["panels"][0]["options"]["colour"] = "red"

    with pytest.raises(msgspec.ValidationError, match="colour"):
        msgspec.json.decode(json.dumps(board), type=Dashboard)


def test_renamed_metric_fails_at_generation() -> None:
    with pytest.raises(KeyError, match="nomad_agent_no_such_metric"):
        select("max(nomad_agent_no_such_metric)")


@each_board
def test_panels_have_numbers_and_places_of_their_own(board: Json) -> None:
    headings = [panel for panel in board["panels"] if panel["type"] == "row"]
    numbers = [panel["id"] for panel in (*headings, *panels(board))]

    assert len(numbers) == len(set(numbers))
    assert [(a["title"], b["title"]) for a, b in combinations(board["panels"], 2) if overlap(a, b)] == []


def overlap(one: Json, other: Json) -> bool:
    a, b = one["gridPos"], other["gridPos"]
    return all(a[at] < b[at] + b[size] and b[at] < a[at] + a[size] for at, size in (("x", "w"), ("y", "h")))


@each_board
def test_cells_link_to_our_dashboards(board: Json) -> None:
    known = {load(file)["uid"] for file in FILES} | {"nomad-${__data.fields.Dashboard:percentencode}"}
    for panel in panels(board):
        addresses = re.findall(r'"url": "/d/([^"?]+)\?([^"]+)"', json.dumps(panel))
        columns = {field for parts in addresses for field in re.findall(r"__data\.fields\.(\w+)", "".join(parts))}
        assert {uid for uid, _ in addresses} <= known
        assert columns <= titles(panel)


def test_alerts_link_to_their_runbooks() -> None:
    [board] = [board for board in map(load, FILES) if board["uid"] == "nomad-fleet"]
    [panel] = [panel for panel in panels(board) if panel["title"] == "Firing alerts"]

    assert '"url": "${runbooks:raw}#${__data.fields.Alert:percentencode}"' in json.dumps(panel)
    assert "Alert" in titles(panel)


def test_lost_quorum_is_above_an_unknown_state() -> None:
    texts = [state.text for state in BY_URGENCY.values()]

    assert texts.index("Quorum lost") > texts.index("Unknown") > texts.index("OK")


def titles(panel: Json) -> set[str]:
    """Return the titles of a table's columns."""
    options = [transformation["options"] for transformation in panel.get("transformations", ())]
    return {title for each in options for title in each.get("renameByName", {}).values()}


# The rules of Grafana's dashboard linter, in its order. Its rules for Loki do not apply: no panel has such a source.
# It wants the labels "Job" and "Instance", but here "Job" would be mistaken for a Nomad job.


def variables(board: Json) -> dict[str, Json]:
    return {variable["name"]: variable for variable in board["templating"]["list"]}


@each_board
def test_data_source_is_a_variable(board: Json) -> None:
    source = variables(board)["datasource"]

    assert (source["type"], source["query"], source["label"]) == ("datasource", "prometheus", "Data source")
    assert source["current"] == {"text": "default", "value": "default"}
    assert {panel["datasource"]["uid"] for panel in panels(board)} == {"${datasource}"}


@each_board
@pytest.mark.parametrize(("name", "label"), [("job", "Scrape job"), ("instance", "Exporter")])
def test_target_can_be_selected(board: Json, name: str, label: str) -> None:
    variable = variables(board)[name]

    assert (variable["label"], variable["multi"], variable["allValue"]) == (label, True, ".+")
    assert variable["datasource"]["uid"] == "${datasource}"


@each_board
def test_variables_are_queries_that_follow_the_time(board: Json) -> None:
    asked = [variable for variable in variables(board).values() if variable["type"] == "query"]

    assert {variable["refresh"] for variable in asked if variable["name"] != "runbooks"} == {2}
    assert all(re.fullmatch(r"label_values\(.+, \w+\)|query_result\(.+\)", each["query"]) for each in asked)


def test_typed_address_of_the_runbooks_outlasts_a_refresh() -> None:
    runbooks = [variables(board)["runbooks"] for board in map(load, FILES) if "runbooks" in variables(board)]

    assert [(variable["refresh"], variable["allowCustomValue"]) for variable in runbooks] == [(1, True), (1, True)]


@each_board
def test_links_keep_the_address_of_the_runbooks(board: Json) -> None:
    addresses = re.findall(r'"url": "(/d/[^"]+)"', json.dumps(board))
    keeping = [address for address in addresses if "${runbooks:queryparam}" in address]

    assert keeping == (addresses if "runbooks" in variables(board) else [])


@each_board
def test_panels_are_explained_and_have_a_unit(board: Json) -> None:
    for panel in panels(board):
        defaults = panel["fieldConfig"]["defaults"]
        assert all((panel["title"], panel["description"], panel["targets"], defaults["noValue"])), panel["title"]
        assert defaults.get("unit") in UNITS or defaults["mappings"], panel["title"]


@pytest.mark.ci
def test_queries_are_valid(tmp_path: Path) -> None:
    rules = [{"record": "query", "expr": expand_to_all(query.expr, TIMES)} for query in queries()]
    file = tmp_path / "rules.yml"
    file.write_text(json.dumps({"groups": [{"name": str(n), "rules": [rule]} for n, rule in enumerate(rules)]}))

    subprocess.run([require_tool("promtool"), "check", "rules", file], check=True, capture_output=True)


def test_every_selector_has_the_selected_target() -> None:
    without = {
        query.expr[found.start() :].partition(",")[0]
        for query in queries()
        for found in METRIC.finditer(query.expr)
        if not re.match(r'\{[^}]*\bjob=~"\$job", instance=~"\$instance"', query.expr[found.end() :])
    }

    # These series are those of Nomad's telemetry, so their target is not an exporter.
    assert without == {'process_resident_memory_bytes{agent!=""', 'up{agent!=""'}


def test_counters_are_read_as_increases() -> None:
    for query in queries():
        assert set(re.findall(r"\bi?rate\(.*?\[(.*?)\]", query.expr)) <= {"$__rate_interval"}, query
        # Nomad's own nomad_client_host_memory_total is a gauge.
        assert len(re.findall(r"(?<!memory)_total\{", query.expr)) == len(
            re.findall(r"(?:rate|increase)\(\w+_total\{", query.expr)
        )


@each_board
def test_board_is_not_editable(board: Json) -> None:
    assert board["editable"] is False


# Results of queries, by promtool.


def expect(title: str, series: Mapping[str, int], results: Mapping[str, float], folder: Path) -> None:
    """Assert that a query has these results, by their labels, if these series have these values."""
    [query] = [query for query in readings() if query.title == title]
    assert_results(series, {query.expr: results}, folder)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("states", "result"),
    [(("unknown", "quorum_lost"), "Quorum lost"), (("ok", "quorum_lost"), "OK"), (("unknown", "unknown"), "Unknown")],
)
def test_state_is_that_of_the_exporter_that_knows_most(states: tuple[str, str], result: str, tmp_path: Path) -> None:
    labels = 'nomad_cluster="a", nomad_region="global"'
    series = {f'nomad_cluster_state{{{labels}, instance="{n}", state="{state}"}}': 1 for n, state in enumerate(states)}
    number = [state.text for state in BY_URGENCY.values()].index(result)

    expect("Nomad / Fleet / Clusters, the worst first / Control plane", series, {f"{{{labels}}}": number}, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("conditions", "shown"),
    [
        *(((name,), None) for name in ("ready", "replaced", "drained")),
        *(((name,), name) for name in ("lost", "disconnected", "ineligible", "draining", "initializing", "unknown")),
        (("lost", "replaced"), None),
    ],
)
def test_nodes_without_placements_are_listed(conditions, shown, tmp_path):
    node = 'agent="c1", nomad_cluster="a"'
    series = {
        f'nomad_node_condition{{{node}, instance="{number}", condition="{name}"}}': 1
        for number, name in enumerate(conditions)
    }
    results = {f"{{{node}}}": list(NODE_CONDITIONS).index(shown)} if shown else {}

    expect("Nomad / Cluster / Nodes out of service / Condition", series, results, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize(("condition", "number"), [("lost", 1), ("disconnected", 1), ("replaced", 0), ("drained", 0)])
def test_fleet_counts_only_the_nodes_that_are_missed(condition, number, tmp_path):
    region = 'nomad_cluster="a", nomad_region="global"'
    series = {
        f'nomad_node_condition{{{region}, agent="c1", condition="{condition}"}}': 1,
        f'nomad_cluster_nodes{{{region}, status="down", eligible="true"}}': 1,
    }

    expect("Nomad / Fleet / Clusters, the worst first / Lost", series, {f"{{{region}}}": number}, tmp_path)


def test_queries_use_only_what_nomad_exports():
    used = {name for query in queries() for name in telemetry.METRIC.findall(query.expr)}

    assert used - telemetry.NOT_RECORDED <= telemetry.recorded_labels().keys()


@pytest.mark.ci
@pytest.mark.parametrize(
    ("title", "shown"),
    [
        ("Jobs / Jobs without a place", {"{}": 1}),
        ("Jobs / Allocations by status / A", {"{}": 3}),
        ("Node / Nodes, the worst first / Running", {'{nomad_cluster="prod", agent="c1"}': 2}),
    ],
)
def test_old_series_of_real_agents_do_not_count(title, shown, tmp_path):
    agents = {"s1": "workloads-no-leader/candidate", "s2": "workloads/leader", "c1": "workloads/client"}
    series = {key: value for agent, name in agents.items() for key, value in telemetry.scraped(name, agent).items()}
    old = {key: 9 for key in series if re.search('summary.*"s1"|allocations_running.*initializing', key)}

    expect(f"Nomad / {title}", series | old, shown, tmp_path)


@pytest.mark.ci
def test_cluster_without_a_summary_does_not_look_healthy(tmp_path):
    series = {'nomad_cluster_state{nomad_cluster="prod"}': 1, **telemetry.scraped("workloads/follower", "s2")}

    expect("Nomad / Jobs / Failed recently", series, {"{}": GAP}, tmp_path)
    expect("Nomad / Jobs / Without telemetry", series, {"{}": 1}, tmp_path)
