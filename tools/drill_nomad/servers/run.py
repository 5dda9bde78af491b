"""Play changes of servers one after another, each with a new cluster and exporter."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from tools.drill_nomad.agents import Layout
from tools.drill_nomad.alerts.timeline import timeline_with_logs
from tools.drill_nomad.cluster import running_cluster
from tools.drill_nomad.servers.changes import CHANGES
from tools.drill_nomad.servers.play import MissError, Play

SERVERS = "servers"


def play_changes(nomad: Path, exporter: Sequence[str], names: Sequence[str], evidence: Path | None) -> bool:
    """Play the changes with these names, print each result, and return whether every expectation was met."""
    print(f"Playing {len(names)} changes of servers on {nomad}.\n", flush=True)
    results = [_play(name, nomad, exporter, evidence) for name in names]
    return all(results)


def _play(name: str, nomad: Path, exporter: Sequence[str], evidence: Path | None) -> bool:
    change = CHANGES[name]
    layout = Layout(clients=(), servers=[f"server-{number}" for number in range(1, change.size + 1)])
    with running_cluster(nomad, layout) as cluster, timeline_with_logs(name, cluster, evidence) as timeline:
        misses: Sequence[str] = ()
        try:
            change.perform(Play(cluster, exporter, timeline))
        except MissError as error:
            misses = error.args
        result = "MISS" if misses else "ok"
        heading = f"{result:<7} {name} (load up to {max(timeline.loads, default=0):.0f})"
        print(heading, *misses, sep="\n          ", flush=True)
        return not misses
