"""Families about when the certificates and the token of an agent's polls expire."""

from __future__ import annotations

from nomad_exporter.agents.chains import chain_of_agent
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.output.metrics.family import Family, Samples, one


def _agent_expiry(snapshot: Snapshot) -> Samples:
    chain = chain_of_agent(snapshot)
    return one(chain[0].expires) if chain else ()


def _token_expiry(snapshot: Snapshot) -> Samples:
    return one(snapshot.token.expires) if snapshot.token else ()


def _token_validity(snapshot: Snapshot) -> Samples:
    return one(snapshot.token.seconds) if snapshot.token else ()


EXPIRY: tuple[Family[Snapshot], ...] = (
    Family(
        "nomad_agent_certificate_expiry_timestamp_seconds",
        "Expiry time of the agent's certificate.",
        "polls",
        _agent_expiry,
        is_essential=True,
    ),
    Family(
        "nomad_exporter_client_certificate_expiry_timestamp_seconds",
        "Expiry time of the client certificate presented to the agent.",
        "polls",
        lambda snapshot: one(snapshot.certificates.own_expiry),
        is_essential=True,
    ),
    Family(
        "nomad_exporter_token_expiry_timestamp_seconds",
        "Expiry time of the ACL token sent to the agent; absent if it has none.",
        "polls",
        _token_expiry,
        is_essential=True,
    ),
    Family(
        "nomad_exporter_token_validity_seconds",
        "Lifetime of the ACL token sent to the agent, from its creation to its expiry.",
        "polls",
        _token_validity,
        is_essential=True,
    ),
)
