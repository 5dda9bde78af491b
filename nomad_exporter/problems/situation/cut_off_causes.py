"""Why a running client reaches no server, as far as its own answers and those of the servers show."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.rpc_errors import RpcError
from nomad_exporter.nomad.sources import SELF

_MAX_ADDRESSES = 5
_MAX_ADDRESS_LENGTH = 60


class Explanation(NamedTuple):
    """What was measured, and what to do about it. Both are whole sentences without an age."""

    finding: str = ""
    advice: str = ""
    """Empty if the finding shows no cause."""


_SET_REGION = "Set region in the client's configuration to the region of its servers, and restart the client."
_SET_SERVERS = (
    "Check that servers or server_join in the client's configuration leads to the RPC port (4647) of the servers. "
    "Then check the network to that port."
)

_OF_ERRORS: Mapping[RpcError | None, Explanation] = {
    RpcError.TLS: Explanation(
        "Its TLS handshake with a server fails.",
        "Check that the certificates of the client and the servers are from the same CA, have not expired, and name "
        "the right role and region.",
    ),
    RpcError.REGION: Explanation("The server that it asks does not know the client's region.", _SET_REGION),
    RpcError.REFUSED: Explanation("Its connection to a server's address is refused."),
    RpcError.CLOSED: Explanation(
        "Its connection to a server's address is closed without an answer.",
        f"Compare the tls blocks of the client and the servers. {_SET_SERVERS}",
    ),
}


def explain_cut_off(client: Snapshot, region: str = "", servers: Sequence[AgentSelf] = ()) -> Explanation:
    """Return why a client reaches none of the ``servers`` of a ``region``. Each is empty if it is not known."""
    state = client[SELF]
    if state.failure:
        # The last answer may be from before a restart with other settings.
        return _OF_ERRORS.get(state.failure.rpc_error, Explanation())
    if state.answer is None:
        return Explanation()
    mismatch = _find_mismatch(state.answer, region, servers)
    if mismatch:
        return mismatch
    of_error = _OF_ERRORS.get(state.answer.rpc_error, Explanation())
    of_addresses = _explain_addresses(state.answer, servers)
    return Explanation(f"{of_addresses.finding} {of_error.finding}".strip(), of_error.advice or of_addresses.advice)


def tries_one_of(client: AgentSelf, servers: Sequence[AgentSelf]) -> bool:
    """Return whether a client knows an address of one of the ``servers``, or of one of their peers."""
    addresses = {server.rpc_address for server in servers}
    addresses.update(peer.address for server in servers for peer in server.configuration or ())
    return not addresses.isdisjoint(client.known_servers)


def _find_mismatch(client: AgentSelf, region: str, servers: Sequence[AgentSelf]) -> Explanation | None:
    """Return a setting in which a client differs from all its servers."""
    if client.region and region and client.region != region:
        finding = f"Its region is {client.region}, but its servers are in {region}."
        return Explanation(printable(finding), _SET_REGION)
    if client.tls_rpc is not None and {server.tls_rpc for server in servers} == {not client.tls_rpc}:
        finding = "The servers use TLS for RPC, but the client does not."
        if client.tls_rpc:
            finding = "The client uses TLS for RPC, but the servers do not."
        return Explanation(finding, "Give tls.rpc the same value as on the servers, and restart the client.")
    return None


def _explain_addresses(client: AgentSelf, servers: Sequence[AgentSelf]) -> Explanation:
    if not client.known_servers:
        return Explanation()
    addresses = [truncate(address, _MAX_ADDRESS_LENGTH) for address in client.known_servers]
    tried = printable(format_list(addresses, limit=_MAX_ADDRESSES))
    if servers and not tries_one_of(client, servers):
        return Explanation(f"It tries {tried}, which no known server advertises.", _SET_SERVERS)
    return Explanation(f"It tries {tried}.")
