"""Which dead servers a region still needs, and what the exporter says if it cannot tell."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.discovery.inventory import Server, Servers
from nomad_exporter.discovery.server_search import with_missing_servers
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.models import Member
from nomad_exporter.problems.kinds import Kind
from nomad_sim.versions import VERSIONS
from tests.support.clusters import calm_cluster, elected_cluster, pass_time, server_setups
from tests.support.discovery import Watcher

BOTH_STATUSES = pytest.mark.parametrize("version", ["1.10", "2.0"], ids=["left", "failed"])


def found(text, status):
    """Return the servers of a region that expects three. ``a`` is alive, and ``a-`` is dead and has no vote.

    ``a!`` is a dead voter, ``a?`` a voter that gossip lacks, and ``d@a`` is alive at the address of ``a``.
    """
    by_name = {}
    for word in text.split():
        name, mark = word[0], word[1:2]
        own_status = {"-": status, "!": "failed"}.get(mark, "alive")
        member = Member(name, own_status, id=name, address=f"{word[2:] or name}:4647", expect="3")
        if mark != "?":
            by_name[name] = Server(member, None)
    return Servers(by_name, frozenset(("id", word[0]) for word in text.split() if not word.endswith("-")))


ROUNDS = {
    "one dead server at the start": (["a b c-"], "c", "", 0),
    "as many dead servers as the region lacks": (["a b- c-"], "bc", "", 0),
    "more dead servers than that": (["a b c- x- y-"], "", "cxy", 1),
    "candidates stay candidates": (["a b c- x-", "a b c- x-"], "", "cx", 1),
    "last candidate in gossip": (["a b c- x-", "a b c-"], "c", "", 0),
    "candidate returns": (["a b c- x-", "a b c x-", "a b c- x-"], "c", "", 0),
    "death beside candidates": (["a b c- x-", "a b! c- x-"], "b", "cx", 1),
    "dead voter explains the lack": (["a b c! x-", "a b c- x-"], "c", "", 0),
    "voter outside gossip explains the lack": (["a b c? x-"], "", "", 1),
    "successor at the same address": (["a d@x c- x-"], "c", "", 0),
    "replaced server is first listed late": (["a b c-", "a b c- x-"], "c", "", 0),
    "forgotten before the start": (["a b"], "", "", 1),
    "forgotten later": (["a b c-", "a b", "a b"], "c", "", 0),
    "forgotten beside a replaced server": (["a b c x-", "a b c- x-", "a b x-"], "c", "", 0),
    "pruned while it is a voter": (["a b c", "a b c?", "a b"], "c", "", 0),
    "forgotten and then replaced": (["a b c-", "a b", "a b d"], "", "", 0),
    "one of two is replaced and pruned": (["a b- c-", "a c- d"], "c", "", 0),
}


@pytest.mark.parametrize("status", ["left", "failed"])
@pytest.mark.parametrize(("rounds", "missing", "candidates", "unnamed"), ROUNDS.values(), ids=ROUNDS)
def test_missing_servers(rounds, missing, candidates, unnamed, status):
    servers = Servers()
    for text in rounds:
        servers = with_missing_servers(found(text, status), servers)

    dead = {each.name for each in servers.members if each.status != "alive" and not servers.is_removed(each)}
    assert (dead, servers.candidates, servers.unnamed_count) == (set(missing), set(candidates), unnamed)


def after_three_replacements(version):
    """Return a watcher that has seen s4, s5 and s6 replace s2, s3 and s4. Gossip still lists the old servers."""
    watcher = Watcher(cluster=calm_cluster(version=VERSIONS[version])).run()
    first = watcher.cluster.world.agents["s1.global"].setup
    for old, new in (2, 4), (3, 5), (4, 6):
        watcher.cluster.add(replace(first, name=f"s{new}", id=f"id-s{new}", host=f"127.0.1.{new}"))
        watcher.run().cluster.kill(f"s{old}.global")
        watcher.run(3)
    assert watcher.names == "s1 s5 s6"
    return watcher


def root_faults(watcher):
    return [problem for problem in watcher.faults() if problem.cause is None]


@pytest.mark.ci
@BOTH_STATUSES
def test_restarted_exporter_names_the_candidates_after_three_replacements_and_a_death(version):
    watcher = after_three_replacements(version)
    watcher.cluster.kill("s6.global")
    assert [(each.kind, each.name) for each in root_faults(watcher.run(3))] == [(Kind.AGENT_SILENT, "s6")]

    restarted = Watcher(cluster=watcher.cluster).run(2)

    (problem,) = root_faults(restarted)
    assert (restarted.names, problem.kind) == ("s1 s5", Kind.VOTERS_MISSING)
    assert problem.message == (
        "The cluster default/global has 2 alive servers, but its bootstrap_expect is 3. It lacks 1 of s2.global, "
        "s3.global, s4.global, s6.global. Gossip does not tell a dead server from a replaced one."
    )
    assert restarted.get("/health/ready?cluster=default").status_code == 503
    assert restarted.get("/health/ready?agent=s1").status_code == 200
    assert restarted.get("/health/quorum?agent=s1").status_code == 503

    watcher.cluster.start("s6.global")
    assert (restarted.run(2).names, restarted.faults()) == ("s1 s5 s6", [])


@pytest.mark.ci
def test_candidate_that_is_listed_is_the_missing_server():
    cluster = after_three_replacements("1.10").cluster
    cluster.kill("s6.global")
    pass_time(cluster, 90)

    restarted = Watcher(cluster=cluster, listed=[Agent("s6", Address("http", "127.0.1.6", 4646))]).run(2)

    faults = {each.kind: each.name for each in restarted.faults()}
    assert faults[Kind.AGENT_SILENT] == "s6"
    assert Kind.VOTERS_MISSING not in faults


@pytest.mark.ci
def test_candidate_that_is_only_cut_off_is_the_missing_server():
    cluster = after_three_replacements("1.10").cluster
    cluster.partition("s6.global", cluster.world.agents)
    pass_time(cluster, 90)

    restarted = Watcher(cluster=cluster).run(3)

    assert [(each.kind, each.name) for each in root_faults(restarted)] == [(Kind.AGENT_NOT_READY, "s6")]


@pytest.mark.ci
@BOTH_STATUSES
def test_dead_server_stays_a_problem_when_gossip_forgets_it(version):
    watcher = Watcher(cluster=calm_cluster(version=VERSIONS[version])).run()
    watcher.cluster.kill("s3.global")
    watcher.run(3).cluster.force_leave("s1.global", "s3.global", prune=True)

    assert [(each.kind, each.name) for each in root_faults(watcher.run(3))] == [(Kind.AGENT_SILENT, "s3")]
    assert watcher.get("/health/ready?cluster=default").status_code == 503
    assert [each.kind for each in root_faults(Watcher(cluster=watcher.cluster).run())] == [Kind.VOTERS_MISSING]


def watch_servers(count):
    """Return a watcher of ``count`` servers that expect three, and their setups."""
    setups = [replace(setup, bootstrap_expect=3) for setup in server_setups(count)]
    return Watcher(cluster=elected_cluster(*setups)).run(), setups


@pytest.mark.ci
def test_server_that_has_left_and_returned_replaces_no_other_server():
    watcher, _ = watch_servers(5)
    watcher.cluster.leave("s5.global")
    assert "s5" not in watcher.run(2).agents
    watcher.cluster.start("s5.global")
    watcher.run(2).cluster.kill("s4.global")

    assert [(each.kind, each.name) for each in root_faults(watcher.run(4))] == [(Kind.AGENT_SILENT, "s4")]


@pytest.mark.ci
@pytest.mark.parametrize("stop", ["kill", "leave"])
def test_new_server_replaces_an_old_one_although_it_has_rebooted(stop):
    watcher, setups = watch_servers(3)
    watcher.cluster.add(replace(setups[1], name="s4", id="new-s4", host="127.0.1.4"))
    getattr(watcher.run(2).cluster, stop)("s4.global")
    watcher.run(3).cluster.start("s4.global")
    watcher.run(3).cluster.kill("s3.global")

    assert watcher.run(4).names == "s1 s2 s4"


@pytest.mark.ci
def test_new_server_with_the_name_of_one_that_has_left_replaces_another_server():
    watcher, setups = watch_servers(4)
    watcher.cluster.leave("s4.global")
    assert "s4" not in watcher.run(2).agents
    watcher.cluster.add(replace(setups[3], id="new-s4", host="127.0.1.5"))
    watcher.run(3).cluster.kill("s3.global")

    assert watcher.run(4).names == "s1 s2 s4"


@pytest.mark.ci
def test_server_that_has_left_and_returned_is_not_replaced_by_an_older_server():
    watcher, setups = watch_servers(3)
    for number in (4, 5):
        watcher.cluster.add(replace(setups[1], name=f"s{number}", id=f"new-s{number}", host=f"127.0.1.{number}"))
        watcher.run(2)
    watcher.cluster.leave("s5.global")
    watcher.run(2).cluster.start("s5.global")
    watcher.run(2).cluster.kill("s5.global")

    assert [(each.kind, each.name) for each in root_faults(watcher.run(4))] == [(Kind.AGENT_SILENT, "s5")]


@pytest.mark.ci
def test_server_that_has_left_when_it_is_first_seen_is_not_replaced_by_an_older_server():
    watcher, setups = watch_servers(3)
    watcher.cluster.add(replace(setups[1], name="s4", id="new-s4", host="127.0.1.4"))
    watcher.run(4).cluster.add(replace(setups[1], name="s5", id="new-s5", host="127.0.1.5"))
    pass_time(watcher.cluster, 3)
    watcher.cluster.leave("s5.global")
    watcher.run(2).cluster.start("s5.global")
    watcher.run(2).cluster.kill("s5.global")

    assert [(each.kind, each.name) for each in root_faults(watcher.run(4))] == [(Kind.AGENT_SILENT, "s5")]
