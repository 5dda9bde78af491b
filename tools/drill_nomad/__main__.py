"""Let incidents happen to jobs on a real Nomad cluster, and check the state and the cause that the exporter reports.

The drill needs Linux, and a nomad program on the PATH or in the variable NOMAD. It takes about seven minutes.
The exit code is 1 if the exporter has missed an expectation, and 2 if the drill could not run.
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
from collections.abc import Sequence
from pathlib import Path

from tools.drill_nomad import results
from tools.drill_nomad.agents import Version
from tools.drill_nomad.cluster import DrillError, running_cluster, version_of
from tools.drill_nomad.drill import exporter_flags, run_drill
from tools.drill_nomad.incident import Incident
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.leftovers import STOP_SIGNALS
from tools.drill_nomad.play import Play


def find_nomad() -> Path:
    """Return the program that the variable NOMAD names, or else the ``nomad`` on the PATH."""
    name = os.environ.get("NOMAD")
    program = shutil.which(name or "nomad")
    if program:
        return Path(program).absolute()
    if name:
        raise DrillError(f"NOMAD must be the path of a nomad program (got {name})")
    raise DrillError(
        "no nomad program is on the PATH. Install Nomad 1.4 or later (https://developer.hashicorp.com/nomad/install), "
        "or name the program: make drill-nomad NOMAD=/path/to/nomad"
    )


def playable(incidents: Sequence[Incident], version: Version) -> list[Incident]:
    """Return the incidents that this user can play on this version of Nomad, and print which are left out."""
    kept = []
    for incident in incidents:
        if version < incident.min_version:
            print("Left out: {} needs Nomad {}.{}.".format(incident.name, *incident.min_version))
        elif incident.needs_root and os.geteuid() != 0:
            print(f"Left out: {incident.name} needs root.")
        else:
            kept.append(incident)
    if not kept:
        raise DrillError("no incident is left to play")
    return kept


def drill(incidents: Sequence[Incident], evidence: Path | None) -> bool:
    """Play the incidents, print the table, and return whether every expectation was met."""
    if sys.platform != "linux":
        raise DrillError(f"the system must be Linux, where the drill can find all its processes (got {sys.platform})")
    program = find_nomad()
    incidents = playable(incidents, version_of(program))
    clients = sorted({client for incident in incidents for client in incident.clients})

    def on_end(play: Play) -> None:
        print(results.row(play), flush=True)
        if evidence:
            results.save_incident(play, evidence)

    print(f"Playing {len(incidents)} incidents on {program}. The results take up to seven minutes.\n")
    print(results.HEADER, flush=True)
    with running_cluster(program, clients) as cluster:
        plays, watches = run_drill(cluster, exporter_flags(cluster), incidents, on_end)
        if evidence:
            results.save_logs(watches, sorted(cluster.folder.glob("*.log")), evidence)

    other_misses = results.exporter_misses(watches)
    for miss in other_misses:
        print(f"MISS    {miss}")
    passed = sum(not play.misses for play in plays)
    print(f"\n{passed} of {len(plays)} incidents were reported as expected.")
    return passed == len(plays) and not other_misses


def main() -> int:
    """Run the drill that the arguments select, and return the exit code."""
    names = [incident.name for incident in INCIDENTS]
    parser = argparse.ArgumentParser(prog="python -m tools.drill_nomad", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=names, default=names, metavar="INCIDENT", help="incidents to play")
    parser.add_argument("--save", type=Path, metavar="FOLDER", help="folder for reports, allocations and logs")
    arguments = parser.parse_args()
    if arguments.save:
        arguments.save.mkdir(parents=True, exist_ok=True)
    for number in STOP_SIGNALS:
        signal.signal(number, signal.default_int_handler)
    try:
        is_passed = drill([incident for incident in INCIDENTS if incident.name in arguments.only], arguments.save)
    except DrillError as error:
        print(f"The drill cannot run: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("The drill was stopped, and its processes have ended.", file=sys.stderr)
        return 130
    return 0 if is_passed else 1


if __name__ == "__main__":
    sys.exit(main())
