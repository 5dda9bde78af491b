"""Probes that name a resting client. In a large fleet, its last poll may be minutes old."""

from __future__ import annotations

import asyncio

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import Request
from nomad_exporter.nodes.pace import Pacer
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.selection import named_snapshots

WAIT_SECONDS = 0.8
"""How long a probe waits for the polls that it has caused. The kubelet gives a probe one second by default."""

_CHECK_SECONDS = 0.01

OUTDATED = "The exporter polls this client rarely unless probes ask about it, and the new poll has not ended yet."


async def end_rests(pacer: Pacer, app_state: AppState, request: Request, now: Instant) -> None:
    """End the rest of each client that a probe names. Wait briefly for new polls if the last ones are too old."""
    for snapshot in named_snapshots(app_state, request):
        pacer.record_probe(snapshot, now)
    loop = asyncio.get_running_loop()
    deadline = loop.time() + WAIT_SECONDS
    while any(map(pacer.is_outdated, named_snapshots(app_state, request))) and loop.time() < deadline:
        await asyncio.sleep(_CHECK_SECONDS)


def without_outdated(judged_agents: list[JudgedAgent], pacer: Pacer) -> list[JudgedAgent]:
    """Return the judged agents, but with the reason ``starting`` for each client whose new polls have not ended."""
    return [_as_starting(each) if pacer.is_outdated(each.snapshot) else each for each in judged_agents]


def _as_starting(judged: JudgedAgent) -> JudgedAgent:
    verdicts = {question: Verdict(question, VerdictReason.STARTING, OUTDATED) for question in judged.verdicts}
    return judged._replace(verdicts=verdicts)
