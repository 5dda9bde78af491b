"""When a certificate or a token expires so soon that it needs renewal, and when that cannot be known."""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.agents.chains import chain_of_agent, chain_of_proxy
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
    """Return what needs renewal in a chain: its first certificate, its most urgent CA, both or nothing."""
    if not chain:
        return ()
    leaf, *cas = chain
    of_leaf = _renewal_of_leaf(leaf, now)
    of_cas = [_renewal_of_ca(ca, leaf, now) for ca in cas]
    of_ca = min(filter(None, of_cas), key=by_urgency, default=None)
    if of_ca and of_ca.certificate.expires <= leaf.expires:
        return (of_ca,)  # A new certificate from the same CA would not help.
    return tuple(renewal for renewal in (of_leaf, of_ca) if renewal)


def by_urgency(renewal: Renewal) -> tuple[bool, float]:
    """Return a sort key that puts urgent renewals first, and among equals the certificate that expires first."""
    return not renewal.is_urgent, renewal.certificate.expires


def _renewal_of_leaf(leaf: Certificate, now: Instant) -> Renewal | None:
    if leaf.lifetime < SHORT_LIFETIME:
        return _overdue_renewal(leaf, now, is_ca=False)
    seconds_left = leaf.expires - now.wall
    if seconds_left >= RENEWAL_SECONDS:
        return None
    return Renewal(leaf, is_ca=False, is_urgent=seconds_left < URGENT_SECONDS)


def _renewal_of_ca(ca: Certificate, leaf: Certificate, now: Instant) -> Renewal | None:
    # A program that rotates a short-lived CA in time issues no certificate that outlasts the CA.
    if ca.lifetime < SHORT_LIFETIME and leaf.expires <= ca.expires:
        return _overdue_renewal(ca, now, is_ca=True)
    seconds_left = ca.expires - now.wall
    if seconds_left >= CA_RENEWAL_SECONDS:
        return None
    return Renewal(ca, is_ca=True, is_urgent=seconds_left < URGENT_SECONDS)


def _overdue_renewal(short_lived: Certificate, now: Instant, *, is_ca: bool) -> Renewal | None:
    """Return the renewal of a short-lived certificate if a program should have renewed the certificate by now."""
    seconds_left = short_lived.expires - now.wall
    if seconds_left >= RENEWAL_SHARE * short_lived.lifetime:
        return None
    return Renewal(short_lived, is_ca=is_ca, is_urgent=seconds_left < URGENT_SHARE * short_lived.lifetime)


def has_unseen_certificate(snapshot: Snapshot) -> bool:
    """Return whether an agent depends on a certificate for RPC, which it does not present to the exporter."""
    answer = snapshot[SELF].answer
    if answer is None or not answer.tls_rpc or chain_of_agent(snapshot):
        return False
    return not answer.tls_http or snapshot.agent.address.scheme != "https" or bool(chain_of_proxy(snapshot))


def expiring_token(token: Validity | None, now: Instant) -> float | None:
    """Return the Unix time at which a token expires if it needs renewal, and otherwise None."""
    if token and token.expires - now.wall < min(TOKEN_SHARE * token.seconds, RENEWAL_SECONDS):
        return token.expires
    return None
