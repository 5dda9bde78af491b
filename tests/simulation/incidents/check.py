"""The polls and reports of the command ``check``, in simulated time."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from functools import cache, partial
from unittest.mock import patch

from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check import polls, reports
from nomad_exporter.cli.check.budget import Work
from nomad_exporter.cli.check.collect import Collector
from nomad_exporter.cli.check.result import format_json
from nomad_exporter.config.model import Config
from nomad_sim.api.routes import NomadApi
from tests.simulation.datacenter import Datacenter
from tests.simulation.history import History
from tests.simulation.loop import Loop
from tests.simulation.transport import SimulatedTransport
from tests.support.clusters import copied
from tests.support.incident_checks import Findings

TIMEOUT = 3.0

JOIN_SECONDS = 0.01
"""The time between two looks at whether the polls of a round have ended."""


def run_check(api: NomadApi, config: Config, question: str) -> Findings:
    """Return what a check of all agents finds. It runs on a copy of the cluster, so no time passes in ``api``."""
    datacenter = Datacenter(History(), copied(api.cluster))
    datacenter.api.acl = replace(api.acl, token_cache=dict(api.acl.token_cache))
    loop = Loop(datacenter.world.now, datacenter.advance)
    connect = cache(partial(SimulatedTransport, loop=loop, datacenter=datacenter))
    # The command lets a single failed poll decide, and sets no limit to the age of an answer.
    thresholds = replace(config.thresholds, failure_threshold=1, health_interval=3600.0, max_age=3600.0)
    agents = [agent for agent in config.agents if question != "quorum" or not agent.is_client]

    collector = Collector(connect, loop.clock)
    deadline = loop.clock() + TIMEOUT
    with patch.object(polls, "run_until", partial(_run_as_tasks, loop)):
        collector.poll(agents, reports.required_sources(question, thresholds), TIMEOUT)
        collector.poll_servers_behind(deadline, lambda seconds: loop.run_until(loop.now + seconds))
    loop.close()

    result = reports.check(question, collector.snapshots(), (), loop.clock(), thresholds)
    findings = json.loads(format_json(question, result))["agents"]
    return {finding["agent"]: finding for finding in findings}


def _run_as_tasks(loop: Loop, deadline: Instant, clock: Clock, works: Iterable[Work], max_threads: int) -> None:
    """Stand in for the threads of a check: return when all ``works`` have ended, or at the ``deadline``."""
    unfinished = list(works)

    def run(work: Work) -> None:
        work()
        unfinished.remove(work)

    for work in unfinished:
        loop.spawn(partial(run, work))
    while unfinished and deadline.since(clock()) > 0:
        loop.run_until(loop.now + JOIN_SECONDS)
