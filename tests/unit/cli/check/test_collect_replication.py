"""The second poll of a check: only for a server that seems behind its leader, a second after the leader's answer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.collect import collect, poll_again, poll_leaders
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF, Reply
from tests.support.answers import AGENT, FakeClock, FakeWire, self_body

LEADER_HOST = "10.0.0.1"


class Server(FakeWire):
    """A server that reports ``indexes`` as its newest entry, one for each poll, the last one from then on."""

    def __init__(self, name: str, *indexes: int, host: str = "") -> None:
        super().__init__({})
        self.agent = replace(AGENT, name=name, address=Address("http", host or f"{name}.example.org", 4646))
        self._is_leader, self._indexes = name == "leader", list(indexes)

    def get(self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False) -> Reply:
        index = self._indexes.pop(0) if len(self._indexes) > 1 else self._indexes[0]
        self.requests.append((path, seconds))
        raft = {name: str(index) for name in ("last_log_index", "commit_index", "applied_index")}
        raft["latest_configuration"] = f"[{{Suffrage:Voter ID:id-1 Address:{LEADER_HOST}:4647}}]"
        nomad = {"leader": str(self._is_leader).lower(), "leader_addr": f"{LEADER_HOST}:4647"}
        return Reply(200, self_body({"nomad": nomad, "raft": raft}))


def polled(clock: FakeClock, *servers: Server) -> list[Snapshot]:
    return collect({server.agent: server for server in servers}, (SELF,), clock, 4.0)


def checked(*servers: Server, seconds: float = 4.0) -> tuple[Sequence[Snapshot], float]:
    """Return the snapshots after all polls of a check, and how long it slept."""
    clock = FakeClock()
    began = clock()
    wires = {server.agent: server for server in servers}
    fleet = poll_again(polled(clock, *servers), wires.__getitem__, clock, clock.advance, began + seconds)
    return fleet, clock().since(began)


def lagging(fleet: Sequence[Snapshot]) -> dict[str, int]:
    return {snapshot.agent.name: snapshot.replication.lagging_answers for snapshot in fleet}


def test_servers_that_keep_up_are_polled_once() -> None:
    servers = Server("leader", 8), Server("s2", 8), Server("s3", 9)
    fleet, slept = checked(*servers)

    assert (lagging(fleet), slept) == ({"leader": 0, "s2": 0, "s3": 0}, 0)
    assert [len(server.requests) for server in servers] == [1, 1, 1]


def test_server_that_stores_nothing_still_lacks_entries_after_a_second() -> None:
    fleet, slept = checked(Server("leader", 8, 9), Server("s2", 2), Server("s3", 8))

    assert (lagging(fleet), slept) == ({"leader": 0, "s2": 1, "s3": 0}, 1)


def test_follower_of_a_busy_leader_has_the_entries_after_a_second() -> None:
    fleet, _ = checked(Server("leader", 5000, 10000), Server("s2", 4990, 9990))

    assert lagging(fleet) == {"leader": 0, "s2": 0}
    assert [snapshot.replication.is_compared for snapshot in fleet] == [False, True]


def test_nothing_is_polled_again_without_time_for_it() -> None:
    late = Server("s2", 2)
    _, slept = checked(Server("leader", 8), late, seconds=0.9)

    assert (len(late.requests), slept) == (1, 0)


# The leader of a server that is checked alone.


def leaders_polled(*others: Agent) -> set[str]:
    """Return the names of the agents that are polled beside a follower."""
    clock, follower = FakeClock(), Server("s2", 2)
    agents = (follower.agent, *others)
    found = poll_leaders(polled(clock, follower), agents, lambda agent: Server(agent.name, 8), clock, clock() + 4.0)
    return {snapshot.agent.name for snapshot in found}


def test_leader_is_polled_at_the_host_that_the_server_names() -> None:
    others = Server("s1", 8, host=LEADER_HOST).agent, Server("s3", 8, host="10.0.0.3").agent

    assert leaders_polled(*others) == {"s1"}


def test_leader_without_a_known_host_is_one_of_the_servers_of_the_cluster() -> None:
    s1, s3, c1 = (Server(name, 8).agent for name in ("s1", "s3", "c1"))
    client, stranger = replace(c1, roles=frozenset({Role.CLIENT})), replace(s3, name="x1", cluster="other")

    assert leaders_polled(s1, s3, client, stranger) == {"s1", "s3"}
