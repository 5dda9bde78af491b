"""Whose certificate the exporter sees: that of the agent, or that of a proxy that ends TLS in front of it.

An agent that is polled at a seed can show two: one at the seed, and one at its discovered address.
"""

from __future__ import annotations

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.certificates import Chain
from nomad_exporter.nomad.sources import SELF


def chain_of_agent(snapshot: Snapshot) -> Chain:
    """Return the chain of the agent's own certificate. It is empty if the exporter does not see that certificate."""
    answer = snapshot[SELF].answer
    if answer and answer.tls_http is False:
        return ()
    direct = snapshot.agent.direct_chain
    presented = snapshot.certificates.peer
    for chain in (direct, presented):
        if chain and chain[0].has_nomad_name:
            return chain
    if presented and not direct and _needs_nomad_name_elsewhere(snapshot):
        return ()
    return direct or presented


def chain_of_proxy(snapshot: Snapshot) -> Chain:
    """Return the chain of a certificate that is not the agent's own, if any. Of two, return the first to expire."""
    own_leaf = chain_of_agent(snapshot)[:1]
    seen = (snapshot.certificates.peer, snapshot.agent.direct_chain)
    others = [chain for chain in seen if chain and chain[:1] != own_leaf]
    return min(others, key=lambda chain: min(certificate.expires for certificate in chain), default=())


def _needs_nomad_name_elsewhere(snapshot: Snapshot) -> bool:
    """Return whether the agent needs a certificate with a name below ``nomad``, and is not polled at its own port.

    A certificate without such a name then belongs to a proxy. At the agent's own port, it may just be misconfigured.
    """
    answer = snapshot[SELF].answer
    if answer is None or not answer.tls_rpc or not answer.tls_verify_server_hostname:
        return False
    return not answer.http_address.endswith(f":{snapshot.agent.address.port}")
