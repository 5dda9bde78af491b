"""Trust: which discovered addresses are contacted, and with which settings.

Whoever reaches the RPC port or the gossip port of a server can register any address under any name. So an address
receives a token only if its certificate has a fixed name, if the configuration allows its network, or if it is the
address of a seed. A client receives only the token that ``client_token.py`` has tested. The address of a dead server
without a vote may have passed to a client, so it receives a token only while a server answers there. The password
belongs to the proxy in front of a seed, and goes to no other address.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, replace
from enum import StrEnum
from ipaddress import IPv4Network, IPv6Network

from nomad_exporter.nomad.agent import Address, Agent, Secret
from nomad_exporter.nomad.mistakes import LIST_THE_AGENT, RUN_INIT
from nomad_exporter.nomad.models import Role


@dataclass(frozen=True, slots=True)
class Seed:
    """A configured address at which discovery starts, with the rules for the agents that are found there."""

    agent: Agent
    """The address and the settings of the seed. Discovered agents inherit these settings."""
    _: KW_ONLY
    allow: tuple[IPv4Network | IPv6Network, ...] = ()
    """The only networks in which agents are contacted; empty if there is no such limit."""
    filter: str = ""
    """Nomad's filter expression that selects the clients."""
    servers_only: bool = False
    """Whether no client is discovered. The field has the name of the key in the configuration file."""
    only_node_name: str = ""
    """If set, only the nodes with this name are read. The name must not need escaping in a filter."""


class Refusal(StrEnum):
    """Why a discovered agent does not receive the token. The value is the label ``reason``."""

    NO_ADDRESS = "no_address"
    NO_TLS = "no_tls"
    NOT_ALLOWED = "not_allowed"
    LOCAL_ADDRESS = "local_address"
    TOKEN_EXCESS = "token_excess"  # noqa: S105  # No password.
    TOKEN_UNTESTED = "token_untested"  # noqa: S105  # No password.


Grant = Secret | Refusal | None
"""The token that discovered clients receive, or why they receive none. None if they need no token."""

TOKEN_REFUSALS = (Refusal.TOKEN_EXCESS, Refusal.TOKEN_UNTESTED)
"""The refusals that still allow polls of health without a token. Any other refusal forbids all contact."""

_REFUSAL_REMEDIES: Mapping[Refusal, str] = {
    Refusal.NO_ADDRESS: "No usable address of its own is known; check advertise.http in its configuration.",
    Refusal.NO_TLS: "It has no TLS, unlike the agent that was asked; enable tls.http in its configuration.",
    Refusal.NOT_ALLOWED: "If it is yours, add its IP address to --nomad.discover-allow (allow in --config.file).",
    Refusal.LOCAL_ADDRESS: (
        "It advertises a loopback, link-local or multicast address; check its advertise.http. If the exporter "
        "reaches the agent there, add the addresses of all agents to --nomad.discover-allow (allow in --config.file)."
    ),
    Refusal.TOKEN_EXCESS: (
        "Discovered clients receive only a token that does no more than read agents and nodes. Put such a token into "
        "--nomad.token-file (token_file in --config.file). Jobs use a second token, in --nomad.jobs-token-file "
        f"(jobs_token_file in --config.file). {RUN_INIT} If clients have ever received the old token, replace it "
        "everywhere, and delete it."
    ),
    Refusal.TOKEN_UNTESTED: (
        "Clients receive the token only after a test of its rights. If that test keeps failing, check that no role of "
        "the token names a deleted policy (nomad acl role list). Then check that no proxy in front of the servers "
        "blocks /v1/acl/, or /v1/jobs for a workload identity."
    ),
}

_HOST_NAME_REMEDY = (
    "It advertises a host name, and only IP addresses can be allowed. If it is yours, set its advertise.http to an "
    f"allowed IP address, or {LIST_THE_AGENT}"
)

_NOMAD_NAMES = re.compile(r"(server|client|cli)\..+\.nomad|localhost|127\.0\.0\.1", re.IGNORECASE)
"""The names in Nomad's own certificates. Discovered agents do not inherit such a name from the seed.

A name such as ``server.global.nomad`` fits only one role, and ``localhost`` fits every certificate of the CA.
"""


def needs_allow(seed: Seed, address: Address) -> bool:
    """Return whether ``address`` may be contacted only if it is in one of the networks of ``Seed.allow``.

    That is the case if a token would be sent without any proof of who receives it.
    """
    is_verified = address.scheme == "https" and not seed.agent.tls.skip_verify
    return seed.agent.credentials.has_token and not is_verified


def has_token_of_clients(agent: Agent, seed: Seed) -> bool:
    """Return whether clients are wanted, and ``agent`` receives the seed's token. A listed server may have its own."""
    if seed.servers_only:
        return False
    return agent.is_discovered or agent.credentials == seed.agent.credentials


def admit(
    seed: Seed, advertised: Address, region: str, role: Role, address: Address | None, grant: Grant
) -> Agent | Refusal:
    """Return the agent at a discovered ``address`` with the settings of the seed, or the reason to refuse it.

    ``advertised`` is the address that the agent behind the seed advertises. Behind a load balancer, it differs from
    the configured address of the seed. ``grant`` matters only for a client.
    """
    if address is None:
        return Refusal.NO_ADDRESS
    refusal = _find_refusal(seed, advertised, address)
    if refusal:
        return refusal
    tls = replace(seed.agent.tls, server_name=required_server_name(seed, role, region))
    agent = replace(_inherit(seed, region, role), address=address, tls=tls)
    if address == seed.agent.address:
        return agent
    credentials = replace(agent.credentials, basic_auth=None)
    if role is Role.CLIENT and credentials.has_token:
        if isinstance(grant, Refusal):
            return grant
        credentials = replace(credentials, token=grant, token_file=None)
    return replace(agent, credentials=credentials)


def may_leak_to_client(server: Agent) -> bool:
    """Return whether a client would receive the token of a discovered server after taking over its address."""
    is_verified = server.address.scheme == "https" and not server.tls.skip_verify
    proves_role = is_verified and server.tls.server_name == certificate_name(Role.SERVER, server.region)
    return server.credentials.has_token and not proves_role


def without_token(agent: Agent) -> Agent:
    """Return an agent of which only the health is polled, without any token."""
    return replace(agent, credentials=agent.credentials.without_tokens(), is_token_withheld=True)


def admit_at_seed(first_seed: Seed, region: str, role: Role, own_seed: Seed) -> Agent:
    """Return the agent that answers only as ``own_seed``. It is reached in the same way as that seed."""
    agent = _inherit(first_seed, region, role)
    seed_agent = own_seed.agent
    return replace(agent, address=seed_agent.address, tls=seed_agent.tls, proxy=seed_agent.proxy, is_at_seed=True)


def _inherit(seed: Seed, region: str, role: Role) -> Agent:
    """Return an agent with the settings of the seed, and with only those credentials that its role may receive."""
    credentials = seed.agent.credentials
    if role is Role.CLIENT:
        # The jobs token can read the specifications of jobs, with their secrets. Only servers are asked for jobs.
        credentials = replace(credentials, jobs_token_file=None)
    return replace(seed.agent, credentials=credentials, roles=frozenset({role}), region=region)


def refusal_remedy(refusal: Refusal, address: Address | None) -> str:
    """Return what the refusal of a discovered ``address`` means, and what the operator can do about it."""
    if refusal is Refusal.NOT_ALLOWED and address and not address.ip:
        return _HOST_NAME_REMEDY
    return _REFUSAL_REMEDIES[refusal]


def certificate_name(role: Role, region: str) -> str:
    """Return the name that Nomad requires in the certificate of an agent. No public CA signs such a name."""
    return f"{role}.{region}.nomad"


def required_server_name(seed: Seed, role: Role, region: str) -> str:
    """Return the name that the certificate of a discovered agent must have."""
    # The name is never the host of the discovered address. A stranger could register a host name of their own, and
    # get a certificate for it from any public CA.
    configured_name = seed.agent.tls.server_name
    if not configured_name or _NOMAD_NAMES.fullmatch(configured_name):
        return certificate_name(role, region)
    return configured_name


def _find_refusal(seed: Seed, advertised: Address, address: Address) -> Refusal | None:
    """Return why a discovered address must not be contacted; None if it may be contacted."""
    ip = address.ip
    if advertised.scheme == "https" and address.scheme != "https":
        return Refusal.NO_TLS

    if seed.allow or needs_allow(seed, address):
        # A host name is in no network, because its owner decides what it resolves to.
        if ip and any(ip in network for network in seed.allow):
            return None
        return Refusal.NOT_ALLOWED

    if address.is_local:
        # A local address is right only if the whole cluster runs on this machine, as with "nomad agent -dev".
        if seed.agent.address.is_local and advertised.is_local:
            return None
        return Refusal.LOCAL_ADDRESS

    if ip and (ip.is_link_local or ip.is_multicast):
        return Refusal.LOCAL_ADDRESS
    return None
