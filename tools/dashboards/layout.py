"""How a query is laid out for its readers in Grafana: each selector has a line, and parentheses indent."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

_WIDTH = 100
"""The longest line that is not broken, before the matchers of the variables are added."""

_INDENT = "  "

_WORD = re.compile(r'"[^"]*"|\{(?:"[^"]*"|[^}])*\}|offset -|[\w:$]+|[<>]=|> bool|\s+|.')
_OF_SETS = ("and", "or", "unless")
_OF_VALUES = ("+", "-", "*", "/", ">", "<")
_BEFORE_LABELS = re.compile(r"\b(by|without|on|ignoring|group_left|group_right) $")
_WORTH_SEEING = re.compile(r",|\b(and|or|unless|on)\b")
_NUMBER_ARGUMENT = re.compile(r"\d+,")


@dataclass(frozen=True, slots=True)
class _Parentheses:
    content: Sequence[_Part]

    def __str__(self) -> str:
        return f"({_text(self.content).strip()})"


_Part = str | _Parentheses


def lay_out(expr: str, selector: re.Pattern[str]) -> str:
    """Return ``expr``, which has no comment, on several lines. ``selector`` matches what needs a line of its own."""
    return "\n".join(_lines(_parse(_words(expr)), selector))


def has_operator(expr: str, *operators: str) -> bool:
    """Return whether ``expr`` has any of the operators outside all parentheses."""
    return any(part in operators for part in _parse(_words(expr)))


def _words(expr: str) -> Iterator[str]:
    return (" " if word.isspace() else word for word in _WORD.findall(expr))


def _parse(words: Iterator[str]) -> list[_Part]:
    """Return the words up to the next closing parenthesis that has no partner among them."""
    parts: list[_Part] = []
    for word in words:
        if word == ")":
            break
        parts.append(_Parentheses(_parse(words)) if word == "(" else word)
    return parts


def _text(parts: Sequence[_Part]) -> str:
    return "".join(map(str, parts))


def _lines(parts: Sequence[_Part], selector: re.Pattern[str]) -> list[str]:
    lines = [""]
    for position, part in enumerate(parts):
        # What follows a selector on its line is hidden behind the matchers, so only a number may stand there.
        is_hidden = selector.search(lines[-1]) and not _is_number(parts[position + 1 :])
        if part in _OF_SETS or (is_hidden and part in _OF_VALUES):
            lines.append(str(part))
        elif is_hidden and part == ",":
            lines[-1] += ","
            lines.append("")
        elif isinstance(part, str) or _stays_on_line(lines[-1], part, selector):
            lines[-1] = (lines[-1] + str(part)).lstrip()
        else:
            lines[-1:] = _enclose(lines[-1], _lines(part.content, selector))
    return [line.rstrip() for line in lines]


def _enclose(before: str, inner: Sequence[str]) -> list[str]:
    """Return the ``inner`` lines in parentheses. Calls that only wrap each other share one level of indentation."""
    first, *others = inner
    is_one_call = first.endswith("(") and all(line.startswith(_INDENT) for line in others[:-1])
    if is_one_call and len(before + first) < _WIDTH:
        return [f"{before}({first}", *others[:-1], f"{others[-1]})"]
    opening = f"{before}("
    if number := _NUMBER_ARGUMENT.match(first):
        opening += number[0]
        first = first[number.end() :].lstrip()
    return [opening, *(_INDENT + line for line in (first, *others)), ")"]


def _is_number(parts: Sequence[_Part]) -> bool:
    return _text(parts).lstrip()[:1].isdigit()


def _stays_on_line(line: str, parentheses: _Parentheses, selector: re.Pattern[str]) -> bool:
    if not parentheses.content or _BEFORE_LABELS.search(line):
        return True
    whole = line + str(parentheses)
    selectors = len(selector.findall(whole))
    if not selectors:
        return len(whole) <= _WIDTH
    before, *_, after = selector.split(whole)
    return selectors == 1 and len(before) <= _WIDTH // 2 and not _WORTH_SEEING.search(after)
