"""The advice about servers that are not monitored, although the user has asked for discovery."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from nomad_exporter.agents.judge.quorum.remedies import AWAIT_DISCOVERY, LIST_EVERY_SERVER, with_monitoring_advice
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import group_refused_agents
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS
from nomad_exporter.nomad.models import Role

MOVE_THE_SEED = f"To monitor the whole cluster, add the seed to --config.file, under discover. {MOVE_THE_SETTINGS}"
"""The advice if the exporter ignores ``--nomad.discover``, because its file lists agents."""


def advise_unmonitored(
    verdict: Verdict, cluster: str, discoveries: Iterable[Discovery], ignored_discovery: str
) -> Verdict:
    """Return a quorum verdict about a ``cluster`` or one of its servers, whose remedy asks for no flag that is set."""
    if verdict.own_remedy != LIST_EVERY_SERVER:
        return verdict
    if ignored_discovery:
        return with_monitoring_advice(verdict, MOVE_THE_SEED)
    for discovery in discoveries:
        if discovery.cluster == cluster:
            return with_monitoring_advice(verdict, " ".join(_advise_refused_servers(discovery)) or AWAIT_DISCOVERY)
    return verdict


def _advise_refused_servers(discovery: Discovery) -> Iterator[str]:
    for (_, remedy), agents in group_refused_agents(discovery).items():
        names = [agent.name for agent in agents if agent.role is Role.SERVER]
        if names:
            yield f"Discovery refuses to contact {format_list(names)}. {remedy}"
