"""Whose certificate the exporter sees: that of the agent, or that of a proxy that ends TLS in front of it."""

from __future__ import annotations

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.certificates import Chain
from nomad_exporter.nomad.sources import SELF


def chain_of_agent(snapshot: Snapshot) -> Chain:
    """Return the chain of the agent's own certificate. It is empty if the exporter does not see that certificate."""
    if snapshot.agent.direct_chain or is_behind_tls_proxy(snapshot):
        return snapshot.agent.direct_chain
    return snapshot.certificates.peer


def chain_of_proxy(snapshot: Snapshot) -> Chain:
    """Return the chain of a proxy in front of the agent. It is empty unless there is evidence of such a proxy."""
    return snapshot.certificates.peer if is_behind_tls_proxy(snapshot) else ()


def has_own_tls(snapshot: Snapshot) -> bool | None:
    """Return whether the agent itself ends TLS at the polled address, or None if it has never answered ``self``."""
    answer = snapshot[SELF].answer
    if answer is None:
        return None
    return bool(answer.tls_http) and not is_behind_tls_proxy(snapshot)


def is_behind_tls_proxy(snapshot: Snapshot) -> bool:
    """Return whether there is evidence that another program than the agent ends TLS at the polled address."""
    presented = snapshot.certificates.peer
    if not presented:
        return False
    answer = snapshot[SELF].answer
    if answer and answer.tls_http is False:
        return True
    if presented[0].has_nomad_name:
        return False
    direct = snapshot.agent.direct_chain
    if direct:
        return presented[0] != direct[0]
    # An agent has one certificate for RPC and HTTP, and with this setting it needs a name below "nomad".
    return bool(answer and answer.tls_rpc and answer.tls_verify_server_hostname)
