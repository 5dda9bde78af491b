"""The panels about what is running out: the room in node pools, the resources of servers, and the limits of tasks."""

from functools import partial

import pytest

from tests.contract.dashboards.cluster_series import EAST, TWO_CLIENTS, node, room
from tests.support.dashboards import assert_results, readings

QUERIES = {query.title.removeprefix("Nomad / "): query.expr for query in readings()}

POOL = f'{{{EAST}, node_pool="web"}}'
MIB = 2**20

CPU = "Node / CPU allocated / A"
MEMORY, LEFT_OUT = (f"Node / Memory allocated / {letter}" for letter in "AB")
FREE = "Node / Most free memory on one client / A"
STORE, COMMIT = (f"Server / Time to store and to commit / {letter}" for letter in "AB")
TASKS = "Node / Tasks, the nearest to their limit first"


@pytest.fixture
def expect(expect):
    """Compare at the third minute, so that rates have samples."""
    return partial(expect, minute=3)


THEIR_ROOM = {CPU: {POOL: 0.125}, MEMORY: {POOL: 0.75}, FREE: {POOL: 80 * MIB}, LEFT_OUT: {}}


def test_client_counts_once_despite_a_pair_a_second_scrape_and_its_former_series(expect):
    copies = node("c1", exporter="b") | room("c1", 20, 80, job="twice") | room("c1", 0, 100, status="initializing")

    expect(TWO_CLIENTS | copies, THEIR_ROOM)


def test_client_that_takes_no_allocations_adds_no_room(expect):
    series = TWO_CLIENTS | room("unlisted", 0, 900)
    for condition in ("ineligible", "draining", "lost", "disconnected"):
        series |= node(condition, condition) | room(condition, 0, 900)

    expect(series, THEIR_ROOM)


def test_pool_without_telemetry_has_a_note_and_no_zero(expect):
    expect(TWO_CLIENTS | node("c3", pool="batch"), {**THEIR_ROOM, LEFT_OUT: {"{}": 1}})


def test_region_without_pools_is_one_pool(expect):
    expect(node("c1", pool="") | room("c1", 100, 0), {MEMORY: {f"{{{EAST}}}": 1}, FREE: {f"{{{EAST}}}": 0}})


def agent(name):
    return f'{{nomad_cluster="prod", agent="{name}"}}'


def timer(name, server, milliseconds, writes):
    """Return the series of a server whose timer rises by these numbers in each minute."""
    return {
        f'nomad_agent_info{{{EAST}, agent="{server}", role="server"}}': 1,
        f"nomad_raft_{name}_sum{agent(server)}": f"600+{milliseconds}x3",
        f"nomad_raft_{name}_count{agent(server)}": f"60+{writes}x3",
    }


def test_server_has_the_times_of_its_present_role_and_none_while_idle(expect):
    leader = timer("leader_dispatchLog", "s1", 15_000, 60) | timer("commitTime", "s1", 60_000, 60)
    former_leader = timer("leader_dispatchLog", "s2", 0, 0) | timer("rpc_appendEntries_storeLogs", "s2", 30_000, 60)
    idle = timer("rpc_appendEntries_storeLogs", "s3", 0, 0)

    expect(leader | former_leader | idle, {STORE: {agent("s1"): 0.25, agent("s2"): 0.5}, COMMIT: {agent("s1"): 1}})


def task(name):
    return f'{{nomad_cluster="prod", task="{name}"}}'


def usage(name, **values):
    return {f"nomad_client_allocs_{metric}{task(name)}": value for metric, value in values.items()}


def test_limit_is_memory_max_where_it_exists(expect):
    series = usage("with", memory_rss=20, memory_allocated=10, memory_max_allocated=40)
    series |= usage("without", memory_usage=30, memory_allocated=40)
    series |= usage("unmeasured", memory_rss=0, memory_allocated=40)

    expect(series, {f"{TASKS} / Limit %": {task("with"): 0.5, task("without"): 0.75}})


def test_small_task_at_its_limit_is_listed_among_many_large_ones(tmp_path):
    series = usage("small", memory_rss=1, memory_allocated=1)
    for number in range(200):
        series |= usage(number, memory_rss=100, memory_allocated=400)

    assert_results(series, {f"topk(1, {QUERIES[f'{TASKS} / Limit %']})": {task("small"): 1}}, tmp_path)


def test_throttling_is_a_share_of_the_time_and_zero_only_if_measured(expect):
    series = usage("now", cpu_throttled_time="0+15e9x3")
    series |= usage("earlier", cpu_throttled_time="15e9x3")
    series |= usage("unmeasured", cpu_throttled_time="0x3")

    expect(series, {f"{TASKS} / Throttled": {task("now"): 0.25, task("earlier"): 0}})
