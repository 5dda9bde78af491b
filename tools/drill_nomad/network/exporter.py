"""The exporter on a machine of its own, and its answers about the servers."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from tests.support.exporter import send
from tools.drill_nomad.cluster import Cluster
from tools.drill_nomad.network.faults import EXPORTER
from tools.drill_nomad.network.namespaces import SUBNET
from tools.drill_nomad.network.record import Problem

EXPORTER_HOST = str(SUBNET[200])


class Exporter:
    """An exporter with the default intervals that discovers the cluster from ``seed``, and ends with the cluster."""

    def __init__(
        self, command: Sequence[str], cluster: Cluster, seed: str, name: str = EXPORTER, host: str = EXPORTER_HOST
    ) -> None:
        self._address = f"{host}:{cluster.ports.exporter}"
        subnet = ip_network((host, SUBNET.prefixlen), strict=False)
        tokens = [flag for flag in cluster.exporter_flags if not flag.startswith("--nomad.address=")]
        discovery = [f"--nomad.address={cluster.url_of(seed)}", "--nomad.discover", f"--nomad.discover-allow={subnet}"]
        cluster.serve(name, [*command, *tokens, *discovery, "--log.level=debug"], self._address, "/metrics")

    def status(self) -> str:
        """Return the word after ``Status:`` on the status page."""
        return send("GET", f"http://{self._address}/").text.split(": ")[1]

    def metrics(self) -> str:
        """Return the response of ``/metrics``."""
        return send("GET", f"http://{self._address}/metrics").text

    def problems(self) -> list[Problem]:
        """Return all present problems, also those that are effects."""
        return list(_with_effects(send("GET", f"http://{self._address}/health/problems").json()["problems"]))

    def ask_to_stop(self, server: str) -> tuple[bool, str]:
        """Return whether the server may be stopped, and the message of that verdict."""
        response = send("GET", f"http://{self._address}/health/quorum?agent={server}")
        return response.ok, response.json()["message"]


def _with_effects(entries: Sequence[Mapping[str, Any]]) -> Iterator[Problem]:
    for entry in entries:
        text = f"[{entry['cause']}] {entry['title']}. {entry['message']} | {entry['remedy']}"
        yield Problem(entry["kind"], entry["severity"], bool(entry["confirmed"]), entry["returns"] > 0, text)
        yield from _with_effects(entry["effects"])
