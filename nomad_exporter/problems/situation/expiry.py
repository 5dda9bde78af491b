"""When a certificate or a token expires so soon that it needs renewal. The alerting rules have the same limits."""

from __future__ import annotations

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.token_validity import Validity

RENEWAL_SECONDS = 7 * 24 * 3600.0
"""How long before its expiry a credential needs renewal. A week leaves time for a renewal by hand."""

URGENT_SECONDS = 24 * 3600.0
"""How long before its expiry the renewal of a certificate is critical."""

TOKEN_SHARE = 0.2
"""The share of its validity with which a short-lived token needs renewal. Nomad renews an identity after one half."""


def expiring_certificate(expires: float | None, now: Instant) -> float | None:
    """Return the Unix time at which a certificate ``expires`` if it needs renewal, and otherwise None."""
    if expires is not None and expires - now.wall < RENEWAL_SECONDS:
        return expires
    return None


def expiring_token(token: Validity | None, now: Instant) -> float | None:
    """Return the Unix time at which a token expires if it needs renewal, and otherwise None."""
    if token and token.expires - now.wall < min(TOKEN_SHARE * token.seconds, RENEWAL_SECONDS):
        return token.expires
    return None
