"""Machines that share a node ID are one problem, and a node that has only moved is none."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.discovery.clones import MAX_ASKED, SILENCE_SECONDS, SUSPICION_SECONDS
from nomad_exporter.discovery.log import log_discoveries
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.problems.kinds import Kind
from tests.support.clusters import pass_time
from tests.support.discovery import Watcher, seed

NODE_ID, FIRST, SECOND = "id-global-c1", "127.0.1.101", "127.0.1.201"


class Cloning(Watcher):
    """A watcher whose list of nodes shows the machine that is ``registered`` in the place of c1."""

    def __init__(self, **settings):
        super().__init__(**settings)
        self.run()
        self.registered = None
        self.tamper = self._rewrite

    def _rewrite(self, path, reply):
        if isinstance(reply, Failure):
            return reply
        # The simulator has one node for each machine, so its clone is an agent that the servers do not know.
        body = reply.body.replace(b"new-clone", NODE_ID.encode())
        if path.startswith("/v1/nodes") and self.registered:
            name, host = self.registered
            body = body.replace(b'"c1"', f'"{name}"'.encode()).replace(FIRST.encode(), host.encode())
        return replace(reply, body=body)

    def register(self, name, host):
        """Let the machine at ``host`` register with the ID of c1, and run a round."""
        self.registered = name, host
        self.cluster.set_eligibility("c2", False)  # This moves the index of the list.
        self.cluster.set_eligibility("c2", True)
        return self.run()

    def clone(self, name="clone"):
        self.join("clone", SECOND, servers=())
        return self.register(name, SECOND)

    @property
    def kinds(self):
        return [problem.kind for problem in self.faults()]


@pytest.mark.parametrize("name", ["clone", "c1"])
def test_clone_is_a_problem_that_names_both_machines(name):
    watcher = Cloning().clone(name)

    (problem,) = [problem for problem in watcher.faults() if problem.kind is Kind.NODE_ID_SHARED]
    assert problem.message == (
        "The servers list only one machine for each node ID, so discovery misses "
        f"c1 at http://{FIRST}:4646 (same ID {NODE_ID} as {name} at http://{SECOND}:4646)."
    )


@pytest.mark.ci
def test_clone_of_a_listed_client_is_found():
    assert Kind.NODE_ID_SHARED in Cloning(listed=[Agent("mine", Address("http", FIRST, 4646))]).clone().kinds


@pytest.mark.ci
def test_machines_that_take_turns_are_one_problem_and_one_warning(caplog):
    watcher = Cloning()
    keys = []
    for step in (watcher.clone, lambda: watcher.register("c1", FIRST), lambda: watcher.register("clone", SECOND)):
        before = watcher.shown
        log_discoveries([before], [step().shown])
        keys += [problem.key for problem in watcher.faults() if problem.kind is Kind.NODE_ID_SHARED]

    assert keys == [keys[0]] * 3
    assert caplog.text.count("machines share a node ID") == 1


def test_displaced_machine_is_not_restarted_by_its_liveness_probe():
    watcher = Cloning().clone()

    assert watcher.get("/health/live?agent=c1").status_code == 200
    assert b"shares its node ID" in watcher.get("/health/ready?agent=c1").body


@pytest.mark.ci
def test_problem_outlasts_a_reboot_and_ends_when_the_machine_is_gone():
    watcher = Cloning().clone()
    watcher.cluster.kill("c1")
    assert Kind.NODE_ID_SHARED in watcher.run().kinds

    pass_time(watcher.cluster, SILENCE_SECONDS)
    assert Kind.NODE_ID_SHARED not in watcher.run().kinds


@pytest.mark.ci
def test_problem_ends_when_the_machine_has_a_new_id():
    watcher = Cloning().clone()
    watcher.join("c1", FIRST)

    assert Kind.NODE_ID_SHARED not in watcher.run().kinds


@pytest.mark.ci
def test_machine_that_answers_at_its_old_and_its_new_address_is_no_clone():
    watcher = Watcher().run()
    watcher.join("c1", SECOND, id=NODE_ID)
    transport = watcher.transport
    watcher.transport = lambda agent: transport(seed(SECOND).agent if agent.address.host == FIRST else agent)

    assert watcher.run(2).faults() == []


@pytest.mark.ci
def test_few_former_addresses_are_asked_in_a_round_and_none_for_long():
    watcher = Watcher()
    numbers = range(MAX_ASKED + 1)
    for number in numbers:
        watcher.join(f"n{number}", f"127.0.2.{number}")
    watcher.run()
    for number in numbers:
        watcher.join(f"n{number}", f"127.0.3.{number}")
    pass_time(watcher.cluster, SUSPICION_SECONDS)

    asked = []
    for _ in range(4):
        watcher.requests.clear()
        watcher.discover()
        asked.append(sum(host.startswith("127.0.2.") for host, _ in watcher.requests))
        pass_time(watcher.cluster, SUSPICION_SECONDS)
    assert asked == [MAX_ASKED, MAX_ASKED, 1, 0]


@pytest.mark.ci
@pytest.mark.parametrize("rules", [{"servers_only": True}, {"filter": 'Name == "c2"'}, {"allow": ["127.0.1.0/30"]}])
def test_clone_that_a_reload_excludes_is_not_asked(rules):
    watcher = Cloning().clone().reload(seed(**rules))
    watcher.requests.clear()

    assert FIRST not in dict(watcher.run().requests)
