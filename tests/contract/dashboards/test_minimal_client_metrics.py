"""What ``--web.minimal-client-metrics`` leaves out is read by no rule, and only by panels that say so."""

from __future__ import annotations

import re

from nomad_exporter.output.metrics.formats import Format
from tests.support.dashboards import FILES as DASHBOARDS
from tests.support.dashboards import load, panels
from tests.support.pages import AT, MAX_AGE, page_of, replay
from tests.support.recordings import situations
from tools.catalogue import FAMILIES, all_labels
from tools.dashboards.minimal import FLAG, NOTE
from tools.rules import load_rules

ONLY_OF_SERVERS = re.compile(r"nomad_agent_(leader|member|raft|serf|autopilot)")
"""Matches the beginning of the names of families that no client has."""

LEFT_OUT = {
    family.name
    for family in FAMILIES
    if "agent" in all_labels(family) and "agent" not in family.labels
    if not family.is_essential and not ONLY_OF_SERVERS.match(family.name)
}


def names(text: str) -> set[str]:
    return set(re.findall(r"\bnomad_\w+", text))


def test_no_recorded_client_has_a_family_of_servers() -> None:
    clients = {each.name: each for each in situations() if each.name.endswith("-client")}

    page = page_of(replay(clients), AT, MAX_AGE, Format.TEXT).decode()

    assert "nomad_agent_client_known_servers" in names(page) & LEFT_OUT
    assert ONLY_OF_SERVERS.findall(page) == []


def test_no_rule_reads_what_is_left_out() -> None:
    # The text of a rule includes the queries in its annotations.
    assert names(str(load_rules())) & LEFT_OUT == set()


def test_what_is_kept_about_nodes_is_read_by_a_rule_or_a_panel() -> None:
    kept = {family.name for family in FAMILIES if family.is_essential and family.name.startswith("nomad_node_")}
    kept.remove("nomad_node_name_info")  # It costs nothing for a node that is monitored under its own name.

    assert kept - names(str([load_rules(), *map(load, DASHBOARDS)])) == set()


def test_panels_that_read_what_is_left_out_say_so_and_no_others_do() -> None:
    for board in map(load, DASHBOARDS):
        if board["title"] == "Nomad / Server":  # Its queries select only servers.
            continue
        for panel in panels(board):
            reads_left_out = any(names(target["expr"]) & LEFT_OUT for target in panel["targets"])
            has_note = any(target.get("legendFormat") == NOTE for target in panel["targets"])
            assert (FLAG in panel["description"]) == reads_left_out, panel["title"]
            assert panel["type"] != "timeseries" or has_note == reads_left_out, panel["title"]


def test_no_variable_reads_what_is_left_out() -> None:
    variables = [load(file)["templating"] for file in DASHBOARDS]

    assert names(str(variables)) & LEFT_OUT == set()
