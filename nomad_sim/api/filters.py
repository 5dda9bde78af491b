"""Filter expressions of lists: the part of Nomad's language that compares fields and joins the comparisons."""

from __future__ import annotations

import operator
import re
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"|`[^`]*`|[=!]=|[\w.]+|\S')

_ESCAPE = re.compile(rb'\\(?:x([0-9a-fA-F]{2})|(["\\]))')

_OPERATORS: Mapping[str, Callable[[str, str], object]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "contains": operator.contains,
    "matches": lambda value, pattern: re.search(pattern, value),
}


def matches(expression: str, item: Mapping[str, Any]) -> bool:
    """Return whether an item matches the expression. Raises ValueError if that is invalid, or has an unknown field."""
    tokens = deque([*_TOKEN.findall(expression), ""])

    def take(token: str) -> bool:
        return tokens[0] == token and bool(tokens.popleft())

    def either() -> bool:
        return both() | (take("or") and either())

    def both() -> bool:
        return single() & (not take("and") or both())

    def single() -> bool:
        if take("not"):
            return not single()
        if take("("):
            inner = either()
            if not take(")"):
                raise ValueError("missing parenthesis")
            return inner
        value, is_negated = item[tokens.popleft()], take("not")
        text = str(value).lower() if isinstance(value, bool) else str(value)
        return bool(_OPERATORS[tokens.popleft()](text, _unquote(tokens.popleft()))) != is_negated

    try:
        result = either()
    except (LookupError, RecursionError, re.error):
        raise ValueError("unknown field or operator") from None
    if [*tokens] != [""]:
        raise ValueError("unexpected end")
    return result


def _unquote(token: str) -> str:
    """Return the value of a token. In double quotes, a backslash escapes a quote, a backslash or a byte in hex."""
    if not token.startswith('"'):
        return token.strip("`")
    unescaped = _ESCAPE.sub(lambda found: found[2] or bytes.fromhex(found[1].decode()), token[1:-1].encode())
    return unescaped.decode(errors="replace")
