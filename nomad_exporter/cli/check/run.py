"""The steps of a check: find the agents, poll them and judge them, once or until the answer is yes."""

from __future__ import annotations

import time
from dataclasses import replace
from functools import cache

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base import clock
from nomad_exporter.cli.check import collect, reports
from nomad_exporter.cli.check.budget import polling_seconds
from nomad_exporter.cli.check.nodes import note_lines
from nomad_exporter.cli.check.result import CommandResult
from nomad_exporter.cli.check.search import Search
from nomad_exporter.cli.check.selection import Selection, agents_to_poll, require_agents
from nomad_exporter.cli.check.wait import ask
from nomad_exporter.cli.errors import print_line, print_warnings


def run_check(
    question: str, selection: Selection, thresholds: Thresholds, timeout: float, wait_seconds: float | None
) -> CommandResult:
    """Return the answer to a question, and print the warnings that come up on the way.

    One attempt takes at most ``timeout`` seconds. With ``wait_seconds``, repeat the attempt until the answer is yes.
    """
    # The start-up counts against the timeout. It consists mostly of imports, so the CPU time approximates its length.
    attempt_seconds = polling_seconds(timeout, time.process_time())
    sources = reports.required_sources(question, thresholds)
    search = Search(selection.listed, selection.seeds, question, selection.names, selection.ephemeral)
    discovered = {seed.agent.cluster for seed in selection.seeds}
    warn_once = cache(print_line)

    def attempt(seconds: float) -> CommandResult:
        seconds_left = search.run(seconds, warn_once)
        names = search.names
        gap = search.find_gap()
        # Without discovery, an unknown name is a mistake, unless it can belong to an agent that is still starting.
        may_learn_name = wait_seconds is not None and search.has_nameless_agents
        if gap and (selection.seeds or may_learn_name):
            return CommandResult([gap], notes=list(note_lines(search.nodes, names)))
        require_agents(names, search.agents)
        agents = agents_to_poll(question, names, search.agents)
        fleet = collect.poll_agents(agents, search.agents, sources, seconds_left, warn_once)
        result = reports.check(
            question,
            fleet,
            names,
            clock.now(),
            thresholds,
            search.agents,
            nodes=search.nodes,
            discovered=discovered,
            find_expected=search.find_expected,
        )
        return replace(result, notes=list(note_lines(search.nodes, names, fleet)))

    result = ask(attempt, attempt_seconds, wait_seconds)
    print_warnings(search.warnings)
    return result
