"""When a certificate or a token expires so soon that it needs renewal, and when that cannot be known."""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.certificates import Certificate, Chain
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.token_validity import Validity

_DAY = 24 * 3600.0

RENEWAL_SECONDS = 7 * _DAY
"""How long before its expiry a credential needs renewal. A week leaves time for a renewal by hand."""

CA_RENEWAL_SECONDS = 30 * _DAY
"""How long before its expiry a CA needs renewal. To replace a CA, you must reload every agent twice."""

URGENT_SECONDS = _DAY
"""How long before its expiry the renewal of a certificate is critical."""

SHORT_LIFETIME = 35 * _DAY
"""We assume that a program renews any certificate with a shorter lifetime. Vault's default maximum is 32 days."""

RENEWAL_SHARE = 0.04
"""A short-lived certificate needs renewal when less than this share of its lifetime is left.

consul-template renews a certificate when between 15% and 5% are left, and the exporter needs a minute to see that.
"""

URGENT_SHARE = 0.02
"""The renewal of a short-lived certificate is critical when less than this share of its lifetime is left."""

TOKEN_SHARE = 0.2
"""The share of its validity with which a short-lived token needs renewal. Nomad renews an identity after one half."""


class Renewal(NamedTuple):
    """A certificate that needs renewal."""

    certificate: Certificate
    is_ca: bool
    is_urgent: bool


def find_renewals(chain: Chain, now: Instant) -> tuple[Renewal, ...]:
    """Return what needs renewal in a chain: its first certificate, the CA that expires first, both or nothing."""
    if not chain:
        return ()
    of_leaf = _renewal_of_leaf(chain[0], now)
    of_ca = _renewal_of_ca(chain, now)
    if of_ca and of_ca.certificate.expires <= chain[0].expires:
        return (of_ca,)  # A new certificate from the same CA would not help.
    return tuple(renewal for renewal in (of_leaf, of_ca) if renewal)


def _renewal_of_leaf(leaf: Certificate, now: Instant) -> Renewal | None:
    due_seconds, urgent_seconds = RENEWAL_SECONDS, URGENT_SECONDS
    if leaf.lifetime < SHORT_LIFETIME:
        due_seconds, urgent_seconds = RENEWAL_SHARE * leaf.lifetime, URGENT_SHARE * leaf.lifetime
    seconds_left = leaf.expires - now.wall
    if seconds_left >= due_seconds:
        return None
    return Renewal(leaf, is_ca=False, is_urgent=seconds_left < urgent_seconds)


def _renewal_of_ca(chain: Chain, now: Instant) -> Renewal | None:
    leaf, *cas = chain
    if not cas:
        return None
    *intermediates, root = cas
    watched = [ca for ca in intermediates if not _is_renewed_with(leaf, ca)]
    first = min([*watched, root], key=lambda ca: ca.expires)
    seconds_left = first.expires - now.wall
    if seconds_left >= CA_RENEWAL_SECONDS:
        return None
    return Renewal(first, is_ca=True, is_urgent=seconds_left < URGENT_SECONDS)


def _is_renewed_with(leaf: Certificate, intermediate: Certificate) -> bool:
    """Return whether an intermediate CA is short-lived, and lasts at least as long as ``leaf``.

    Such a CA is replaced together with the leaf, so the warning about the leaf is enough.
    """
    return intermediate.lifetime < SHORT_LIFETIME and leaf.expires <= intermediate.expires


def has_unseen_certificate(snapshot: Snapshot) -> bool:
    """Return whether an agent depends on a certificate for RPC, which it does not present to the exporter."""
    answer = snapshot[SELF].answer
    if answer is None or not answer.tls_rpc:
        return False
    return not answer.tls_http or snapshot.agent.address.scheme != "https"


def expiring_token(token: Validity | None, now: Instant) -> float | None:
    """Return the Unix time at which a token expires if it needs renewal, and otherwise None."""
    if token and token.expires - now.wall < min(TOKEN_SHARE * token.seconds, RENEWAL_SECONDS):
        return token.expires
    return None
