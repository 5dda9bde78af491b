"""Which discovered addresses are contacted, and with which settings.

Whoever reaches the RPC port or the gossip port of a server can register any address under any name. So an address
receives a credential only if it proves a fixed name by its certificate, or if the configuration allows its network.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, replace
from enum import StrEnum
from ipaddress import IPv4Network, IPv6Network

from nomad_exporter.nomad.agent import Address, Agent, Credentials
from nomad_exporter.nomad.models import Role


@dataclass(frozen=True, slots=True)
class Seed:
    """An address that is asked for the agents of its region; they inherit the settings of its ``agent``."""

    agent: Agent
    _: KW_ONLY
    allow: tuple[IPv4Network | IPv6Network, ...] = ()
    """The only networks in which agents are contacted; empty if there is no such limit."""
    filter: str = ""
    """Nomad's filter expression that selects the clients."""
    servers_only: bool = False
    only_node_name: str = ""
    """If set, only the nodes with this name are read. It must be a text that needs no escaping in a filter."""


class Refusal(StrEnum):
    """Why a discovered agent is not contacted: the label ``reason``."""

    NO_ADDRESS = "no_address"
    NO_TLS = "no_tls"
    NOT_ALLOWED = "not_allowed"
    LOCAL_ADDRESS = "local_address"


REFUSALS: Mapping[Refusal, str] = {
    Refusal.NO_ADDRESS: "No usable address of its own is known; check advertise.http in its configuration.",
    Refusal.NO_TLS: "It has no TLS, unlike the agent that was asked; enable tls.http in its configuration.",
    Refusal.NOT_ALLOWED: "If it is yours, add its IP address to --nomad.discover-allow, or to allow in the file.",
    Refusal.LOCAL_ADDRESS: "It advertises a loopback, link-local or multicast address; check its advertise.http.",
}
"""The meaning and the remedy of each refusal."""

_NOMAD_NAMES = re.compile(r"(server|client|cli)\..+\.nomad|localhost|127\.0\.0\.1", re.IGNORECASE)
"""The names in Nomad's own certificates. Each fits either one role only, or every certificate of the CA."""


def needs_allow(seed: Seed, address: Address) -> bool:
    """Return whether a credential would be sent to ``address`` without any proof of who receives it."""
    is_verified = address.scheme == "https" and not seed.agent.tls.skip_verify
    return seed.agent.credentials != Credentials() and not is_verified


def admit(seed: Seed, advertised: Address, region: str, role: Role, address: Address | None) -> Agent | Refusal:
    """Return the agent at a discovered ``address``, or why it is refused; the seed has ``advertised`` its own."""
    if address is None:
        return Refusal.NO_ADDRESS
    if refusal := _find_refusal(seed, advertised, address):
        return refusal
    # Never the host of the address: a stranger chooses it, and gets a certificate for it from any public CA.
    name = seed.agent.tls.server_name
    if not name or _NOMAD_NAMES.fullmatch(name):
        name = certificate_name(role, region)
    tls = replace(seed.agent.tls, server_name=name)
    return replace(seed.agent, address=address, tls=tls, roles=frozenset({role}), region=region)


def certificate_name(role: Role, region: str) -> str:
    """Return the name that Nomad requires in the certificate of an agent. No public CA signs such a name."""
    return f"{role}.{region}.nomad"


def _find_refusal(seed: Seed, advertised: Address, address: Address) -> Refusal | None:
    ip = address.ip
    if advertised.scheme == "https" and address.scheme != "https":
        return Refusal.NO_TLS
    if seed.allow or needs_allow(seed, address):
        # A host name is in no network: its owner decides what it resolves to.
        return None if ip and any(ip in network for network in seed.allow) else Refusal.NOT_ALLOWED
    if address.is_local:
        # Unless the whole cluster runs on this machine, as that of "nomad agent -dev".
        return None if seed.agent.address.is_local and advertised.is_local else Refusal.LOCAL_ADDRESS
    return Refusal.LOCAL_ADDRESS if ip and (ip.is_link_local or ip.is_multicast) else None
