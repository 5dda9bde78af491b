"""Filter expressions of lists: the part of Nomad's language that compares fields and joins the comparisons."""

from __future__ import annotations

import operator
import re
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

_TOKEN = re.compile(r'"[^"]*"|`[^`]*`|[=!]=|[\w.]+|\S')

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
        return bool(_OPERATORS[tokens.popleft()](text, tokens.popleft().strip('"`'))) != is_negated

    try:
        result = either()
    except (LookupError, RecursionError, re.error):
        raise ValueError("unknown field or operator") from None
    if [*tokens] != [""]:
        raise ValueError("unexpected end")
    return result
