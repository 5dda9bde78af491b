"""The timelines of problems on the dashboards Fleet and Jobs: which lines they have, and in which state."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path

import pytest

from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import NEVER
from tests.contract.dashboards.problem_series import EAST, of_job, of_kind, problem, selector
from tests.support.dashboards import FILES, assert_results, load, panels, queries
from tools.dashboards.shared.problem_timeline import JOB_LINES, MACHINE_LINES, STATES

Series = Mapping[str, float | str]

OK, UNKNOWN, PROBLEM, DOWN = range(len(STATES))

# Three steps of ten minutes. Grafana draws the last step over the minutes 30 to 40.
TIMES = {"__range": "30m", "__interval": "10m", "__rate_interval": "11m", "__from": "600000"}
LAST_STEP = 30
END = 40

NEW = 1200
"""The start of a problem that began in the selected time."""

WEST = {**EAST, "nomad_region": "west"}

TIMELINE = "Problems over time"
STRIP = "Servers, clients and jobs over time"


@cache
def lines(board: str, title: str = TIMELINE) -> str:
    """Return a query for all lines of a timeline, each with the name that Grafana shows in the label ``line``."""
    named = []
    for query in queries():
        if query.title.startswith(f"Nomad / {board} / {title} /"):
            labels = re.findall(r"\{\{(\w+)\}\}", query.names)
            sources = "".join(f', "{label}"' for label in labels)
            joined = f'label_join({query.expr}, "line", ";"{sources})'
            name = query.names
            for number, label in enumerate(labels, 1):
                name = name.replace(f"{{{{{label}}}}}", f"${{{number}}}")
            named.append(f'label_replace({joined}, "line", "{name}", "line", "{";".join("(.*)" for _ in labels)}")')
    return " or ".join(named)


FLEET = lines("Fleet")


def expect(series: Series, shown: Mapping[str, int], folder: Path, board: str = "Fleet", title: str = TIMELINE) -> None:
    """Assert that the last step has exactly these lines, with these states."""
    results = {f'{{line="{name}"}}': state for name, state in shown.items()}
    assert_results(series, {f"sum by (line) ({lines(board, title)})": results}, folder, LAST_STEP, TIMES, END)


def during(series: Series, first: int = 0, last: int = END) -> dict[str, str]:
    """Return the series with samples only from the minute ``first`` to the minute ``last``."""
    before = f"_x{first} " if first else ""
    return {name: f"{before}{value}+0x{last - first} stale" for name, value in series.items()}


def measured(region: Mapping[str, str] = EAST, instance: str = "a") -> Series:
    """Return what an exporter says about a healthy region."""
    labels = {**region, "instance": instance}
    return {
        selector("nomad_cluster_voters", **labels): 3,
        selector("nomad_cluster_state", **labels, state="ok"): 1,
        selector("nomad_cluster_state", **labels, state="no_leader"): 0,
        selector("nomad_cluster_clients", **labels): 1,
        selector("nomad_cluster_nodes", **labels): 1,
        selector("nomad_node_condition", **labels, condition="ready"): 1,
        selector("nomad_cluster_jobs", **labels, condition="unknown"): 0,
        selector("nomad_job_state", **labels, condition="ok"): 1,
    }


def summaries(state: int) -> dict[str, int]:
    return dict.fromkeys(("All control planes", "All clients", "All jobs"), state)


@pytest.mark.parametrize("board", ["Fleet", "Jobs"])
def test_short_problem_of_a_removed_job_is_named(board: str, tmp_path: Path) -> None:
    series = during(of_job("web", "job_down", "job", start=NEW, confirmed="false"), 33, 33)

    expect(series, {"shop/web in prod/east": DOWN}, tmp_path, board)


def lost(name: str) -> Series:
    condition = {selector("nomad_node_condition", **EAST, agent=name, condition="lost"): 1}
    return condition | problem("node_lost", "clients", agent=name)


CLIENTS_AND_OTHERS = {"All clients": PROBLEM, "Other problems": PROBLEM}


@pytest.mark.parametrize(
    ("fault", "shown"),
    [
        ({}, {}),
        (problem("driver_unhealthy", "drivers", agent="c1"), {"Other problems": PROBLEM}),
        (problem("client_silent", "clients", agent="c1"), {"Other problems": PROBLEM}),
        (lost("c1") | problem("client_silent", "clients", agent="c1"), {"All clients": PROBLEM}),
        (lost("c1") | problem("agent_not_ready", "clients", agent="c1"), {"All clients": PROBLEM}),
        (lost("c1") | problem("client_silent", "clients", agent="c2"), CLIENTS_AND_OTHERS),
        (lost("c1") | problem("certificate_expiring", "servers", agent="c1"), CLIENTS_AND_OTHERS),
        (problem("driver_unhealthy", "drivers", agent="c1", cause="ended"), {}),
        ({selector("nomad_job_state", **EAST, condition="down"): 1}, {"All jobs": PROBLEM}),
    ],
)
def test_strip_is_only_green_if_the_time_was_quiet(fault: Series, shown: dict[str, int], tmp_path: Path) -> None:
    expect(during(measured()) | during(fault, 33, 33), summaries(OK) | shown, tmp_path, title=STRIP)


@pytest.mark.parametrize(("lost_at", "shown"), [(41, {}), (50, {"Other problems": PROBLEM})])
def test_silence_is_another_problem_unless_a_loss_follows_at_once(lost_at, shown, tmp_path):
    silent = during(problem("client_silent", "clients", agent="c1"), END, 50)
    series = during(measured()) | silent | during(lost("c1"), lost_at, 50)
    results = {f'{{line="{name}"}}': state for name, state in (summaries(OK) | shown).items()}

    assert_results(series, {f"sum by (line) ({lines('Fleet', STRIP)})": results}, tmp_path, LAST_STEP, TIMES, 50)


def test_problem_is_not_drawn_after_its_end(tmp_path: Path) -> None:
    expect(during(of_job("web", "job_down", "job", start=NEW), 22, 26), {}, tmp_path)


def test_clients_that_are_not_monitored_have_no_green_line(tmp_path: Path) -> None:
    series = {name: value for name, value in measured().items() if "nomad_cluster_clients" not in name}

    expect(during(series), {"All control planes": OK, "All jobs": OK}, tmp_path)


def test_machine_that_was_broken_only_in_the_first_step_is_named(tmp_path: Path) -> None:
    # promtool evaluates one step, which is its own end.
    first_step = FLEET.replace("@ end()", f"@ {60 * LAST_STEP}")
    series = during(problem("node_lost", "clients", agent="c1"), 3, 5)

    assert_results(
        series, {f"sum by (agent) (({first_step}) == {DOWN})": {'{agent="c1"}': DOWN}}, tmp_path, 0, TIMES, END
    )


def test_future_part_of_the_last_step_is_no_gap(tmp_path: Path) -> None:
    until_minute_32 = {**TIMES, "__from": "120000"}
    results = {f"count(({FLEET}) == {OK})": {"{}": 3}}

    assert_results(during(measured()), results, tmp_path, LAST_STEP, until_minute_32, last_minute=32)


def test_every_timeline_reads_the_time_over_which_it_draws_a_step() -> None:
    timelines = [panel for file in FILES for panel in panels(load(file)) if panel["type"] == "state-timeline"]
    exprs = [target["expr"] for panel in timelines for target in panel["targets"]]
    offsets = {offset for expr in exprs for offset in re.findall(r"\[\$__rate_interval.*?\]([^)\n]*)", expr)}

    assert offsets == {" offset -$__interval"}


def test_fault_is_one_line_whatever_its_labels_and_exporters(tmp_path: Path) -> None:
    series = {
        **during(of_job("web", "job_degraded", "job", cause="exited"), 31, 33),
        **during(of_job("web", "job_down", "clients", cause="lost"), 34, 36),
        **during(of_job("web", "job_degraded", "job", instance="b"), 31, 36),
        **during(problem("client_silent", "clients", agent="c1"), 31, 36),
        **during(problem("node_lost", "clients", agent="c1", instance="b"), 33, 36),
    }

    expect(series, {"shop/web in prod/east": DOWN, "c1 in prod": DOWN}, tmp_path)


def test_jobs_of_the_same_name_in_two_clusters_have_a_line_each(tmp_path: Path) -> None:
    series = of_job("web", "job_down", "job") | of_job("web", "job_degraded", "job", nomad_cluster="test")

    expect(during(series), {"shop/web in prod/east": DOWN, "shop/web in test/east": PROBLEM}, tmp_path)


def test_problem_that_only_waits_for_its_all_clear_is_over(tmp_path: Path) -> None:
    expect(during(of_job("web", "job_down", "job", cause="ended")), {}, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize("kind", [kind for kind in Kind if kind.value.wait != NEVER], ids=lambda kind: kind.name)
def test_every_kind_that_has_a_series_is_in_one_line(kind: Kind, tmp_path: Path) -> None:
    assert_results(of_kind(kind, kind.value.fault), {f"count({FLEET})": {"{}": 1}}, tmp_path)


def test_exporter_that_is_cut_off_blames_only_the_monitoring(tmp_path: Path) -> None:
    cut_off = {
        selector("nomad_cluster_state", **EAST, instance="b", state="no_leader"): 1,
        selector("nomad_agent_ready", nomad_cluster="prod", agent="s1", instance="b"): 0,
        **problem("no_leader", "servers", instance="b"),
        **problem("agent_silent", "servers", agent="s1", instance="b"),
        **problem("jobs_unread", "servers", instance="b"),
        **problem("discovery_failing", "monitoring", instance="b"),
    }
    seen = {selector("nomad_agent_ready", nomad_cluster="prod", agent="s1", instance="a"): 1}

    expect(during({**measured(), **seen, **cut_off}), {**summaries(OK), "The monitoring": PROBLEM}, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize("status", ClusterStatus)
def test_control_planes_are_red_only_without_a_leader(status: ClusterStatus, tmp_path: Path) -> None:
    shown = {"ok": OK, "unknown": UNKNOWN, "no_leader": DOWN, "quorum_lost": DOWN}.get(status, PROBLEM)
    series = during({**measured(), **measured(WEST)})
    series[selector("nomad_cluster_state", **WEST, instance="a", state=status)] = "0x32 1 0x6"
    series[selector("nomad_cluster_state", **WEST, instance="a", state="ok")] = f"1x32 {int(shown == OK)} 1x6"

    expect(series, {**summaries(OK), "All control planes": shown}, tmp_path)


def test_mass_failure_names_the_longest_new_problems_of_each_group(tmp_path: Path) -> None:
    series = during(problem("quorum_lost", "servers"), 39)
    series |= during(of_job("old", "batch_job_failed", "job", start=0))
    for number in range(100):
        series |= during(of_job(f"j{number}", "job_down", "clients", start=NEW), 20 if number < JOB_LINES else 35)
        series |= during(problem("node_lost", "clients", agent=f"c{number}"), 20 if number < MACHINE_LINES else 35)
    shown = {
        "prod/east: no working leader": DOWN,
        **{f"c{number} in prod": DOWN for number in range(MACHINE_LINES)},
        "More machines": PROBLEM,
        **{f"shop/j{number} in prod/east": DOWN for number in range(JOB_LINES)},
        "More jobs": PROBLEM,
        "More jobs, broken before": PROBLEM,
    }

    expect(series, shown, tmp_path)


def test_later_problems_win_a_tie(tmp_path: Path) -> None:
    series: dict[str, str] = {}
    for number in range(3 * JOB_LINES):
        series |= during(of_job(f"j{number}", "job_down", "job", start=NEW - number), 33, 33)
    named = {f"shop/j{number} in prod/east": DOWN for number in range(JOB_LINES)}

    expect(series, {**named, "More jobs": PROBLEM}, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("west", "state"),
    [
        pytest.param(during(measured(WEST)), OK, id="measured"),
        pytest.param(during(measured(WEST), last=15), UNKNOWN, id="gone"),
        pytest.param(during(measured(WEST), last=32) | during(measured(WEST, "b"), 36), UNKNOWN, id="between steps"),
        pytest.param(during(measured(WEST), last=32) | during(measured(WEST, "b")), OK, id="one of a pair"),
    ],
)
def test_summaries_are_green_only_while_every_region_is_measured(west: Series, state: int, tmp_path: Path) -> None:
    expect({**during(measured()), **west}, summaries(state), tmp_path)
