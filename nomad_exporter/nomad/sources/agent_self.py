"""The source ``self``: an agent's own state, from every Nomad since 0.5.

Only an allow-list of the fields in ``config`` is read, because the other fields can hold tokens and licences.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Annotated

import msgspec
from msgspec.json import Decoder

from nomad_exporter.nomad import stats
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder
from nomad_exporter.nomad.decoding import INTEGER, OBJECT, TEXT, TEXT_LIMIT, LenientDecoder, shared
from nomad_exporter.nomad.models import SUFFRAGES, AgentSelf, Member, RaftServer, Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.sources.members import decode_member
from nomad_exporter.nomad.sources.source import AgentSource
from nomad_exporter.nomad.stats import Number, Stat, StatKind

UNKNOWN_LIMIT = 50
"""Maximum number of unknown stats in one answer. A new Nomad adds one or two."""

_ROLE_OF_GROUP = {"nomad": Role.SERVER, "client": Role.CLIENT}
"""The groups of stats that show a role of the agent."""


def _parse_configuration(text: str) -> tuple[RaftServer, ...] | None:
    """Return the servers in a text such as ``[{Suffrage:Voter ID:a1 Address:10.0.0.1:4647}]``.

    Return None if any part of the text is invalid.
    """
    # One server beyond the limit is enough to reject the text.
    matches = list(islice(_SERVER.finditer(text), RAFT_SERVERS_LIMIT + 1))
    matched_text = " ".join(match.group() for match in matches)
    if text != f"[{matched_text}]":
        return None
    servers = tuple(RaftServer(*match.groups()) for match in matches)
    if not _is_possible(servers):
        return None
    return servers


def _parse_peers(text: str) -> tuple[RaftServer, ...] | None:
    """Return the servers in the list of addresses that Nomad reported before 0.5.5, or None if the list is invalid.

    All of these servers are voters.
    """
    addresses = text.split(",", RAFT_SERVERS_LIMIT)
    servers = tuple(RaftServer("Voter", id=address, address=address) for address in addresses)
    if not _is_possible(servers):
        return None
    return servers


_CONFIGURATION_PARSERS = {"raft.latest_configuration": _parse_configuration, "raft.raft_peers": _parse_peers}
"""The stats that list the servers of the Raft configuration, with their parsers. The preferred stat comes first."""

_TEXT_LIMITS = {"raft.latest_configuration": 65536, "raft.raft_peers": 65536, "client.known_servers": 32768}
"""The limits in bytes for the stats that list servers. Such a list can be longer than ``TEXT_LIMIT``."""

_KNOWN: dict[str, Stat] = {stat.path: stat for stat in stats.STATS}
_UNKNOWN_KEY = re.compile(r"[a-z][a-z0-9_]{0,63}")

RAFT_SERVERS_LIMIT = 100
"""Maximum number of servers in a valid Raft configuration. A real region has at most about seven."""

_SERVER = re.compile(r"\{Suffrage:([^\s{}]+) ID:([^{}]*?) Address:([^\s{}]*)\}")


class _Body(msgspec.Struct):
    config: msgspec.Raw = msgspec.Raw()
    member: msgspec.Raw = msgspec.Raw()
    stats: dict[str, msgspec.Raw] = {}


class _Enabled(msgspec.Struct, rename="pascal"):
    enabled: bool | None = None


class _Server(msgspec.Struct, rename="pascal"):
    bootstrap_expect: msgspec.Raw = msgspec.Raw()
    heartbeat_grace: msgspec.Raw = msgspec.Raw()
    min_heartbeat_ttl: msgspec.Raw = msgspec.field(default=msgspec.Raw(), name="MinHeartbeatTTL")
    failover_heartbeat_ttl: msgspec.Raw = msgspec.field(default=msgspec.Raw(), name="FailoverHeartbeatTTL")


class _Client(msgspec.Struct, rename="pascal"):
    node_pool: msgspec.Raw = msgspec.Raw()


class _Advertised(msgspec.Struct, rename="upper"):
    http: msgspec.Raw = msgspec.Raw()
    rpc: msgspec.Raw = msgspec.Raw()


class _TlsConfig(msgspec.Struct):
    http: bool | None = msgspec.field(default=None, name="EnableHTTP")
    rpc: bool | None = msgspec.field(default=None, name="EnableRPC")
    verify: bool | None = msgspec.field(default=None, name="VerifyHTTPSClient")
    verify_name: bool | None = msgspec.field(default=None, name="VerifyServerHostname")


class _Telemetry(msgspec.Struct, rename="pascal"):
    prometheus_metrics: bool | None = None


class _Version(msgspec.Struct, rename="pascal"):
    version: msgspec.Raw = msgspec.Raw()
    version_prerelease: msgspec.Raw = msgspec.Raw()
    version_metadata: msgspec.Raw = msgspec.Raw()


class _Config(msgspec.Struct, rename="pascal"):
    region: msgspec.Raw = msgspec.Raw()
    datacenter: msgspec.Raw = msgspec.Raw()
    node_name: msgspec.Raw = msgspec.Raw()
    version: msgspec.Raw = msgspec.Raw()
    version_prerelease: msgspec.Raw = msgspec.Raw()
    server: msgspec.Raw = msgspec.Raw()
    client: msgspec.Raw = msgspec.Raw()
    advertise_addrs: msgspec.Raw = msgspec.Raw()
    telemetry: msgspec.Raw = msgspec.Raw()
    acl: msgspec.Raw = msgspec.field(default=msgspec.Raw(), name="ACL")
    tls: msgspec.Raw = msgspec.field(default=msgspec.Raw(), name="TLSConfig")


_BODY = BoundedDecoder(Decoder(_Body), SMALL_BODY_ENTRIES)
_ENABLED = Decoder(_Enabled)
_SERVER_CONFIG = Decoder(_Server)
_CLIENT_CONFIG = Decoder(_Client)
_ADVERTISED = Decoder(_Advertised)
_TLS_CONFIG = Decoder(_TlsConfig)
_TELEMETRY = Decoder(_Telemetry)
_VERSION = Decoder(_Version)
_CONFIG = Decoder(_Config)
_NANOSECONDS: Decoder[float] = Decoder(Annotated[float, msgspec.Meta(le=2.0**63)])
"""A duration of Go, which is an integer of 64 bits."""


def decode(reply: Reply) -> AgentSelf:
    """Decode a reply. Raises ValueError or a msgspec error if it is not the answer of an agent."""
    content = _BODY.decode(reply.body)
    decoder = LenientDecoder()
    texts = _decode_texts(content.stats, decoder)
    roles = frozenset(role for group, role in _ROLE_OF_GROUP.items() if group in content.stats)
    if not roles:
        raise ValueError("no stats of a server or a client")
    config = decoder.read(content.config, _CONFIG, "config") or _Config()
    tls = decoder.read(config.tls, _TLS_CONFIG, "config.TLSConfig") or _TlsConfig()
    server = decoder.read(config.server, _SERVER_CONFIG, "config.Server") or _Server()
    client = decoder.read(config.client, _CLIENT_CONFIG, "config.Client") or _Client()
    advertised = decoder.read(config.advertise_addrs, _ADVERTISED, "config.AdvertiseAddrs") or _Advertised()
    telemetry = decoder.read(config.telemetry, _TELEMETRY, "config.Telemetry") or _Telemetry()
    member = decode_member(content.member, decoder, "member")
    unknown, omitted_count = _select_unknown(texts)
    return AgentSelf(
        roles=roles,
        region=decoder.text(config.region, "config.Region"),
        datacenter=decoder.text(config.datacenter, "config.Datacenter"),
        node_name=decoder.name(config.node_name, "config.NodeName"),
        pool=_decode_pool(client, roles, decoder),
        http_address=decoder.text(advertised.http, "config.AdvertiseAddrs.HTTP"),
        rpc_address=decoder.text(advertised.rpc, "config.AdvertiseAddrs.RPC"),
        version=_decode_version(config, decoder),
        acl_enabled=_decode_acl_enabled(config, decoder),
        tls_http=tls.http,
        tls_rpc=tls.rpc,
        tls_verify_https_client=tls.verify,
        tls_verify_server_hostname=tls.verify_name,
        has_telemetry=telemetry.prometheus_metrics,
        bootstrap_expect=_decode_bootstrap_expect(server, member, decoder),
        heartbeat_grace=_decode_seconds(server.heartbeat_grace, "HeartbeatGrace", decoder),
        min_heartbeat_ttl=_decode_seconds(server.min_heartbeat_ttl, "MinHeartbeatTTL", decoder),
        failover_heartbeat_ttl=_decode_seconds(server.failover_heartbeat_ttl, "FailoverHeartbeatTTL", decoder),
        member=member,
        numbers=_decode_numbers(texts, decoder),
        texts=_select_plain_texts(texts),
        null_paths=_select_null_paths(texts),
        configuration=_decode_configuration(texts, decoder),
        unknown=unknown,
        omitted={"unknown_stats": omitted_count} if omitted_count else {},
        invalid_fields=tuple(decoder.invalid_fields),
    )


def _decode_texts(groups: Mapping[str, msgspec.Raw], decoder: LenientDecoder) -> dict[str, str]:
    """Return the texts of all stats in known groups, by path."""
    texts = {}
    for group in stats.GROUPS:
        raw_stats = decoder.read(groups.get(group, msgspec.Raw()), OBJECT, f"stats.{group}") or {}
        for key, raw in raw_stats.items():
            path = shared(f"{group}.{key}")
            # An unknown key is a text from the agent, so it must not appear in the name of an invalid field.
            field = f"stats.{path}" if path in _KNOWN else f"stats.{group}.(unknown)"
            text = decoder.read(raw, TEXT, field, _TEXT_LIMITS.get(path, TEXT_LIMIT))
            if text is not None:
                texts[path] = text
    return texts


def _has_value(path: str, text: str) -> bool:
    """Return whether the stat is known and its text does not stand for null."""
    return path in _KNOWN and text not in _KNOWN[path].null_values


def _select_null_paths(texts: Mapping[str, str]) -> frozenset[str]:
    return frozenset(path for path, text in texts.items() if path in _KNOWN and text in _KNOWN[path].null_values)


def _select_plain_texts(texts: Mapping[str, str]) -> dict[str, str]:
    """Return the known stats that stay texts. The Raft configuration is parsed instead."""
    selected = {}
    for path, text in texts.items():
        if _has_value(path, text) and _KNOWN[path].kind is StatKind.TEXT and path not in _CONFIGURATION_PARSERS:
            selected[path] = text
    return selected


def _decode_numbers(texts: Mapping[str, str], decoder: LenientDecoder) -> dict[str, Number]:
    numbers = {}
    for path, text in texts.items():
        if not _has_value(path, text) or _KNOWN[path].kind is StatKind.TEXT:
            continue
        try:
            numbers[path] = stats.read(_KNOWN[path].kind, text)
        except ValueError:
            decoder.mark_invalid(f"stats.{path}")
    return numbers


def _select_unknown(texts: Mapping[str, str]) -> tuple[dict[str, str], int]:
    """Return the first ``UNKNOWN_LIMIT`` unknown stats by path, and how many more unknown stats were left out."""
    # The paths are sorted, so that the same stats are selected at every poll.
    paths = sorted(path for path in texts if path not in _KNOWN and _has_usable_key(path))
    selected = {path: texts[path] for path in paths[:UNKNOWN_LIMIT]}
    return selected, len(paths) - len(selected)


def _has_usable_key(path: str) -> bool:
    """Return whether the key of an unknown stat can be part of a metric name."""
    _group, _, key = path.partition(".")
    return _UNKNOWN_KEY.fullmatch(key) is not None


def _decode_configuration(texts: Mapping[str, str], decoder: LenientDecoder) -> tuple[RaftServer, ...] | None:
    """Return the servers of the Raft configuration, or None if it is missing or any part of it is invalid."""
    for path, parse in _CONFIGURATION_PARSERS.items():
        if path not in texts:
            continue
        if not _has_value(path, texts[path]):
            return None
        servers = parse(texts[path])
        if servers is None:
            decoder.mark_invalid(f"stats.{path}")
        return servers
    return None


def _decode_version(config: _Config, decoder: LenientDecoder) -> str:
    """Return the version with prerelease and metadata, such as ``1.11.0-beta.1`` or ``2.0.5+ent``."""
    if bytes(config.version).startswith(b"{"):
        fields = decoder.read(config.version, _VERSION, "config.Version") or _Version()
    else:
        # Before Nomad 0.6.1, the version and the prerelease are two texts of the configuration.
        fields = _Version(config.version, config.version_prerelease)
    version = decoder.text(fields.version, "config.Version")
    prerelease = decoder.text(fields.version_prerelease, "config.Version")
    metadata = decoder.text(fields.version_metadata, "config.Version")
    if prerelease:
        version += f"-{prerelease}"
    if metadata:
        version += f"+{metadata}"
    return version


def _decode_pool(client: _Client, roles: frozenset[Role], decoder: LenientDecoder) -> str:
    """Return the node pool of a client. A server has a section ``Client``, too, but belongs to no pool."""
    if Role.CLIENT not in roles:
        return ""
    return decoder.text(client.node_pool, "config.Client.NodePool")


def _decode_acl_enabled(config: _Config, decoder: LenientDecoder) -> bool | None:
    acl = decoder.read(config.acl, _ENABLED, "config.ACL") or _Enabled()
    return acl.enabled


def _decode_bootstrap_expect(server: _Server, member: Member | None, decoder: LenientDecoder) -> int | None:
    """Return ``bootstrap_expect`` from the configuration. If it is not set there, use the member's tag."""
    expect = decoder.read(server.bootstrap_expect, INTEGER, "config.Server.BootstrapExpect")
    if expect:
        return expect
    return member.bootstrap_expect if member else None


def _decode_seconds(raw: msgspec.Raw, key: str, decoder: LenientDecoder) -> float:
    """Return a duration of the section ``Server`` in seconds, or 0 if it is not set, invalid or negative."""
    field = f"config.Server.{key}"
    if not bytes(raw).startswith(b'"'):
        nanoseconds = decoder.read(raw, _NANOSECONDS, field) or 0.0
        return max(0.0, nanoseconds / 1e9)
    # Nomad 0.5 sends the text of its configuration file, such as "1h".
    try:
        return max(0.0, stats.read(StatKind.DURATION, decoder.text(raw, field) or "0"))
    except ValueError:
        decoder.mark_invalid(field)
        return 0.0


SELF = AgentSource(
    name="self",
    path="/v1/agent/self",
    decode=decode,
    body_limit=512 * KIB,  # A real answer has about 10 kB.
    permission="agent:read",
    verdicts=("ready", "quorum"),
)


def _is_possible(servers: Sequence[RaftServer]) -> bool:
    """Return whether a real Raft configuration can have these servers."""
    if len(servers) > RAFT_SERVERS_LIMIT:
        return False
    # Raft itself rejects empty and duplicate IDs and addresses. A verdict must not count one server several times.
    ids = {server.id for server in servers}
    addresses = {server.address for server in servers}
    if "" in ids or "" in addresses:
        return False
    if len(ids) < len(servers) or len(addresses) < len(servers):
        return False
    return all(server.suffrage in SUFFRAGES for server in servers)
