"""Play incidents side by side on one cluster, phase by phase, while exporters watch."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import NamedTuple

from tools.drill_nomad.cluster import Cluster
from tools.drill_nomad.incident import Incident, Phase
from tools.drill_nomad.outputs import Watch, watching
from tools.drill_nomad.play import AGREEMENT_SECONDS, Play
from tools.drill_nomad.specs import service
from tools.drill_nomad.steps import Stage

BYSTANDERS = 400
"""The number of idle services. Among few jobs, the exporter's routine refresh would soon hide a stale answer."""

STAGGER_SECONDS = 0.4
"""The pause between the starts of two incidents, which spreads the load."""

SECOND_EXPORTER_AFTER = 150.0
"""The seconds after which a second exporter starts. By then, most faults have begun."""

SECOND_CHECK_AFTER = 240.0
"""The seconds after which ``check jobs`` is asked about the loops again, whose first events Nomad has then dropped."""


class Outcome(NamedTuple):
    """The judged incidents, and the exporters that have watched them, by name."""

    plays: Sequence[Play]
    watches: dict[str, Watch]


def run_drill(
    cluster: Cluster, flags: Sequence[str], incidents: Sequence[Incident], on_end: Callable[[Play], None]
) -> Outcome:
    """Play the incidents. Call ``on_end`` with each when it has been judged, while Nomad still has its evidence."""
    for number in range(BYSTANDERS):
        cluster.put("/v1/jobs", {"Job": service(Count=0) | {"ID": f"bystander-{number}"}})
    names = [incident.name for incident in incidents]
    with watching(flags, names) as first, threads(len(incidents)) as (pool, stop):
        plays = [
            Play(each, Stage(each.name, each.clients, cluster, first.state_of, stop), first, flags)
            for each in incidents
        ]
        began = time.monotonic()
        running = {}
        # The incidents that take longest start first.
        for play in sorted(plays, key=lambda play: -play.incident.expected.within - play.incident.expected.holds):
            running[play] = pool.submit(_begin, play)
            time.sleep(STAGGER_SECONDS)
        wait(running.values(), timeout=began + SECOND_EXPORTER_AFTER - time.monotonic())

        with watching(flags, names) as second:
            time.sleep(2 * AGREEMENT_SECONDS)
            wait(running.values(), timeout=began + SECOND_CHECK_AFTER - time.monotonic())
            _check_loops_again(running)
            for future in running.values():
                future.result()
            for phase in Phase:
                _finish(phase, plays, second, on_end)
    return Outcome(plays, {"first": first, "second": second})


def _begin(play: Play) -> None:
    play.prepare()
    if play.incident.phase is Phase.SIDE_BY_SIDE:
        play.perform()


def _check_loops_again(running: dict[Play, Future[None]]) -> None:
    for play, future in running.items():
        if future.done() and play.report().state == "crash_looping" and play.last_step:
            play.compare_check()


def _finish(phase: Phase, plays: Sequence[Play], second: Watch, on_end: Callable[[Play], None]) -> None:
    for play in plays:
        if play.incident.phase is not phase:
            continue
        if phase is not Phase.SIDE_BY_SIDE:
            play.perform()
        play.judge(second)
        on_end(play)


@contextlib.contextmanager
def threads(count: int) -> Iterator[tuple[ThreadPoolExecutor, threading.Event]]:
    """Provide threads, and an event that tells them to stop at the end of the block."""
    stop = threading.Event()
    with ThreadPoolExecutor(count) as pool:
        try:
            yield pool, stop
        finally:
            stop.set()
