"""Play scenarios side by side, each in a process of its own with its own cluster and monitoring."""

from __future__ import annotations

import multiprocessing
import os
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from tools.drill_nomad import leftovers
from tools.drill_nomad.agents import Layout
from tools.drill_nomad.alerts.exporter_job import patient_clients
from tools.drill_nomad.alerts.monitoring import PROBE_IS_OK, SCRAPE_SECONDS, Monitoring, Programs
from tools.drill_nomad.alerts.notifications import FaultTimes, Notification, find_misses, find_owners, share_out
from tools.drill_nomad.alerts.scenario import AFTER_REPAIR_SECONDS, AlertIncident, Scenario
from tools.drill_nomad.alerts.servers import docker_daemon, inbox, serving
from tools.drill_nomad.alerts.table import Result, format_results
from tools.drill_nomad.alerts.timeline import Timeline, timeline_with_logs
from tools.drill_nomad.cluster import Cluster, DrillError, running_cluster, version_of
from tools.drill_nomad.consul import NoConsulError, find_consul
from tools.drill_nomad.drill import threads
from tools.drill_nomad.specs import SECRET
from tools.drill_nomad.steps import Stage, Step

TABLE = "notifications.md"

STAGGER_SECONDS = 8.0
"""The pause between the starts of two clusters, which spreads the load."""

SAMPLE_SECONDS = 10.0

WARM_UP_SECONDS = 2.5 * SCRAPE_SECONDS
"""How long Prometheus sees a healthy cluster: it finds the agents, and scrapes each twice."""

_MISSED = 3
"""The exit code of a scenario's process after a miss. Python itself uses 1, for an exception."""


class Options(NamedTuple):
    """What all scenarios have in common."""

    nomad: Path
    programs: Programs
    least_seconds: float
    """The incidents last for at least so long, unless they have their own time for the repair."""
    evidence: Path | None


def playable(scenarios: Sequence[Scenario], nomad: Path) -> list[Scenario]:
    """Return the scenarios with the incidents that the installed programs allow, and print which are left out."""
    version = version_of(nomad)
    no_consul = ""
    try:
        find_consul(version)
    except NoConsulError as error:
        no_consul = str(error)
    kept = []
    for scenario in scenarios:
        incidents = [each for each in scenario.incidents if each.min_version <= version]
        for each in scenario.incidents:
            if each not in incidents:
                print("Left out: {} needs Nomad {}.{}.".format(each.name, *each.min_version))
        if no_consul and any(each.needs_consul for each in incidents):
            print(f"Left out: the incidents with Consul in {scenario.name}, because {no_consul}.")
            incidents = [each for each in incidents if not each.needs_consul]
        if incidents:
            kept.append(replace(scenario, incidents=tuple(incidents)))
    return kept


def play_side_by_side(scenarios: Sequence[Scenario], options: Options) -> bool:
    """Play the scenarios, print and save their tables, and return whether every expectation was met."""
    minutes = max(options.least_seconds / 60, *(scenario.minutes for scenario in scenarios))
    print(f"Playing {len(scenarios)} scenarios on {options.nomad}, with {options.programs.alertmanager}.")
    print(f"They are watched for up to {minutes + AFTER_REPAIR_SECONDS / 60:g} minutes.\n", flush=True)
    # A cluster ends by killing all that descends from its process.
    context = multiprocessing.get_context("fork")
    processes = [context.Process(target=_main, args=(each, options), name=each.name) for each in scenarios]
    try:
        for process in processes:
            process.start()
            time.sleep(STAGGER_SECONDS)
        for process in processes:
            process.join()
    finally:
        with leftovers.uninterrupted():
            for child in multiprocessing.active_children():
                child.terminate()
                child.join()
    unplayed = [process.name for process in processes if process.exitcode not in (0, _MISSED)]
    passed = sum(process.exitcode == 0 for process in processes)
    print(f"{passed} of {len(processes)} scenarios were notified as expected.")
    if unplayed:
        raise DrillError(f"these scenarios were not played to their end: {', '.join(unplayed)}")
    return passed == len(processes)


def _main(scenario: Scenario, options: Options) -> None:
    os.setpgrp()  # Ctrl-C is for the parent. A second signal would interrupt the clean-up.
    try:
        is_passed = _play(scenario, options)
    except (DrillError, OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"The scenario {scenario.name} cannot run: {error}")
    except KeyboardInterrupt:
        sys.exit(1)
    sys.exit(0 if is_passed else _MISSED)


def _play(scenario: Scenario, options: Options) -> bool:
    incidents = scenario.incidents
    clients = sorted({*scenario.other_clients, *(client for each in incidents for client in each.clients)})
    needs_consul = any(each.needs_consul for each in incidents)
    layout = Layout(
        clients,
        scenario.servers,
        scenario.docker_clients,
        patient_clients=patient_clients(scenario.exporter_client, options.nomad),
        is_like_production=True,
        heartbeat_grace=scenario.heartbeat_grace,
        has_acls=scenario.has_acls,
        consul=find_consul(version_of(options.nomad)) if needs_consul else None,
    )
    seconds = max(60 * scenario.minutes, options.least_seconds)

    with (
        running_cluster(options.nomad, layout) as cluster,
        timeline_with_logs(scenario.name, cluster, options.evidence) as timeline,
    ):
        cluster.exporter_flags.extend(scenario.flags)
        monitoring = Monitoring(cluster, options.programs, scenario)
        start = time.monotonic()
        results = _watch(incidents, cluster, monitoring, timeline, seconds)
        table = format_results(scenario.name, results, time.monotonic() - start, timeline.loads)
        print(table, end="", flush=True)
        if options.evidence:
            with (options.evidence / TABLE).open("a") as stream:
                stream.write(table)
    return not any(result.misses for result in results)


def _watch(
    incidents: Sequence[AlertIncident], cluster: Cluster, monitoring: Monitoring, timeline: Timeline, seconds: float
) -> list[Result]:
    with (
        serving(cluster.ports.inbox, inbox(timeline.receive)),
        serving(cluster.ports.docker, docker_daemon(cluster.folder)),
        threads(len(incidents)) as (pool, stop),
    ):
        monitoring.start_exporters()
        stages = [Stage(each.name, each.clients, cluster, monitoring.state_of, stop) for each in incidents]
        plays = list(zip(incidents, stages, strict=True))
        for future in [pool.submit(_take, incident.before, stage) for incident, stage in plays]:
            future.result()
        monitoring.start_alerting()
        time.sleep(WARM_UP_SECONDS)

        timeline.note("the incidents begin")
        end = time.monotonic() + seconds
        futures = [pool.submit(_perform, incident, stage, end, timeline.note) for incident, stage in plays]
        while time.monotonic() < end or not all(future.done() for future in futures):
            cluster.check_programs()
            _raise_first_error(futures)
            timeline.sample(state=monitoring.states, read=monitoring.reads, leak=monitoring.leaks)
            timeline.sample(problem=monitoring.problems, alert=monitoring.alerts, probe=monitoring.probe)
            _look_for_repairs(stages, monitoring, timeline.note)
            time.sleep(SAMPLE_SECONDS)
        _raise_first_error(futures)
        timeline.note("the scenario ends")

    shares = share_out(timeline.notifications, [stage.subjects for stage in stages])
    stages[-1].misses.extend(f"{output} shows the secret" for output in sorted(timeline.ever["leak"]))
    return [_judge(*play, share, timeline) for play, share in zip(plays, shares, strict=True)]


def _look_for_repairs(stages: Sequence[Stage], monitoring: Monitoring, note: Callable[[str], None]) -> None:
    """Note each repaired incident of which the exporter has no problem left."""
    waiting = [stage for stage in stages if stage.repaired is not None and stage.seen_repaired is None]
    if not waiting:
        return
    try:
        problems = monitoring.present_problems()
    except OSError:
        return  # An incident has stopped the exporter.
    subjects = [set(stage.subjects) for stage in stages]
    broken = {stages[index] for problem in problems for index in find_owners([problem], subjects)}
    for stage in waiting:
        if stage not in broken:
            stage.seen_repaired = time.monotonic()
            note(f"the exporter has seen the repair of {stage.name}")


def _raise_first_error(futures: Sequence[Future[None]]) -> None:
    for future in futures:
        if future.done():
            future.result()


def _perform(incident: AlertIncident, stage: Stage, repair_at: float, note: Callable[[str], None]) -> None:
    """Take the steps of an incident, repair its fault, and wait for late notifications."""
    _take(incident.steps, stage)
    stage.began = time.monotonic()
    note(f"{incident.name} has begun")
    _take(incident.after, stage)
    if not incident.repair:
        return
    stage.pause_until(repair_at if incident.lasts is None else stage.began + incident.lasts)
    stage.repaired = time.monotonic()
    note(f"the repair of {incident.name} begins")
    _take(incident.repair, stage)
    stage.pause(AFTER_REPAIR_SECONDS)


def _take(steps: Sequence[Step], stage: Stage) -> None:
    try:
        for step in steps:
            step(stage)
    except (DrillError, OSError, subprocess.TimeoutExpired) as error:
        raise DrillError(f"{stage.name}: {error}") from error


def _judge(incident: AlertIncident, stage: Stage, notifications: Sequence[Notification], timeline: Timeline) -> Result:
    times = FaultTimes(stage.began, stage.repaired, stage.seen_repaired)
    misses = [*find_misses(incident.expected_messages, notifications, times), *stage.misses]
    forbidden = {f"{job} {state}" for job in stage.subjects for state in incident.never}
    misses.extend(f"the exporter has reported {each}" for each in sorted(forbidden & timeline.ever["state"]))
    for kind in incident.never_kinds:
        if any(f'kind="{kind}"' in series for series in timeline.ever["problem"]):
            misses.append(f"the exporter has reported a problem of the kind {kind}")
    if incident.is_normal_work:
        misses.extend(
            f"/health/problems has answered {each}" for each in sorted(timeline.ever["probe"] - {PROBE_IS_OK})
        )
    if SECRET in repr(notifications):
        misses.append("a notification shows the secret")
    return Result(incident.name, times, notifications, misses, stage.seen)
