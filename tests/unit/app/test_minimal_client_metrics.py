"""With ``--web.minimal-client-metrics``, clients and nodes have only the essential families, and servers have all."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

import pytest

from nomad_exporter.nomad.failures import Failure, FailureReason
from tests.support.recordings import read_nodes, situation
from tests.support.simulated_exporter import SimulatedExporter
from tools.catalogue import FAMILIES

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.

ESSENTIAL = {family.name for family in FAMILIES if family.is_essential}


@pytest.fixture
def exporter() -> Iterator[SimulatedExporter]:
    """Yield an exporter without the setting. Its agents have no configured role."""
    leader = situation("2.0.5/healthy/s2-leader")
    with_nodes = replace(leader, answers={**leader.answers, "/v1/nodes": read_nodes("workloads/leader/nodes.json")})
    exporter = SimulatedExporter({"server": with_nodes, "client": situation("2.0.5/healthy/c1-client")})
    yield exporter
    exporter.close()


def families(exporter: SimulatedExporter, name: str) -> set[str]:
    """Return the names of the families about an agent."""
    return set(re.findall(r"^(\w+)\{", exporter.get(f"/metrics?agent={name}").body.decode(), re.MULTILINE))


def node_families(exporter: SimulatedExporter) -> set[str]:
    return set(re.findall(r"^(nomad_node_\w+)\{", exporter.get("/metrics").body.decode(), re.MULTILINE))


def test_reload_applies_the_setting_at_once_and_takes_it_back(exporter: SimulatedExporter) -> None:
    exporter.run(60)
    server = families(exporter, "server")
    client = families(exporter, "client")
    nodes = node_families(exporter)

    exporter.reload(minimal_client_metrics=True)

    assert families(exporter, "server") == server
    assert families(exporter, "client") == client & ESSENTIAL != client
    assert node_families(exporter) == nodes & ESSENTIAL != nodes

    exporter.reload(minimal_client_metrics=False)

    assert families(exporter, "client") == client
    assert node_families(exporter) == nodes


def test_client_has_only_essential_families_from_its_first_answer_and_during_a_fault(
    exporter: SimulatedExporter,
) -> None:
    exporter.reload(minimal_client_metrics=True)
    exporter.run(20)
    assert families(exporter, "client") <= ESSENTIAL

    exporter.situations["client"] = Failure(FailureReason.REFUSED, "connection refused")
    exporter.run(120)
    assert {"nomad_exporter_poll_failing"} < families(exporter, "client") <= ESSENTIAL


def test_agent_with_both_roles_keeps_all_families(exporter: SimulatedExporter) -> None:
    exporter.situations["client"] = situation("2.0.5/single/bacon-mac")
    exporter.reload(minimal_client_metrics=True)
    exporter.run(20)

    assert "nomad_agent_client_known_servers" in families(exporter, "client")
