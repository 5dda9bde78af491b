"""A monitored agent: its name, its address, and the credentials and TLS settings for it."""

from __future__ import annotations

import re
from base64 import b64encode
from collections import Counter
from collections.abc import Container, Iterable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from functools import lru_cache
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import Literal, NamedTuple

from nomad_exporter.base.certificates import Chain
from nomad_exporter.nomad.models import Role, ServerKey

Scheme = Literal["http", "https", "unix"]

Issuer = Literal["Nomad", "Consul"]
"""The program whose ACL token a text is meant to be."""

DEFAULT_CLUSTER = "default"
"""Value of the label ``nomad_cluster`` if no cluster is configured."""

AgentKey = tuple[str, str]
"""What identifies an agent: the labels ``nomad_cluster`` and ``agent``."""

UNKNOWN_REGION = "unknown"
"""Stands for an agent's region if the agent, the configuration and the rest of its cluster all fail to name it."""


class RegionKey(NamedTuple):
    """What identifies a region: the labels ``nomad_cluster`` and ``nomad_region``."""

    cluster: str
    name: str

    @property
    def full_name(self) -> str:
        """The cluster and the region, as in ``prod/global``, for the lines and fields that programs read."""
        return f"{self.cluster}/{self.name}"

    @property
    def place(self) -> str:
        """The name for people. It lacks the region if that is not known, or has the same name as the cluster."""
        if self.name in ("", UNKNOWN_REGION, self.cluster):
            return self.cluster
        return self.full_name


RECOVERY_ANSWERS = 20
"""How many answers in a row must have the same ID to prove that only one agent answers at an address.

This proof is needed after several agents have answered there in turn, as they do behind a load balancer.
"""


@dataclass(frozen=True, slots=True)
class Secret:
    """A text that is masked in every page, log line and ``repr``."""

    _text: str = field(repr=False)

    def reveal(self) -> str:
        """Return the text. Use it only for request headers and for checks of its form."""
        return self._text

    def to_header(self) -> str:
        """Return the header value for basic authentication. The text must be ``user:password``."""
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
        """The host for HTTP and TLS. It lacks the zone of an IPv6 address, which only this machine knows."""
        return self.host.partition("%")[0]

    @property
    def ip(self) -> IPv4Address | IPv6Address | None:
        """The IP address, or None for a host name or a Unix socket. An IPv4-mapped IPv6 address becomes IPv4."""
        return _parse_ip(self.http_host)

    @property
    def is_local(self) -> bool:
        """Whether the address is a Unix socket or a loopback address."""
        ip = self.ip
        if ip:
            return ip.is_loopback
        return self.scheme == "unix" or self.host == "localhost" or self.host.endswith(".localhost")

    @property
    def host_port(self) -> str:
        """``host:port`` in Nomad's notation, with an IPv6 host in brackets, or the path of a Unix socket."""
        if self.scheme == "unix":
            return self.path
        return join_host_port(self.host, self.port)

    def __str__(self) -> str:
        if not self.host:
            return f"{self.scheme}://{self.path}"
        escaped = self.host_port.replace("%", "%25")  # The percent sign begins the zone of an IPv6 address.
        return f"{self.scheme}://{escaped}"


def join_host_port(host: str, port: int | str) -> str:
    """Return ``host:port`` as Nomad and Raft write it, with an IPv6 host in brackets."""
    if ":" in host:
        return f"[{host}]:{port}"
    return f"{host}:{port}"


@lru_cache(1 << 16)  # Each scrape and each discovery looks at the address of every agent.
def _parse_ip(host: str) -> IPv4Address | IPv6Address | None:
    try:
        ip = ip_address(host)
    except ValueError:
        return None
    if isinstance(ip, IPv6Address) and ip.ipv4_mapped:
        return ip.ipv4_mapped
    return ip


_HOST_PORT = re.compile(r"(?:\[([0-9a-f:.]{2,45})\]|([a-z0-9_.-]{1,253})):([0-9]{1,5})")

# The last label must begin with a letter, because resolvers read "0x7f.1" and "2130706433" as IP addresses.
_HOST_NAME = re.compile(r"([a-z0-9_-]+\.)*[a-z][a-z0-9_-]*")


@lru_cache(1 << 16)  # Each discovery looks at the address of every agent.
def advertised_address(scheme: Scheme, host_port: str) -> Address | None:
    """Return the address that an agent advertises as ``host:port``, or None unless the text names one machine."""
    found = _HOST_PORT.fullmatch(host_port.lower())
    if not found:
        return None
    ipv6_host, other_host, port = found.groups()
    if not 0 < int(port) <= 65535:
        return None
    address = Address(scheme, ipv6_host or other_host.removesuffix("."), int(port))
    if not _names_one_machine(address):
        return None
    return address


def _names_one_machine(address: Address) -> bool:
    if address.ip:
        return not address.ip.is_unspecified
    return _HOST_NAME.fullmatch(address.host) is not None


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
    jobs_token_file: Path | None = None
    """The file of the jobs token, which the exporter sends only to servers, and only to read jobs and their checks."""

    @property
    def has_token(self) -> bool:
        """Whether there is an agent token or a jobs token."""
        return bool(self.token or self.token_file or self.jobs_token_file)

    def without_tokens(self) -> Credentials:
        """Return only the password for a proxy."""
        return Credentials(basic_auth=self.basic_auth)


@dataclass(frozen=True, slots=True)
class Proxy:
    """An HTTP proxy. ``basic_auth`` is ``user:password`` for the proxy itself."""

    address: Address
    basic_auth: Secret | None = None


@dataclass(frozen=True, slots=True)
class Registration:
    """What the servers report about a server (from gossip) or a client (from its node). Unreported fields are empty."""

    role: Role
    id: str
    """The Raft ID of a server, or the node ID of a client."""
    name: str
    """The gossip name of a server, or the node name of a client."""
    _: KW_ONLY
    status: str = ""
    """The gossip status of a server, or the node status of a client."""
    rpc_address: str = ""
    datacenter: str = ""
    pool: str = ""
    version: str = ""

    @property
    def server_keys(self) -> tuple[ServerKey, ServerKey]:
        """The keys under which the Raft configuration can list this server."""
        return ("address", self.rpc_address), ("id", self.id)

    @property
    def is_given_up(self) -> bool:
        """Whether the servers have lost contact with the agent."""
        return self.status in ("failed", "left", "down", "disconnected")

    @property
    def is_disconnected(self) -> bool:
        """Whether the servers have lost contact with a client, but expect it to return with its allocations."""
        return self.status == "disconnected"


@dataclass(frozen=True, slots=True)
class Agent:
    """A monitored Nomad agent, or the Consul agent whose checks are read."""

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
    """The configured roles, which are used until the agent reports its own roles."""
    region: str = ""
    """The configured region, which is used until the agent reports its own region."""
    proxy: Proxy | None = None
    ui_url: str = field(default="", compare=False)
    """Where a browser finds Nomad's web interface, without ``/ui``. It is not compared, because no poll uses it."""
    origins: Mapping[str, str] = field(default_factory=dict, compare=False, repr=False)
    """The flag or the variable by which the user has set a setting, by flag. Only messages use it."""
    proxy_variable: str = field(default="", compare=False)
    """A variable such as ``HTTP_PROXY`` that is set, and that the exporter ignores. Only messages use it."""
    is_consul: bool = False
    """Whether this is the Consul agent, which gets its token in another header and is not monitored itself."""
    is_discovered: bool = False
    """Whether discovery found the agent. Otherwise the configuration lists it."""
    is_at_seed: bool = False
    """Whether a discovered agent is polled at the address of a seed, which may turn out to be a load balancer."""
    is_token_withheld: bool = False
    """Whether a discovered agent needs a token that may not be sent to its address. Only its health is polled.

    That applies to clients until the token has passed its test, and to a dead server whose address a client may have.
    """
    direct_chain: Chain = field(default=(), compare=False)
    """The certificates at the discovered address of an agent that is polled at a seed.

    This field is not compared, so that an agent keeps its connections and its polls when its certificate is renewed.
    """
    id: str = ""
    """The Raft ID or the node ID of a discovered agent. An answer with another ID is from another agent."""
    registration: Registration | None = field(default=None, compare=False)
    """What the servers report about the agent. A listed agent has this only if discovery matched it to a server.

    This field is not compared, so that an agent keeps its connections and its polls when its status changes.
    """

    key: AgentKey = field(init=False, compare=False, repr=False)
    """The cluster and the name."""
    is_client: bool = field(init=False, compare=False, repr=False)
    """Whether the agent is discovered or configured as a client only, by its role or its ``server_name``.

    Such an agent never counts as a server, whatever it claims.
    """

    def __post_init__(self) -> None:
        # These two are stored, because every pass over the fleet needs them.
        object.__setattr__(self, "key", (self.cluster, self.name))
        object.__setattr__(self, "is_client", self._is_only_client())

    def _is_only_client(self) -> bool:
        if self.roles:
            return self.roles == {Role.CLIENT}
        name = self.tls.server_name or ""
        return name.startswith("client.") and name.endswith(".nomad")

    @property
    def is_discovered_client(self) -> bool:
        """Whether discovery has found the agent as a client."""
        return self.is_discovered and self.is_client

    @property
    def is_given_up_server(self) -> bool:
        """Whether the agent is a server that has failed or left according to gossip."""
        registration = self.registration
        return registration is not None and registration.role is Role.SERVER and registration.is_given_up


def name_in_region(name: str, region: str) -> str:
    """Return the name of an agent in a cluster of several regions. Gossip has the same form: ``s1.east``."""
    return f"{name}.{region}"


def shared_names(agents: Iterable[Agent]) -> frozenset[str]:
    """Return the names that occur in more than one cluster."""
    counts = Counter(agent.name for agent in agents)
    return frozenset(name for name, count in counts.items() if count > 1)


def unique_name(key: AgentKey, shared: Container[str]) -> str:
    """Return the name to show for an agent. A name in ``shared`` gets its cluster in front, as in ``lab/s1``."""
    cluster, name = key
    if name in shared:
        return f"{cluster}/{name}"
    return name
