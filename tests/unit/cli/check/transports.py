"""Fake transports to the agents that a check polls, and the replies on them."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, SOURCES, Reply
from nomad_exporter.nomad.sources.health import STALE_PATH
from tests.support.answers import AGENT, REFUSED, FakeTransport, recorded, self_body

FOLLOWER, LEADER, CLIENT = "2.0.5/healthy/s1-follower", "2.0.5/healthy/s2-leader", "2.0.5/healthy/c1-client"


def replies(name: str) -> dict[str, Reply | Failure]:
    """Return the recorded reply of an agent on each path; recordings do not include autopilot."""
    recordings: dict[str, Reply | Failure] = {source.path: REFUSED for source in SOURCES}
    for path in (SELF.path, MEMBERS.path, HEALTH.path, STALE_PATH):
        recordings[path] = REFUSED if (path, name) == (MEMBERS.path, CLIENT) else recorded(name, path)
    return recordings


NO_HEALTH = dict.fromkeys((STALE_PATH, HEALTH.path), Reply(404, b"404 page not found\n"))

LEADER_HOST = "10.0.0.1"


class Server(FakeTransport):
    """A server that reports ``indexes`` as its newest entry, one for each poll, the last one from then on."""

    def __init__(self, name: str, *indexes: int, host: str = "") -> None:
        super().__init__({})
        self.agent = replace(AGENT, name=name, address=Address("http", host or f"{name}.example.org", 4646))
        self._is_leader, self._indexes = name == "leader", list(indexes)

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply:
        index = self._indexes.pop(0) if len(self._indexes) > 1 else self._indexes[0]
        self.requests.append((path, seconds))
        raft = {name: str(index) for name in ("last_log_index", "commit_index", "applied_index")}
        raft["latest_configuration"] = f"[{{Suffrage:Voter ID:id-1 Address:{LEADER_HOST}:4647}}]"
        nomad = {"leader": str(self._is_leader).lower(), "leader_addr": f"{LEADER_HOST}:4647"}
        return Reply(200, self_body({"nomad": nomad, "raft": raft}))
