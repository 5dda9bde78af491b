"""Decoded answers of an agent: ``self``, ``members``, ``health`` and ``autopilot``.

A value that the agent did not send is None, an empty text or missing from its mapping. No default replaces it.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from enum import StrEnum

from nomad_exporter.nomad.rpc_errors import RpcError
from nomad_exporter.nomad.stats import Number


class Role(StrEnum):
    """A role of an agent. An agent can have both roles."""

    SERVER = "server"
    CLIENT = "client"


RAFT_STATES = ("Follower", "Candidate", "Leader", "Shutdown", "Unknown")
SUFFRAGES = ("Voter", "Nonvoter", "Staging")
MEMBER_STATUSES = ("alive", "leaving", "left", "failed")


@dataclass(frozen=True, slots=True)
class RaftServer:
    """A server in the Raft configuration. Below Raft protocol 3, ``id`` is the address."""

    suffrage: str
    id: str
    address: str


@dataclass(frozen=True, slots=True)
class Member:
    """A server in gossip."""

    name: str
    status: str = ""
    _: KW_ONLY
    id: str = ""
    address: str = ""
    """The server's RPC address, as ``host:port`` in Raft's notation."""
    region: str = ""
    datacenter: str = ""
    build: str = ""
    raft_version: str = ""
    protocol: int | None = None
    """The version of the memberlist protocol that the server speaks (``ProtocolCur``)."""
    delegate: int | None = None
    """The version of the Serf protocol that the server speaks (``DelegateCur``)."""
    expect: str = ""
    """The server's ``bootstrap_expect``, as the text of its gossip tag."""
    nonvoter: bool = False
    """Whether the server is configured to have no vote, or a vote only when its redundancy zone needs one."""

    @property
    def bootstrap_expect(self) -> int | None:
        """The number in ``expect``; None if the tag is missing or invalid."""
        return int(self.expect) if re.fullmatch(r"[0-9]{1,4}", self.expect) else None

    @property
    def is_given_up(self) -> bool:
        """Whether the server has failed or left according to gossip."""
        return self.status in ("failed", "left")


@dataclass(frozen=True, slots=True)
class AgentSelf:
    """The answer to ``GET /v1/agent/self``."""

    roles: frozenset[Role]
    _: KW_ONLY
    region: str = ""
    datacenter: str = ""
    node_name: str = ""
    """Empty if the agent's configuration sets no name. For a client, the poller then adds the name of its node."""
    pool: str = ""
    http_address: str = ""
    """The advertised address of the HTTP API, as ``host:port``."""
    rpc_address: str = ""
    """The advertised RPC address, as ``host:port``."""
    version: str = ""
    acl_enabled: bool | None = None
    tls_http: bool | None = None
    tls_rpc: bool | None = None
    tls_verify_https_client: bool | None = None
    tls_verify_server_hostname: bool | None = None
    has_telemetry: bool | None = None
    """Whether the agent serves its own telemetry to Prometheus."""
    bootstrap_expect: int | None = None
    heartbeat_grace: float = 0.0
    """A server's setting in seconds. As in Nomad, 0 stands for the default, here and in the next two fields."""
    min_heartbeat_ttl: float = 0.0
    failover_heartbeat_ttl: float = 0.0
    member: Member | None = None
    rpc_error: RpcError | None = None
    """Why a client without heartbeats cannot forward a request, if the poller has asked the client."""
    numbers: Mapping[str, Number] = field(default_factory=dict)
    """The known numeric stats by path, such as ``raft.commit_index``."""
    texts: Mapping[str, str] = field(default_factory=dict)
    """The known stats that are texts, by path. The Raft configuration is in ``configuration`` instead."""
    null_paths: frozenset[str] = frozenset()
    """The paths of known stats whose text stands for "no value", such as ``never``. See ``Stat.null_values``."""
    configuration: tuple[RaftServer, ...] | None = None
    """The servers in the Raft configuration, or None if the agent sent no valid configuration."""
    unknown: Mapping[str, str] = field(default_factory=dict)
    """The texts of stats that are not in ``stats.STATS``."""
    invalid_fields: tuple[str, ...] = ()
    """The fields that could not be decoded."""
    omitted: Mapping[str, int] = field(default_factory=dict)
    """How many values of each kind were left out because of a limit."""

    @property
    def node_id(self) -> str:
        """The node ID of a client. It is empty for an agent that is only a server."""
        return self.texts.get("client.node_id", "")

    @property
    def known_servers(self) -> list[str]:
        """The RPC addresses that a client tries. They are sorted, because the client rotates them after a failure."""
        return sorted(address for address in self.texts.get("client.known_servers", "").split(",") if address)

    @property
    def name(self) -> str:
        """The gossip name of a server. For a client, its node name, or its node ID if it has no name."""
        if self.member:
            return self.member.name
        return self.node_name or self.node_id

    @property
    def voters(self) -> tuple[RaftServer, ...]:
        """The voters of a server's Raft configuration."""
        return tuple(server for server in self.configuration or () if server.suffrage == "Voter")

    @property
    def is_leader(self) -> bool:
        """Whether the agent is the leader of its region."""
        return self.numbers.get("nomad.leader") == 1

    @property
    def leader_address(self) -> str:
        """The RPC address of the agent's leader. It is empty if the agent knows no leader."""
        return self.texts.get("nomad.leader_addr", "")

    @property
    def knows_no_leader(self) -> bool:
        """Whether the agent reports that it has no leader. False if the answer lacks that field."""
        return "nomad.leader_addr" in self.null_paths

    @property
    def leader_contact_age(self) -> Number:
        """The seconds since a server last heard from its leader. 0 if the server reports no such time."""
        return self.numbers.get("raft.last_contact", 0.0)


@dataclass(frozen=True, slots=True)
class Members:
    """The answer to ``GET /v1/agent/members``: the servers of all federated regions, sorted by name."""

    members: tuple[Member, ...]
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)
    """How many values of each kind were left out because of a limit."""
    is_partial: bool = False
    """Whether a member in the response was left out because it is invalid or beyond the limit."""


@dataclass(frozen=True, slots=True)
class Check:
    """Nomad's health check of one role."""

    ok: bool
    message: str


@dataclass(frozen=True, slots=True)
class HealthAnswer:
    """One answer to ``GET /v1/agent/health``: the HTTP status (200 or 500) and the check of each role."""

    status: int
    checks: Mapping[Role, Check]


@dataclass(frozen=True, slots=True)
class Health:
    """The answer to one health poll, from one or two requests."""

    plain: HealthAnswer
    """The answer without parameters."""
    stale: HealthAnswer
    """The answer with ``?stale``, for which the agent does not contact its leader."""
    _: KW_ONLY
    leader_reachable: bool | None = None
    """Whether the server reaches its leader, or None if the agent is not a server."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)

    @property
    def roles(self) -> frozenset[Role]:
        return frozenset(self.plain.checks)

    @property
    def server_check(self) -> Check | None:
        """The server's check that must reach the leader. None if the agent is not a server."""
        return self.plain.checks.get(Role.SERVER)


@dataclass(frozen=True, slots=True)
class AutopilotServer:
    """A server of the Raft configuration, with its health as determined by the leader."""

    id: str
    _: KW_ONLY
    name: str = ""
    address: str = ""
    healthy: bool = False
    voter: bool = False
    last_contact: str = ""
    """The time since the server's last contact with the leader, as Nomad formats it."""


@dataclass(frozen=True, slots=True)
class Autopilot:
    """The answer of a leader to ``GET /v1/operator/autopilot/health``: the health of each server of its region."""

    healthy: bool
    _: KW_ONLY
    failure_tolerance: int | None = None
    servers: tuple[AutopilotServer, ...] = ()
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)


ServerKey = tuple[str, str]
"""What identifies a server: the word ``id`` or ``address``, and the ID or the address."""


def server_key(server: RaftServer) -> ServerKey:
    """Return the key by which a server in the Raft configuration is found among the members of gossip."""
    if server.id == server.address:  # Below Raft protocol 3, the ID is the address.
        return "address", server.address
    # Only the ID counts, because a server whose disk was wiped returns at the same address with another ID.
    return "id", server.id


def member_keys(member: Member) -> tuple[ServerKey, ServerKey]:
    """Return the keys under which the Raft configuration can list a member of gossip."""
    return ("address", member.address), ("id", member.id)


def is_same_server(server: RaftServer, member: Member) -> bool:
    """Return whether a server in the Raft configuration and a member of gossip are the same server."""
    return server_key(server) in member_keys(member)


def find_own_server(agent_self: AgentSelf) -> RaftServer | None:
    """Return the agent's own server in its Raft configuration, or None if the server is not listed there."""
    member = agent_self.member
    if member is None:
        return None
    for server in agent_self.configuration or ():
        if is_same_server(server, member):
            return server
    return None


def is_nonvoter(agent_self: AgentSelf) -> bool:
    """Return whether the agent has no vote in its own Raft configuration. Without a configuration, return False."""
    if agent_self.configuration is None or agent_self.member is None:
        return False
    server = find_own_server(agent_self)
    return server is None or server.suffrage != "Voter"
