"""Filter expressions of lists: comparisons, ``is empty``, ``and``, ``or``, ``not``, and ``any`` over a collection."""

from __future__ import annotations

import operator
import re
from collections import deque
from collections.abc import Callable, Mapping
from functools import lru_cache, reduce
from typing import Any

Fields = Mapping[str, Any]
Test = Callable[[Fields], bool]

_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"|`[^`]*`|[=!]=|[\w.]+|\S')

_ESCAPE = re.compile(rb'\\(?:x([0-9a-fA-F]{2})|(["\\]))')

_OPERATORS: Mapping[str, Callable[[str, str], object]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "contains": operator.contains,
    "matches": lambda value, pattern: re.search(pattern, value),
}


def matches(expression: str, item: Fields) -> bool:
    """Return whether an item matches the expression. Raises ValueError if that is invalid, or has an unknown field."""
    try:
        return _compile(expression)(item)
    except (LookupError, TypeError, RecursionError, re.error):
        raise ValueError("unknown field or operator") from None


@lru_cache(maxsize=64)
def _compile(expression: str) -> Test:
    parser = _Parser(expression)
    test = parser.either()
    if [*parser.tokens] != [""]:
        raise ValueError("unexpected end")
    return test


class _Parser:
    """Turns the tokens of an expression into tests. Each method reads one rule of the grammar."""

    def __init__(self, expression: str) -> None:
        self.tokens = deque([*_TOKEN.findall(expression), ""])

    def either(self) -> Test:
        tests = [self._both()]
        while self._take("or"):
            tests.append(self._both())
        return lambda item: any(test(item) for test in tests)

    def _both(self) -> Test:
        tests = [self._single()]
        while self._take("and"):
            tests.append(self._single())
        return lambda item: all(test(item) for test in tests)

    def _single(self) -> Test:
        if self._take("not"):
            negated = self._single()
            return lambda item: not negated(item)
        if self._take("("):
            inner = self.either()
            self._expect(")")
            return inner
        return self._any() if self._take("any") else self._comparison()

    def _any(self) -> Test:
        """Read ``COLLECTION as KEY, VALUE { TEST }``. A single name stands for the key of a map, or a list's item."""
        selector = self.tokens.popleft()
        self._expect("as")
        names = [self.tokens.popleft()]
        if self._take(","):
            names.append(self.tokens.popleft())
        self._expect("{")
        inner = self.either()
        self._expect("}")

        def test(item: Fields) -> bool:
            collection = _select(item, selector) or ()
            if isinstance(collection, Mapping):
                bindings = [dict(zip(names, pair, strict=False)) for pair in collection.items()]
            else:
                bindings = [{names[0]: number, names[-1]: value} for number, value in enumerate(collection)]
            return any(inner({**item, **binding}) for binding in bindings)

        return test

    def _comparison(self) -> Test:
        selector = self.tokens.popleft()
        if self._take("is"):
            return self._emptiness(selector)
        is_negated = self._take("not")
        compare = _OPERATORS[self.tokens.popleft()]
        literal = _unquote(self.tokens.popleft())

        def test(item: Fields) -> bool:
            value = _select(item, selector)
            text = str(value).lower() if isinstance(value, bool) else str(value)
            return bool(compare(text, literal)) != is_negated

        return test

    def _emptiness(self, selector: str) -> Test:
        """Read the rest of ``FIELD is empty`` or ``FIELD is not empty``."""
        is_negated = self._take("not")
        self._expect("empty")
        return lambda item: bool(_select(item, selector)) == is_negated

    def _take(self, token: str) -> bool:
        return self.tokens[0] == token and bool(self.tokens.popleft())

    def _expect(self, token: str) -> None:
        if not self._take(token):
            raise ValueError(f"missing {token}")


def _select(item: Fields, selector: str) -> Any:
    """Return the value of a field such as ``task.State``."""
    return reduce(operator.getitem, selector.split("."), item)


def _unquote(token: str) -> str:
    """Return the value of a token. In double quotes, a backslash escapes a quote, a backslash or a byte in hex."""
    if not token.startswith('"'):
        return token.strip("`")
    unescaped = _ESCAPE.sub(lambda found: found[2] or bytes.fromhex(found[1].decode()), token[1:-1].encode())
    return unescaped.decode(errors="replace")
