"""Play many histories side by side on one cluster, and begin a new history whenever one has ended."""

from __future__ import annotations

import contextlib
import json
import re
import shutil
import threading
import time
from collections import defaultdict, deque
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from tools.drill_nomad.agents import Layout
from tools.drill_nomad.cluster import Cluster, DrillError, running_cluster, version_of
from tools.drill_nomad.drill import threads
from tools.drill_nomad.histories.actions import ACTIONS
from tools.drill_nomad.histories.assertions import DEMANDS, Garbage, Look
from tools.drill_nomad.histories.exporters import Exporter
from tools.drill_nomad.histories.generate import History, generate
from tools.drill_nomad.histories.play import Play
from tools.drill_nomad.histories.routine import Routine, move
from tools.drill_nomad.histories.shapes import DRAINED_CLIENT, MOVED_CLIENT, STEADY_CLIENTS, TAGGED_CLIENT
from tools.drill_nomad.histories.tasks import Desk, open_desk
from tools.drill_nomad.specs import Spec
from tools.drill_nomad.steps import Stage
from tools.drill_nomad.tally import has_applied_all, summarize

HISTORIES = "histories"

LAYOUT = Layout(
    (*STEADY_CLIENTS, DRAINED_CLIENT, MOVED_CLIENT, TAGGED_CLIENT), heartbeat_grace="5m", ports_per_client=108
)

LOOK_SECONDS = 4.0
"""The pause between two looks. At most one history begins in each pause, which spreads the load."""

FRESH_SECONDS = 90.0
"""The age at which the fresh exporter is replaced."""

SPARE_MEMORY_KIB = 2 * 1024**2
"""While the machine has less memory available, no further history begins."""

_CHORES = (Routine.drain, Routine.move, Routine.collect_garbage)


class Search(NamedTuple):
    """Which histories to play, and with which programs."""

    nomad: Path
    exporter: Sequence[str]
    numbers: Sequence[int]
    at_once: int
    evidence: Path | None
    is_replay: bool
    """Whether to print every story, and to accept that an assertion never applies."""


def play_histories(search: Search) -> bool:
    """Play the histories, print each violation and a summary, and return whether the assertions have held."""
    version = version_of(search.nomad)
    histories = [generate(number, version) for number in search.numbers]
    print(f"Playing {len(histories)} histories from number {search.numbers[0]} on {search.nomad}.\n", flush=True)
    if search.evidence:
        search.evidence.mkdir(exist_ok=True)
    with open_desk() as desk, running_cluster(search.nomad, LAYOUT) as cluster:
        for client in (MOVED_CLIENT, TAGGED_CLIENT):
            move(cluster, version, client, {})
        run = _Run(search, cluster, desk)
        try:
            with threads(search.at_once + len(_CHORES)) as (pool, stop):
                run.play(deque(histories), pool, stop)
        finally:
            print(_summary(run.ended), flush=True)
            if search.evidence:
                for log in cluster.folder.glob("*.log"):
                    shutil.copy(log, search.evidence)
    if not has_applied_all(DEMANDS, [play.tally for play in run.ended]) and not search.is_replay:
        print("MISS    Each assertion must apply at least once. Play more histories.")
        return False
    return not any(play.tally.violated for play in run.ended)


def _summary(plays: Sequence[Play]) -> str:
    lines = [f"{len(plays)} histories were played to their end."]
    lines.extend(summarize(DEMANDS, [play.tally for play in plays]))
    never_done = set(ACTIONS).difference(*(play.done for play in plays))
    if never_done:
        lines.append(f"Actions that were never drawn, or always refused: {', '.join(sorted(never_done))}")
    failed = " ".join(str(play.history.number) for play in plays if play.tally.violated)
    if failed:
        lines.append(f'To play the failed histories again: make drill-nomad ARGS="--replay {failed}"')
    return "\n".join(lines)


class _Run:
    def __init__(self, search: Search, cluster: Cluster, desk: Desk) -> None:
        self.ended: list[Play] = []
        self._playing: dict[Play, Future[None]] = {}
        self._search = search
        self._cluster = cluster
        self._desk = desk
        self._running = Exporter("running-exporter", "127.0.0.1", search.exporter, cluster)
        self._fresh = Exporter("fresh-exporter", "127.0.0.2", search.exporter, cluster)

    def play(self, waiting: deque[History], pool: ThreadPoolExecutor, stop: threading.Event) -> None:
        def stage(name: str, clients: Sequence[str]) -> Stage:
            return Stage(name, clients, self._cluster, lambda _: "", stop)  # No step waits for the exporter.

        routine = Routine(stage("routine", []), version_of(self._search.nomad), lambda: list(self._playing))
        chores = [pool.submit(chore, routine) for chore in _CHORES]
        while waiting or self._playing:
            if waiting and self._has_room():
                history = waiting.popleft()
                play = Play(history, stage(history.job, history.shape.clients))
                self._desk.worlds[history.job] = play.world
                self._playing[play] = pool.submit(play.perform, self._desk.port)
            time.sleep(LOOK_SECONDS)
            self._cluster.check_programs()
            for future in (*chores, *self._playing.values()):
                if future.done():
                    future.result()
            self._look(set(routine.absent))

    def _has_room(self) -> bool:
        [available] = re.findall(r"MemAvailable: +(\d+)", Path("/proc/meminfo").read_text())
        if int(available) < SPARE_MEMORY_KIB:
            return not self._playing
        return len(self._playing) < self._search.at_once

    def _look(self, absent_clients: set[str]) -> None:
        plays = {play.history.job: play for play in self._playing}
        fresh = {}
        if time.monotonic() - self._fresh.started > FRESH_SECONDS:
            self._fresh.restart()
        else:
            fresh = self._fresh.ask(plays)
        now = time.monotonic()
        running = self._running.ask(plays)
        # The truth is read last, so that it has every change which an exporter can have seen.
        spec_indexes = {job["ID"]: job["JobModifyIndex"] for job in self._cluster.get("/v1/jobs")}
        allocations = self._list_by_job("/v1/allocations?task_states=false")
        failed_deployments = self._list_by_job('/v1/deployments?filter=Status=="failed"')
        for job, play in plays.items():
            play.read_order(spec_indexes.get(job), allocations[job], absent_clients)
            play.track(Garbage.ALLOCATION, allocations[job])
            play.track(Garbage.DEPLOYMENT, failed_deployments[job])
            for assertion in play.judge(Look(now, running[job], fresh.get(job))):
                print(play.story(), flush=True)
                self._save(f"{job}-{assertion.__name__}.json", json.dumps(play.evidence(), indent=1))
            if play.is_over(now):
                self._end(play)

    def _list_by_job(self, path: str) -> defaultdict[str, list[Spec]]:
        """Return the records of one of Nomad's lists by their job. The records of a run belong to its periodic job."""
        records = defaultdict(list)
        for record in self._cluster.get(path):
            job, _, _ = record["JobID"].partition("/")
            records[job].append(record)
        return records

    def _end(self, play: Play) -> None:
        self._save(f"{play.history.job}.txt", play.story())
        if self._search.is_replay:
            print(play.story(), flush=True)
        runs = self._cluster.get(f"/v1/jobs?prefix={play.history.job}/")
        for job in (play.history.job, *(run["ID"] for run in runs)):
            with contextlib.suppress(DrillError):  # Nomad may have collected the job as garbage.
                self._cluster.delete(f"/v1/job/{job}?purge=true&no_shutdown_delay=true")
        del self._desk.worlds[play.history.job]
        del self._playing[play]
        self.ended.append(play)

    def _save(self, name: str, text: str) -> None:
        if self._search.evidence:
            (self._search.evidence / name).write_text(text)
