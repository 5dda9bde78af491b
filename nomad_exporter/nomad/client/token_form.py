"""The form of a token, and what people save in the place of one."""

from __future__ import annotations

import re
from collections.abc import Mapping

_TOKEN = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}|eyJ[\w-]+\.[\w-]+\.[\w-]+")
"""The Secret ID of an ACL token, or a workload identity."""

_MISTAKES: Mapping[str, str] = {
    r"[\"']": "remove the quotes",
    r"[{\[]": "use only the SecretID of the JSON",
    r"(?i)bearer ": "remove the word Bearer",
    r"[\w $:-]+[=:][^=]": "remove the name before the value, such as NOMAD_TOKEN=",
    r"[A-Za-z0-9+/]{48}(Cg==)?$": "decode it from base64",
    r"": "use the Secret ID of the token",
}
"""The remedy by a pattern of the beginning; the first match counts."""


def token_warning(token: str) -> str:
    """Return what to say after the name of a setting with this token, and no part of it; empty if its form is right."""
    # No error: a proxy may replace the token, and an agent without ACLs ignores it.
    if not token or _TOKEN.fullmatch(token):
        return ""
    remedy = next(remedy for pattern, remedy in _MISTAKES.items() if re.match(pattern, token))
    return f"does not look like a Nomad token (UUID or JWT); {remedy}"
