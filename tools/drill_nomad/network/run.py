"""Play rounds one after another, each with a new network, cluster and exporter, so that a round repeats alone."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tools.drill_nomad.agents import Layout
from tools.drill_nomad.alerts.timeline import Timeline, timeline_with_logs
from tools.drill_nomad.cluster import DrillError, running_cluster
from tools.drill_nomad.drill import threads
from tools.drill_nomad.network.assertions import DEMANDS
from tools.drill_nomad.network.exporter import EXPORTER_HOST
from tools.drill_nomad.network.faults import EXPORTER
from tools.drill_nomad.network.generate import ROUNDS_PER_OUTAGE, Round, generate
from tools.drill_nomad.network.namespaces import SUBNET, closed_network
from tools.drill_nomad.network.play import Play
from tools.drill_nomad.network.record import Record
from tools.drill_nomad.network.truth import Truth
from tools.drill_nomad.tally import Tally, has_applied_all, summarize

NETWORK = "network"


class _Result(NamedTuple):
    plan: Round
    tally: Tally[Record]
    has_stop: bool
    error: str
    """Why the round has ended early."""


def play_rounds(nomad: Path, exporter: Sequence[str], numbers: Sequence[int], evidence: Path | None) -> bool:
    """Play the rounds, print each result and a summary, and return whether the assertions have held."""
    print(f"Playing {len(numbers)} rounds of network faults from number {numbers[0]} on {nomad}.\n", flush=True)
    results = []
    try:
        for plan in map(generate, numbers):
            results.append(_play(plan, nomad, exporter, evidence))
    finally:
        print(_summary(results), flush=True)
    tallies = [result.tally for result in results]
    if any(tally.violated for tally in tallies):
        return False
    unplayed = [str(result.plan.number) for result in results if result.error]
    if unplayed:
        raise DrillError(f"these rounds were not played to their end: {', '.join(unplayed)}")
    if len(numbers) >= ROUNDS_PER_OUTAGE and not has_applied_all(DEMANDS, tallies):
        print("MISS    Each assertion must apply at least once. Play more rounds.")
        return False
    return True


def _play(plan: Round, nomad: Path, exporter: Sequence[str], evidence: Path | None) -> _Result:
    servers = [f"server-{number}" for number in range(1, plan.size + 1)]
    layout = Layout(clients=(), servers=servers, first_host=str(SUBNET[1]))
    hosts = {server: layout.host(server) for server in servers} | {EXPORTER: EXPORTER_HOST}
    with (
        closed_network(hosts) as network,
        running_cluster(nomad, layout._replace(launchers=network.launchers)) as cluster,
        timeline_with_logs(f"{NETWORK}-{plan.number}", cluster, evidence) as timeline,
        threads(plan.size) as (pool, stop),
    ):
        truth = Truth(cluster)
        writers = [pool.submit(truth.write_until, stop, server) for server in servers]
        cluster.wait_for("all servers must vote and take writes", lambda: not truth.defects())
        play = Play(plan, cluster, network, truth, exporter, timeline)
        error = ""
        try:
            play.perform()
        except (DrillError, OSError) as cause:
            error = str(cause)  # What the exporter has said so far is still judged.
        stop.set()
        for writer in writers:
            writer.result()
        return _judge(plan, play.record, timeline, error)


def _judge(plan: Round, record: Record, timeline: Timeline, error: str) -> _Result:
    """Judge each look of a round that has ended, and print the result."""
    tally = Tally(DEMANDS)
    lines = [f"ended early: {error}"] if error else []
    for count, look in enumerate(record.looks, start=1):
        for assertion in tally.judge(record._replace(looks=record.looks[:count])):
            seconds = look.at - record.looks[0].at
            lines.append(f"VIOLATES {assertion.__name__} {seconds:.0f}s after the first fault, status {look.status}")
            lines.extend(f"  {problem}" for problem in look.problems)
    lines.extend(sorted(f"excused: {excuse.reason}" for excuse in tally.excuses))
    for line in lines:
        timeline.note(line)
    result = "ERROR" if error else "ok"
    if tally.violated:
        result = "MISS"
    stop = "a stop was allowed" if record.stop else "no stop was allowed"
    heading = f"{result:<7} {plan} ({stop}, load up to {max(timeline.loads, default=0):.0f})"
    print(heading, *lines, sep="\n          ", flush=True)
    return _Result(plan, tally, has_stop=record.stop is not None, error=error)


def _summary(results: Sequence[_Result]) -> str:
    faults = sum(len(result.plan.steps) for result in results)
    stops = sum(result.has_stop for result in results)
    lines = [f"\n{len(results)} rounds with {faults} faults and {stops} allowed stops were played."]
    lines.extend(summarize(DEMANDS, [result.tally for result in results]))
    for result in results:
        if result.tally.violated:
            arguments = f"--scenarios {NETWORK} --seed {result.plan.number} --rounds 1 --save build/drill"
            lines.append(f'To play a failed round again: make drill-nomad ARGS="{arguments}"')
    return "\n".join(lines)
