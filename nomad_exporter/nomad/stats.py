"""The stats of ``/v1/agent/self``: every key of Nomad 0.5 to 2.0, with its kind and its HELP text.

Nomad formats every stat as a text. The kind of a known stat is in ``STATS``. The kind of a stat that a later Nomad
adds is learned from its first unambiguous value (``learn``).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum

from nomad_exporter.base import durations

Number = int | float

GROUPS = ("nomad", "raft", "serf", "client", "runtime", "vault")

_NO_HEARTBEAT = "2562047h47m16.854775807s"
"""The longest Go duration, 292 years. Clients before 0.11.2 report it until their first heartbeat is answered."""

KINDS_LIMIT = 100
"""Maximum number of learned kinds for one agent. A new Nomad adds a handful of stats."""

_NUMBER = re.compile(r"-?[0-9]{1,20}(\.[0-9]{1,20})?")


class StatKind(StrEnum):
    """The type of a stat. The documentation shows these values."""

    NUMBER = "number"
    BOOL = "true or false"
    DURATION = "duration"
    TIME = "time"
    TEXT = "text"


@dataclass(frozen=True, slots=True)
class Stat:
    """One stat that Nomad is known to report. A value in ``null_values`` is treated as absent."""

    group: str
    key: str
    kind: StatKind
    help: str = ""
    null_values: frozenset[str] = frozenset()

    @property
    def path(self) -> str:
        return f"{self.group}.{self.key}"


STATS = (
    Stat("nomad", "server", StatKind.TEXT),
    Stat("nomad", "leader", StatKind.BOOL, "Whether this server is the leader of its region."),
    Stat("nomad", "leader_addr", StatKind.TEXT, null_values=frozenset({""})),
    Stat("nomad", "bootstrap", StatKind.BOOL, "Whether this server is configured as a cluster of one."),
    Stat(
        "nomad",
        "known_regions",
        StatKind.NUMBER,
        "Regions with at least one alive server, including this server's region.",
    ),
    Stat("raft", "state", StatKind.TEXT),
    Stat("raft", "term", StatKind.NUMBER, "Current Raft election term."),
    Stat("raft", "last_log_index", StatKind.NUMBER, "Index of the newest entry in the Raft log."),
    Stat("raft", "last_log_term", StatKind.NUMBER, "Term of the newest entry in the Raft log."),
    Stat("raft", "commit_index", StatKind.NUMBER, "Index of the newest Raft log entry known to be committed."),
    Stat(
        "raft",
        "applied_index",
        StatKind.NUMBER,
        "Index of the newest Raft log entry handed to the state machine, applied or not.",
    ),
    Stat(
        "raft",
        "fsm_pending",
        StatKind.NUMBER,
        "Batches of Raft entries that wait for the state machine (at most 128, then it is full).",
    ),
    Stat(
        "raft",
        "last_snapshot_index",
        StatKind.NUMBER,
        "Index of the newest entry in the newest Raft snapshot (0 without a snapshot).",
    ),
    Stat(
        "raft",
        "last_snapshot_term",
        StatKind.NUMBER,
        "Term of the newest entry in the newest Raft snapshot (0 without a snapshot).",
    ),
    Stat("raft", "protocol_version", StatKind.NUMBER, "Raft protocol version in use."),
    Stat("raft", "protocol_version_min", StatKind.NUMBER, "Lowest supported Raft protocol version."),
    Stat("raft", "protocol_version_max", StatKind.NUMBER, "Highest supported Raft protocol version."),
    Stat("raft", "snapshot_version_min", StatKind.NUMBER, "Lowest supported Raft snapshot version."),
    Stat("raft", "snapshot_version_max", StatKind.NUMBER, "Highest supported Raft snapshot version."),
    Stat("raft", "latest_configuration", StatKind.TEXT),
    Stat(
        "raft",
        "latest_configuration_index",
        StatKind.NUMBER,
        "Always 0 since Nomad 0.11; before, index of the Raft configuration in use.",
    ),
    Stat("raft", "raft_peers", StatKind.TEXT, null_values=frozenset({""})),
    Stat("raft", "num_peers", StatKind.NUMBER, "Other voters in the Raft configuration (also 0 on a nonvoter)."),
    Stat(
        "raft",
        "last_contact",
        StatKind.DURATION,
        "Time since this server last heard from the leader (0 on the leader).",
        frozenset({"never"}),
    ),
    Stat("raft", "logstore_backend", StatKind.TEXT, null_values=frozenset({""})),
    Stat("serf", "members", StatKind.NUMBER, "Servers of all regions known to gossip, including failed and left ones."),
    Stat("serf", "failed", StatKind.NUMBER, 'Servers with gossip status "failed".'),
    Stat("serf", "left", StatKind.NUMBER, 'Servers with gossip status "left".'),
    Stat(
        "serf", "health_score", StatKind.NUMBER, "Gossip health score of this server (0 is healthy, higher is slower)."
    ),
    Stat("serf", "member_time", StatKind.NUMBER, "Lamport clock of gossip membership changes."),
    Stat("serf", "event_time", StatKind.NUMBER, "Lamport clock of gossip events."),
    Stat("serf", "query_time", StatKind.NUMBER, "Lamport clock of gossip queries."),
    Stat("serf", "intent_queue", StatKind.NUMBER, "Gossip membership messages waiting to be sent."),
    Stat("serf", "event_queue", StatKind.NUMBER, "Gossip event messages waiting to be sent."),
    Stat("serf", "query_queue", StatKind.NUMBER, "Gossip query messages waiting to be sent."),
    Stat("serf", "encrypted", StatKind.BOOL, "Whether gossip is encrypted."),
    Stat("serf", "coordinate_resets", StatKind.NUMBER, "Resets of the gossip network coordinates."),
    Stat("client", "node_id", StatKind.TEXT, null_values=frozenset({""})),
    Stat("client", "known_servers", StatKind.TEXT),
    Stat(
        "client",
        "num_allocations",
        StatKind.NUMBER,
        "Allocations on this client, including terminal ones not yet garbage-collected.",
    ),
    Stat(
        "client",
        "last_heartbeat",
        StatKind.DURATION,
        "Time since the last answered heartbeat (before the first: since the agent started).",
        frozenset({_NO_HEARTBEAT}),
    ),
    Stat(
        "client",
        "heartbeat_ttl",
        StatKind.DURATION,
        "Heartbeat TTL set by the servers (absent until the client is registered).",
        frozenset({"0s"}),
    ),
    Stat("runtime", "kernel.name", StatKind.TEXT),
    Stat("runtime", "arch", StatKind.TEXT),
    Stat("runtime", "version", StatKind.TEXT),
    Stat("runtime", "max_procs", StatKind.NUMBER, "Threads that can run Go code at the same time (GOMAXPROCS)."),
    Stat("runtime", "goroutines", StatKind.NUMBER, "Goroutines in the agent."),
    Stat("runtime", "cpu_count", StatKind.NUMBER, "CPUs available to the agent."),
    Stat("vault", "tracked_for_revoked", StatKind.NUMBER, "Vault tokens waiting to be revoked."),
    Stat("vault", "token_ttl", StatKind.DURATION, "Remaining TTL of the server's Vault token.", frozenset({"0s"})),
    Stat("vault", "token_expire_time", StatKind.TIME, "Expiry time of the server's Vault token.", frozenset({""})),
    Stat(
        "vault",
        "token_last_renewal_time",
        StatKind.TIME,
        "Time of the last renewal of the server's Vault token.",
        frozenset({""}),
    ),
    Stat(
        "vault",
        "token_next_renewal_time",
        StatKind.TIME,
        "Time of the next renewal of the server's Vault token.",
        frozenset({""}),
    ),
)


def _parse_number(text: str) -> Number:
    if not _NUMBER.fullmatch(text):
        raise ValueError("must be a number")
    if "." in text:
        return float(text)
    return int(text)


def _parse_bool(text: str) -> Number:
    if text not in {"true", "false"}:
        raise ValueError("must be true or false")
    return int(text == "true")


def _parse_time(text: str) -> Number:
    time = datetime.fromisoformat(text)
    if time.tzinfo is None:
        raise ValueError("must be a time with a time zone")
    return time.timestamp()


_PARSERS = {
    StatKind.NUMBER: _parse_number,
    StatKind.BOOL: _parse_bool,
    StatKind.DURATION: durations.seconds,
    StatKind.TIME: _parse_time,
}


def read(kind: StatKind, text: str) -> Number:
    """Parse ``text`` as a number: a duration in seconds, a time as Unix time, a boolean as 0 or 1.

    Raises ValueError if the text is not of this kind.
    """
    return _PARSERS[kind](text)


def infer_kind(text: str) -> StatKind | None:
    """Return the kind of an unknown stat with this value, or None if the value does not determine the kind."""
    if text == "0":  # Go formats a duration of zero like this, too.
        return None
    for kind in (StatKind.NUMBER, StatKind.BOOL, StatKind.DURATION):
        try:
            read(kind, text)
        except ValueError:
            continue
        return kind
    return None


def learn(kinds: Mapping[str, StatKind], unknown: Mapping[str, str]) -> Mapping[str, StatKind]:
    """Return the ``kinds`` learned so far, extended by the kinds of the ``unknown`` stats (path to text).

    A learned kind never changes. Nothing more is learned once there are ``KINDS_LIMIT`` kinds.
    """
    if len(kinds) >= KINDS_LIMIT:  # An agent that sends new keys at every poll must not fill the memory.
        return kinds
    new_kinds = {}
    for path, text in unknown.items():
        if path in kinds:
            continue
        kind = infer_kind(text)
        if kind:
            new_kinds[path] = kind
    if not new_kinds:
        return kinds
    return {**kinds, **new_kinds}
