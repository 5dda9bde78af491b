"""Which shortages the loss of a client would certainly cause, and which jobs are left out."""

import random
from itertools import product

import pytest

from nomad_exporter.drain.room import shortages
from nomad_exporter.jobs.read.model import DeploymentStatus
from tests.support.job_reports import deployed, job_key, region_of
from tests.unit.drain.room.regions import DB_IS_SHORT, Region, shortages_of, tight_region

NEVER = {"ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
VOLUME = {"Volumes": {"data": {"Type": "host", "Source": "data"}}}
DISTINCT_HOSTS = {"Constraints": [{"Operand": "distinct_hosts", "RTarget": "true"}]}


@pytest.mark.parametrize(("other_memory", "expected"), [(599, DB_IS_SHORT), (600, set())])
def test_service_is_short_if_no_other_client_has_its_memory(other_memory, expected):
    region = Region(1000, other_memory)
    region.put("db", "c1", memory=600)

    assert shortages_of(region.read()) == expected


def test_free_memory_on_several_clients_does_not_add_up():
    region = Region(1000, 400, 400, 400)
    region.put("db", "c1", memory=600)

    assert shortages_of(region.read()) == DB_IS_SHORT


def test_all_allocations_of_the_client_need_room():
    region = Region(1000, 500)
    region.put("web", "c1", "c1", memory=300)

    assert shortages_of(region.read()) == {("c1", "web", "600 MB of memory")}


def test_each_resource_that_is_short_is_named():
    region = tight_region()
    region.nodes["id-c2"]["NodeResources"]["Cpu"]["CpuShares"] = 99

    assert shortages_of(region.read()) == {("c1", "db", "600 MB of memory and 100 MHz of CPU")}


def test_jobs_that_compete_are_short_together_but_none_of_them_for_certain():
    region = Region(1000, 500)
    region.put("api", "c1", memory=300)
    region.put("web", "c1", memory=300)

    room = region.read()

    assert shortages_of(room) == {("c1", "api web", "600 MB of memory")}
    assert room.shortages[0].is_certain_for({job_key("api"), job_key("web")})
    assert not room.shortages[0].is_certain_for({job_key("api")})


def test_job_that_fits_nowhere_takes_no_room_from_others():
    region = tight_region()
    region.put("small", "c1", memory=300)

    assert shortages_of(region.read()) == DB_IS_SHORT


def test_ineligible_client_offers_no_room_but_can_be_lost():
    region = Region(1000, 400, 400, 1000)
    region.put("db", "c1", memory=600)
    for name in ("c1", "c4"):
        region.nodes[f"id-{name}"]["SchedulingEligibility"] = "ineligible"

    assert shortages_of(region.read()) == DB_IS_SHORT


LEFT_OUT = {
    "batch work": {"kind": "batch"},
    "system job": {"kind": "system"},
    "constraint": {"Constraints": [{"LTarget": "${node.unique.name}", "Operand": "=", "RTarget": "c1"}]},
    "host volume": {"group": VOLUME},
    "CSI volume": {"group": {"Volumes": {"data": {"Type": "csi", "Source": "data"}}}},
    "replace = false": {"group": {"Disconnect": {"LostAfter": 1, "Replace": False}}},
    "prevent_reschedule_on_lost": {"group": {"PreventRescheduleOnLost": True}},
    "disconnect without rescheduling": {"group": {"Disconnect": {"LostAfter": 1, "Replace": True}, **NEVER}},
    "max_client_disconnect without rescheduling": {"group": {"MaxClientDisconnect": 1, **NEVER}},
    "scaled down": {"group": {"Count": 0}},
    "stopped": {"Stop": True},
}


@pytest.mark.parametrize("job", LEFT_OUT.values(), ids=LEFT_OUT)
def test_job_is_left_out_if_room_would_not_help_it(job):
    assert shortages_of(tight_region(**job).read()) == set()


@pytest.mark.parametrize("group", [NEVER, {"Disconnect": {"LostAfter": 1, "Replace": True}}, VOLUME, DISTINCT_HOSTS])
def test_job_that_only_looks_pinned_is_short(group):
    region = tight_region(group=group)
    region.nodes["id-c2"] |= {"HostVolumes": {"data": {}}, "NodeMaxAllocs": 50}

    assert shortages_of(region.read()) == DB_IS_SHORT


@pytest.mark.parametrize("job", [{"group": DISTINCT_HOSTS}, {"port": 80}])
def test_job_that_already_has_every_client_is_pinned(job):
    region = Region(1000, 1000)
    region.put("db", "c1", "c2", memory=600, **job)

    assert shortages_of(region.read()) == set()


@pytest.mark.parametrize(
    ("may_preempt", "priority", "expected"),
    [(True, 10, set()), (None, 10, set()), (False, 10, DB_IS_SHORT), (True, 9, DB_IS_SHORT)],
)
def test_job_that_may_preempt_is_left_out(may_preempt, priority, expected):
    region = tight_region(Priority=priority)
    region.may_preempt = may_preempt

    assert shortages_of(region.read()) == expected


@pytest.mark.parametrize(("client", "expected"), [("c1", set()), ("c2", DB_IS_SHORT)])
def test_job_is_left_out_if_its_neighbour_may_free_the_room_by_preemption(client, expected):
    region = tight_region()
    region.may_preempt = True
    region.put("proxy", client, memory=100, Priority=10)

    assert shortages_of(region.read()) == expected


@pytest.mark.parametrize("ephemeral", ["c1", "c2"])
def test_ephemeral_client_is_never_lost_and_never_full(ephemeral):
    region = tight_region(NodePool="all")
    region.nodes[f"id-{ephemeral}"]["NodePool"] = "spot"

    assert shortages_of(region.read()) == set()


def test_room_of_batch_work_and_of_stopping_allocations_is_free():
    region = Region(1000, 1000)
    region.put("db", "c1", memory=600)
    region.put("import", "c2", memory=450, kind="batch")
    [stopping] = region.put("old", "c2", memory=450)
    stopping["DesiredStatus"] = "stop"

    assert shortages_of(region.read()) == set()


@pytest.mark.parametrize(("memory", "expected"), [(300, set()), (600, {("c1", "db", "600 MB of memory")})])
def test_canary_neither_begins_nor_ends_the_shortage_of_another_job(memory, expected):
    region = Region(2000, 1000)
    region.put("db", "c1", memory=600)
    region.put("web", "c2", memory=memory)
    region.update("web", "c2", memory=400, group={"Update": {"Canary": 1}})
    region.deployments[-1]["JobVersion"] = region.jobs["default", "web"]["Version"] = 3
    region.allocations[-1]["JobVersion"] = 3
    jobs = region_of(deployed("web", DeploymentStatus.AWAITING_PROMOTION)).known.jobs

    assert shortages_of(region.read(jobs=jobs)) == expected


@pytest.mark.parametrize("seed", range(4))
def test_no_placement_avoids_a_reported_shortage(seed):
    chance = random.Random(seed)  # noqa: S311  # the layouts are not secret
    reported = 0
    for _ in range(25):
        free = {f"c{number}": chance.choice((600, 1000)) for number in (1, 2, 3)}
        region = Region(*free.values())
        sizes = {client: {} for client in free}
        for job in "abcdefg":
            client = chance.choice(list(free))
            memory = chance.choice((100, 200, 300, 500))
            if memory <= free[client]:
                region.put(job, client, memory=memory)
                free[client] -= memory
                sizes[client][job] = memory

        for lost, jobs, _amounts in shortages_of(region.read()):
            reported += 1
            rooms = [memory for client, memory in free.items() if client != lost]
            assert not can_be_packed([sizes[lost][job] for job in jobs.split()], rooms)
    assert reported > 10


def can_be_packed(sizes, rooms):
    for choice in product(range(len(rooms)), repeat=len(sizes)):
        left = list(rooms)
        for position, size in zip(choice, sizes, strict=True):
            left[position] -= size
        if min(left) >= 0:
            return True
    return False


def test_region_with_room_is_not_judged_by_comparing_every_job_with_every_client(monkeypatch):
    region = Region(*[4000] * 100)
    for number in range(100):
        region.put(f"job{number}", f"c{number + 1}")
    comparisons = []
    monkeypatch.setattr(shortages, "may_fit", lambda *arguments: comparisons.append(arguments) or True)

    assert shortages_of(region.read()) == set()
    assert 100 <= len(comparisons) <= 300
