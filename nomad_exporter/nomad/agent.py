"""A monitored agent: its name, its address, and the credentials and TLS settings for it."""

from __future__ import annotations

import re
from base64 import b64encode
from collections import Counter
from collections.abc import Container, Iterable
from dataclasses import KW_ONLY, dataclass, field
from functools import lru_cache
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import Literal

from nomad_exporter.nomad.models import Role, ServerKey

Scheme = Literal["http", "https", "unix"]

DEFAULT_CLUSTER = "default"
"""Value of the label ``nomad_cluster`` if no cluster is configured."""

AgentKey = tuple[str, str]
"""What identifies an agent: the labels ``nomad_cluster`` and ``agent``."""

RECOVERY_ANSWERS = 20
"""The number of answers in a row with one ID after which an address counts as that of one agent again."""


@dataclass(frozen=True, slots=True)
class Secret:
    """A text that is masked in every page, log line and ``repr``."""

    _text: str = field(repr=False)

    def reveal(self) -> str:
        """Return the text, for request headers and checks of its form only."""
        return self._text

    def to_header(self) -> str:
        """Return the value of a header for basic authentication with the text ``user:password``."""
        return "Basic " + b64encode(self._text.encode(errors="surrogateescape")).decode()

    def __repr__(self) -> str:
        return "Secret(********)"

    __str__ = __repr__


@dataclass(frozen=True, slots=True)
class Address:
    """The address of an agent's HTTP API: a TCP host and port, or the path of a Unix socket."""

    scheme: Scheme
    host: str = ""
    port: int = 0
    path: str = ""

    @property
    def http_host(self) -> str:
        """The host for HTTP and TLS, without the zone of an IPv6 address: only this machine knows the zone."""
        return self.host.partition("%")[0]

    @property
    def ip(self) -> IPv4Address | IPv6Address | None:
        """The IP address, an IPv4 address in IPv6 as IPv4; None for a host name or a Unix socket."""
        return _parse_ip(self.http_host)

    @property
    def is_local(self) -> bool:
        """Whether the address is a Unix socket or a loopback address."""
        if ip := self.ip:
            return ip.is_loopback
        return self.scheme == "unix" or self.host == "localhost" or self.host.endswith(".localhost")

    @property
    def host_port(self) -> str:
        """``host:port`` in Nomad's notation, with an IPv6 host in brackets; for a Unix socket, its path."""
        if self.scheme == "unix":
            return self.path
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port}"

    def __str__(self) -> str:
        return f"{self.scheme}://{self.host_port.replace('%', '%25') if self.host else self.path}"


@lru_cache(1 << 15)  # Each scrape and each discovery looks at the address of every agent.
def _parse_ip(host: str) -> IPv4Address | IPv6Address | None:
    try:
        ip = ip_address(host)
    except ValueError:
        return None
    return getattr(ip, "ipv4_mapped", None) or ip


_HOST_PORT = re.compile(r"(?:\[([0-9a-f:.]{2,45})\]|([a-z0-9_.-]{1,253})):([0-9]{1,5})")

# The last label begins with a letter: resolvers read "0x7f.1" and "2130706433" as IP addresses.
_HOST_NAME = re.compile(r"([a-z0-9_-]+\.)*[a-z][a-z0-9_-]*")


@lru_cache(1 << 15)  # Likewise.
def advertised_address(scheme: Scheme, host_port: str) -> Address | None:
    """Return the address that an agent advertises as ``host:port``; None unless the text names one machine."""
    found = _HOST_PORT.fullmatch(host_port.lower())
    if not (found and 0 < int(found[3]) <= 65535):
        return None
    address = Address(scheme, found[1] or found[2].removesuffix("."), int(found[3]))
    is_usable = not ip.is_unspecified if (ip := address.ip) else _HOST_NAME.fullmatch(address.host)
    return address if is_usable else None


@dataclass(frozen=True, slots=True, kw_only=True)
class Tls:
    """TLS settings for one agent, with the meaning that they have for Nomad's own client."""

    ca_file: Path | None = None
    """Takes precedence over ``ca_path``. Without either, the system's root certificates are trusted."""
    ca_path: Path | None = None
    cert_file: Path | None = None
    key_file: Path | None = None
    server_name: str | None = None
    skip_verify: bool = False


@dataclass(frozen=True, slots=True)
class Credentials:
    """The credentials that the exporter sends to one agent."""

    token: Secret | None = None
    token_file: Path | None = None
    """Takes precedence over ``token``, and is read again while the exporter runs."""
    basic_auth: Secret | None = None
    """``user:password``, for a proxy in front of the agent."""


@dataclass(frozen=True, slots=True)
class Proxy:
    """An HTTP proxy; ``basic_auth`` is ``user:password`` for the proxy itself."""

    address: Address
    basic_auth: Secret | None = None


@dataclass(frozen=True, slots=True)
class Registration:
    """What the servers report about an agent: a member of gossip, or a node. What they did not report is empty."""

    role: Role
    id: str
    """The Raft ID of a server, or the node ID of a client."""
    name: str
    """The gossip name of a server, or the node name of a client."""
    _: KW_ONLY
    status: str = ""
    """The status in gossip, or that of the node."""
    rpc_address: str = ""
    datacenter: str = ""
    pool: str = ""
    version: str = ""

    @property
    def server_keys(self) -> tuple[ServerKey, ServerKey]:
        """What can identify a server in the Raft configuration."""
        return ("address", self.rpc_address), ("id", self.id)

    @property
    def is_given_up(self) -> bool:
        """Whether the servers have lost contact with the agent."""
        return self.status in ("failed", "left", "down", "disconnected")


@dataclass(frozen=True, slots=True)
class Agent:
    """A monitored Nomad agent."""

    name: str
    """The label ``agent``."""
    address: Address
    credentials: Credentials = Credentials()
    tls: Tls = Tls()
    cluster: str = DEFAULT_CLUSTER
    """The label ``nomad_cluster``."""
    labels: tuple[tuple[str, str], ...] = ()
    """Names and values that ``nomad_exporter_agent_info`` exports for joins."""
    _: KW_ONLY
    roles: frozenset[Role] = frozenset()
    """The configured roles, which count until the agent answers."""
    region: str = ""
    """The configured region, likewise."""
    proxy: Proxy | None = None
    is_discovered: bool = False
    """Whether discovery found the agent. Otherwise the configuration lists it."""
    id: str = ""
    """The Raft ID or the node ID of a discovered agent. With another ID, it is another agent."""
    registration: Registration | None = field(default=None, compare=False)
    """What the servers report about a discovered agent. For a listed agent, about the server that it is meant to be.

    It is not compared, so that an agent keeps its connections and its polls when its status changes.
    """

    @property
    def key(self) -> AgentKey:
        return self.cluster, self.name

    @property
    def is_client(self) -> bool:
        """Whether the agent is discovered or configured as a client only, by its role or its ``server_name``.

        Such an agent never counts as a server, whatever it claims.
        """
        if self.roles:
            return self.roles == {Role.CLIENT}
        name = self.tls.server_name or ""
        return name.startswith("client.") and name.endswith(".nomad")


def name_in_region(name: str, region: str) -> str:
    """Return the name of an agent in a cluster of several regions: as in gossip, such as ``s1.east``."""
    return f"{name}.{region}"


def shared_names(agents: Iterable[Agent]) -> frozenset[str]:
    """Return the names that agents of several clusters have."""
    return frozenset(name for name, number in Counter(agent.name for agent in agents).items() if number > 1)


def unique_name(key: AgentKey, shared: Container[str]) -> str:
    """Return the name of an agent for people; one of the ``shared`` names has its cluster, as in ``lab/s1``."""
    cluster, name = key
    return f"{cluster}/{name}" if name in shared else name
