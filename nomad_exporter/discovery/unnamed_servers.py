"""Unnamed servers: the servers that a region lacks, if discovery cannot tell which they are.

No poll fails for such a server. So this gap is its only sign, both in the list of problems and in ``ready``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.inventory import Servers
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy, nomad_command

MAX_CANDIDATES = 10
"""The most candidates that a message names."""

_ADVICE = (
    "Start each server that should run, or add a new one, before you restart any other server. If the cluster has "
    "shrunk on purpose, follow the runbook NomadVotersMissing."
)


def find_unnamed_servers(discoveries: Iterable[Discovery]) -> Iterator[tuple[RegionKey, Verdict]]:
    """Yield each region that lacks servers which are not monitored, with the verdict ``ready`` about these servers."""
    for discovery in discoveries:
        for name, region in discovery.regions.items():
            if region.inventory.servers.unnamed_count:
                key = RegionKey(discovery.cluster, name)
                message = _describe(key, region.inventory.servers)
                remedy = Remedy(_ADVICE, nomad_command("server members", region=name))
                yield key, Verdict(Question.READY, VerdictReason.NOT_DISCOVERED, message, remedy)


def _describe(region: RegionKey, servers: Servers) -> str:
    count = servers.unnamed_count
    alive = format_count(len(servers.alive_members), "alive server")
    shortage = f"The cluster {region.place} has {alive}, but its bootstrap_expect is {servers.expected}."
    if not servers.candidates:
        return f"{shortage} Gossip does not list {count} of the missing servers."
    names = format_list(sorted(servers.candidates), limit=MAX_CANDIDATES)
    return f"{shortage} It lacks {count} of {names}. Gossip does not tell a dead server from a replaced one."
