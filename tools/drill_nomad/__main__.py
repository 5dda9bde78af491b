"""Let incidents happen on real Nomad clusters, and check what the exporter reports and who is notified.

The drill needs Linux, and Nomad 1.4 or later on the PATH or in the variable NOMAD.
The incidents with Consul are left out unless a consul program is on the PATH or in the variable CONSUL.
Consul 1.7.3 works with Nomad 1.4.
The default scenarios take about 65 minutes. Their delays are real time, so use an idle machine.

scenarios:
  reports     Checks what the exporter says about broken jobs, in about seven minutes.
  histories   Searches for wrong answers about random jobs. Needs bash, and about 50 MB for each running history.
  network     Searches for wrong answers about servers that are cut off, in about an hour.
              Needs nftables, iproute2, and root with CAP_SYS_ADMIN. To repeat a round, add --seed NUMBER --rounds 1.
  servers     Checks the answers after routine changes of servers, in about half an hour.
              Each scenario whose name begins with servers- plays one of these changes.
  all others  Check who is notified. Need prometheus, and alertmanager or prometheus-alertmanager, on the PATH.
              Of these, long-outage stops all servers for eight minutes, and takes about 25 minutes.
              It runs the exporter as the Nomad job of init, which needs Nomad 1.6 and /usr/bin/python3.
              Before Nomad 1.10.2, it deletes the job's marked lines, and changes the retry setting of its client.

While checks-without-acls runs, every user of this machine can run commands as you through its Nomad agents.
Play it only on a machine that you do not share.

After a failure, repeat the scenario with --save. If it writes a timeline.txt, read that file first.
All processes end with the drill, also after Ctrl-C.
The exit code is 1 if an expectation was missed, and 2 if the drill could not run.
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from tools.drill_nomad import results
from tools.drill_nomad.agents import Layout, Version
from tools.drill_nomad.alerts import run
from tools.drill_nomad.alerts.checks import CHECK_SCENARIOS, WITHOUT_ACLS
from tools.drill_nomad.alerts.long_outage import LONG_OUTAGE
from tools.drill_nomad.alerts.monitoring import find_exporter, find_programs
from tools.drill_nomad.alerts.normal_work import NORMAL_WORK, normal_work
from tools.drill_nomad.alerts.scenarios import FAULT_SCENARIOS
from tools.drill_nomad.cluster import DrillError, running_cluster, version_of
from tools.drill_nomad.drill import run_drill
from tools.drill_nomad.histories.run import HISTORIES, Search, play_histories
from tools.drill_nomad.incident import Incident
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.leftovers import STOP_SIGNALS
from tools.drill_nomad.network.namespaces import require_namespaces
from tools.drill_nomad.network.run import NETWORK, play_rounds
from tools.drill_nomad.play import Play
from tools.drill_nomad.servers.changes import CHANGES
from tools.drill_nomad.servers.run import SERVERS, play_changes

REPORTS = "reports"
"""The scenario that checks the exporter's own outputs in fixed incidents."""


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


def drill_reports(program: Path, incidents: Sequence[Incident], evidence: Path | None) -> bool:
    """Play the incidents, print the table, and return whether every expectation was met."""
    incidents = playable(incidents, version_of(program))
    clients = sorted({client for incident in incidents for client in incident.clients})

    def on_end(play: Play) -> None:
        print(results.row(play), flush=True)
        if evidence:
            results.save_incident(play, evidence)

    print(f"Playing {len(incidents)} incidents on {program}. The results take up to seven minutes.\n")
    print(results.HEADER, flush=True)
    with running_cluster(program, Layout(clients)) as cluster:
        plays, watches = run_drill(cluster, [*cluster.exporter_flags, "--poll.nomad-checks"], incidents, on_end)
        if evidence:
            results.save_logs(watches, sorted(cluster.folder.glob("*.log")), evidence)

    other_misses = results.exporter_misses(watches)
    for miss in other_misses:
        print(f"MISS    {miss}")
    passed = sum(not play.misses for play in plays)
    print(f"\n{passed} of {len(plays)} incidents were reported as expected.")
    return passed == len(plays) and not other_misses


def drill_histories(nomad: Path, arguments: argparse.Namespace) -> bool:
    """Play the random histories that the arguments select, and return whether the assertions have held."""
    search = Search(
        nomad=nomad,
        exporter=find_exporter(arguments.exporter),
        numbers=sorted(set(arguments.replay)) or range(arguments.seed, arguments.seed + arguments.histories),
        at_once=arguments.at_once,
        evidence=arguments.save / HISTORIES if arguments.save else None,
        is_replay=bool(arguments.replay),
    )
    return play_histories(search)


def drill(arguments: argparse.Namespace) -> bool:
    """Play the selected scenarios, and return whether every expectation was met."""
    if sys.platform != "linux":
        raise DrillError(f"the system must be Linux, where the drill can find all its processes (got {sys.platform})")
    nomad = find_nomad()
    if arguments.replay:
        return drill_histories(nomad, arguments)
    selected = [REPORTS] if arguments.only else arguments.scenarios
    # The scenarios about checks run many tasks, so they have the machine for themselves.
    groups = ((LONG_OUTAGE, *FAULT_SCENARIOS, normal_work(arguments.work_minutes)), (*CHECK_SCENARIOS, WITHOUT_ACLS))
    batches = [run.playable([each for each in group if each.name in selected], nomad) for group in groups]
    changes = [name for name in CHANGES if name in selected or SERVERS in selected]
    if {REPORTS, HISTORIES, NETWORK}.isdisjoint(selected) and not any(batches) and not changes:
        raise DrillError("no scenario is left to play")
    # A missing program is named before the first scenario has taken its time.
    programs = find_programs(arguments.exporter) if any(batches) else None
    if NETWORK in selected:
        require_namespaces()
    is_passed = True
    if REPORTS in selected:
        # This scenario keeps the machine busy, which would delay the notifications of the others.
        incidents = [each for each in INCIDENTS if not arguments.only or each.name in arguments.only]
        is_passed &= drill_reports(nomad, incidents, arguments.save)
    if HISTORIES in selected:
        is_passed &= drill_histories(nomad, arguments)
    if NETWORK in selected:
        numbers = range(arguments.seed, arguments.seed + arguments.rounds)
        is_passed &= play_rounds(nomad, find_exporter(arguments.exporter), numbers, arguments.save)
    if changes:
        is_passed &= play_changes(nomad, find_exporter(arguments.exporter), changes, arguments.save)
    if programs:
        options = run.Options(nomad, programs, 60 * arguments.watch_minutes, arguments.save)
        if arguments.save:
            (arguments.save / run.TABLE).write_text("")
        for scenarios in filter(None, batches):
            is_passed &= run.play_side_by_side(scenarios, options)
    return is_passed


def positive(text: str) -> int:
    """Return the number in an argument, which must be at least 1."""
    if int(text) < 1:
        raise argparse.ArgumentTypeError(f"must be at least 1 (got {text})")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    """Return the arguments of the command line."""
    usual = [REPORTS, *(scenario.name for scenario in (*FAULT_SCENARIOS, *CHECK_SCENARIOS))]
    on_request = [HISTORIES, NETWORK, SERVERS, *CHANGES, NORMAL_WORK, LONG_OUTAGE.name, WITHOUT_ACLS.name]
    parser = argparse.ArgumentParser(
        prog="python -m tools.drill_nomad", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument(
        "--scenarios",
        nargs="+",
        choices=[*usual, *on_request],
        default=usual,
        metavar="SCENARIO",
        help=f"scenarios to play: %(choices)s (default: all but {', '.join(on_request)})",
    )
    selection.add_argument(
        "--only",
        nargs="+",
        choices=[incident.name for incident in INCIDENTS],
        metavar="INCIDENT",
        help=f"incidents of the scenario {REPORTS} to play, without any other scenario",
    )
    selection.add_argument(
        "--replay", nargs="+", type=int, default=[], metavar="NUMBER", help="histories to play alone, and to print"
    )
    parser.add_argument(
        "--seed",
        type=int,
        default=int(time.time()),
        metavar="NUMBER",
        help="first history or round (default: by the clock)",
    )
    parser.add_argument(
        "--histories", type=positive, default=200, metavar="N", help="number of histories (default: %(default)s)"
    )
    parser.add_argument(
        "--at-once", type=positive, default=50, metavar="N", help="histories side by side (default: %(default)s)"
    )
    parser.add_argument(
        "--rounds", type=positive, default=20, metavar="N", help=f"rounds of {NETWORK} (default: %(default)s)"
    )
    parser.add_argument(
        "--work-minutes", type=float, default=60, metavar="N", help=f"length of {NORMAL_WORK} (default: %(default)s)"
    )
    parser.add_argument(
        "--watch-minutes", type=float, default=0, metavar="N", help="least time that faults last before the repair"
    )
    parser.add_argument("--exporter", metavar="PROGRAM", help=f"another nomad-exporter to check, except in {REPORTS}")
    parser.add_argument("--save", type=Path, metavar="FOLDER", help="folder for tables, reports, alerts and logs")
    return parser.parse_args()


def main() -> int:
    """Run the drill that the arguments select, and return the exit code."""
    arguments = parse_arguments()
    if arguments.save:
        arguments.save.mkdir(parents=True, exist_ok=True)
    for number in STOP_SIGNALS:
        signal.signal(number, signal.default_int_handler)
    try:
        is_passed = drill(arguments)
    except DrillError as error:
        print(f"The drill cannot run: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("The drill was stopped, and its processes have ended.", file=sys.stderr)
        return 130
    return 0 if is_passed else 1


if __name__ == "__main__":
    sys.exit(main())
