"""The syntax of strict YAML: turns a text into a tree of nodes, or says what the user has to change in the text.

Aliases, tags and more than one document are rejected.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any

import yaml

MAX_DEPTH = 100
"""The maximum number of lists and mappings inside each other."""

MAX_EVENTS = 1_000_000
"""The maximum number of parser events: keys, values, and the starts and ends of lists and mappings.

This allows 50 events for each of ``load.MAX_AGENTS`` agents.
"""

FAST_LOADER: Callable[[str], Any] | None = getattr(yaml, "CSafeLoader", None)
"""The loader with libyaml's parser, which is several times as fast. None if PyYAML was built without libyaml."""

_INDENTATION_OR_TAB = re.compile(r"^([ \t]++)(?=[^#\r\n])|\t", re.MULTILINE)
"""Matches the indentation of a line as group 1, or a tab anywhere else."""

_HEADER_OR_BLANK_LINE = re.compile(r"\A.*|^[ \t\r]++$", re.MULTILINE)
"""Matches the header and the blank lines of a block scalar, which is a value that begins with | or >."""

_NO_BREAK_SPACE = re.compile(r"^[ -]*+(\w++:)?\xa0", re.MULTILINE)
"""Matches a no-break space where YAML needs a space. Text that was copied from a web page or a chat often has one."""

_NO_ALIASES = "aliases are not supported"
_NO_TAGS = "tags are not supported; put a value that begins with ! in quotes"
_TOO_DEEP = "nested too deeply"


class InvalidYaml(Exception):
    """A text that is not valid. The message is the line number, counted from 1, and what the user can change."""


def compose(text: str) -> yaml.Node | None:
    """Return the root of the only document in ``text``, or None if the text has no document. Raises InvalidYaml."""
    # The parser often accepts a text with a no-break space, but finds other keys in it than the user sees.
    no_break_space = _NO_BREAK_SPACE.search(text)
    if no_break_space:
        raise InvalidYaml(f"{_line_at(text, no_break_space.start())}: no-break space (U+00A0); replace it with a space")
    try:
        if FAST_LOADER:
            return _build_tree(FAST_LOADER(text))
    except yaml.YAMLError:
        pass  # PyYAML's own parser describes the error in more detail.
    try:
        return _compose_in_python(text)
    except yaml.reader.ReaderError as error:
        line = _line_at(text, error.position)
        raise InvalidYaml(f"{line}: not valid YAML: control characters are not allowed") from None
    except yaml.MarkedYAMLError as error:
        raise InvalidYaml(_describe(error)) from None


def _compose_in_python(text: str) -> yaml.Node | None:
    """Compose ``text`` with PyYAML's own parser, which does not know that a tab can separate like a space."""
    with_spaces = _INDENTATION_OR_TAB.sub(lambda match: match[1] or " ", text)
    root = _build_tree(yaml.SafeLoader(with_spaces))
    if with_spaces == text:
        return root
    return _build_tree(yaml.SafeLoader(_restore_tabs_in_values(text, with_spaces)))


def _restore_tabs_in_values(text: str, with_spaces: str) -> str:
    """Return ``with_spaces``, but with the tabs that ``text`` has inside its keys and values."""
    pieces = []
    position = 0
    for token in yaml.scan(with_spaces, Loader=yaml.SafeLoader):
        if not isinstance(token, yaml.ScalarToken) or not token.start_mark or not token.end_mark:
            continue
        start = token.start_mark.index
        end = token.end_mark.index
        value = text[start:end]
        if "\t" not in value:
            continue
        if token.plain:  # The parser accepts a tab only in quotes or in a block of text.
            value = "'" + value.replace("'", "''") + "'"
        elif token.style in ("|", ">"):
            value = _HEADER_OR_BLANK_LINE.sub(lambda match: match[0].replace("\t", " "), value)
        pieces += [with_spaces[position:start], value]
        position = end
    return "".join([*pieces, with_spaces[position:]])


def _line_at(text: str, position: int) -> int:
    return text.count("\n", 0, position) + 1


def _build_tree(parser: Any) -> yaml.Node | None:
    """Return the root of the document that the events of ``parser`` describe, or None if there is no document."""
    documents = yaml.SequenceNode("", [])
    # The lists and mappings that have started and not yet ended, the innermost last.
    parents: list[Any] = [documents]
    for _ in range(MAX_EVENTS):
        event = parser.get_event()
        kind = type(event)
        if kind is yaml.ScalarEvent:
            _reject_tag_and_depth(event, len(parents))
            parents[-1].value.append(yaml.ScalarNode("", event.value, event.start_mark))
        elif kind in _COLLECTIONS:
            _reject_tag_and_depth(event, len(parents))
            collection = _COLLECTIONS[kind]("", [], event.start_mark)
            parents[-1].value.append(collection)
            parents.append(collection)
        elif kind is yaml.SequenceEndEvent:
            parents.pop()
        elif kind is yaml.MappingEndEvent:
            _pair_keys_with_values(parents.pop())
        elif kind is yaml.AliasEvent:
            # With aliases, a document of a few lines can expand without end.
            raise yaml.MarkedYAMLError(problem=_NO_ALIASES, problem_mark=event.start_mark)
        elif kind is yaml.DocumentStartEvent and documents.value:
            raise yaml.MarkedYAMLError(problem="expected a single document", problem_mark=event.start_mark)
        elif kind is yaml.StreamEndEvent:
            return next(iter(documents.value), None)
    # Such a file is probably the data of another program. Each node takes a hundred times the memory of its text.
    raise InvalidYaml(f"{event.start_mark.line + 1}: more keys and values than a configuration can have")


_COLLECTIONS: dict[type, Callable[..., Any]] = {
    yaml.SequenceStartEvent: yaml.SequenceNode,
    yaml.MappingStartEvent: yaml.MappingNode,
}
"""The kind of node that each event starts."""


def _reject_tag_and_depth(event: Any, depth: int) -> None:
    # A tag such as !vault asks for a value that is not in the file.
    if event.tag is not None:
        raise yaml.MarkedYAMLError(problem=_NO_TAGS, problem_mark=event.start_mark)
    if depth > MAX_DEPTH:
        raise yaml.MarkedYAMLError(problem=_TOO_DEEP, problem_mark=event.start_mark)


def _pair_keys_with_values(mapping: yaml.MappingNode) -> None:
    """Replace the children of a finished mapping, which are keys and values in turn, with pairs."""
    keys = mapping.value[::2]
    values = mapping.value[1::2]
    mapping.value = list(zip(keys, values, strict=True))


_SYNTAX_ERRORS: Sequence[tuple[str, str]] = (
    (r"found character '\\t'", "tab in the indentation; indent with spaces"),
    (r"found character '(.)'", "a value that begins with {0} must be in quotes"),
    (r"mapping values are not allowed", "unexpected ': '; check the indentation, and put a value with ': ' in quotes"),
    (r"could not find expected ':'", "missing ':' after a key"),
    (
        r"expected <block end>",
        "wrong indentation, or text after a closing quote; keys of a mapping begin in one column",
    ),
    (r"while scanning a quoted scalar", "closing quote is missing"),
    (r"unknown escape character", "invalid escape sequence after \\ in double quotes; use single quotes"),
    (r"expected '<document start>'", "unexpected text; the file must be a mapping of keys to values"),
    (r"expected ',' or '(.)'", "missing ',' or '{0}'"),
    (r"aliases are not supported", "aliases are not supported"),
    (r"while scanning an (alias|anchor)", "a value that begins with & or * must be in quotes"),
    (r"\btags?\b", _NO_TAGS),  # PyYAML's own text would quote a value such as !secret!
    (r"expected a single document", "must have one document, without a second line '---'"),
)
"""Patterns for PyYAML's messages, each with the message for the user. ``{0}`` is the first group of the pattern.

PyYAML describes what its parser expected. These messages describe what the user can change.
"""


def _describe(error: yaml.MarkedYAMLError) -> str:
    """Return the line number and the message for the user."""
    message = _translate(error)
    mark = error.problem_mark
    # A missing quote or bracket is noticed much later, so point to the line where it was opened.
    if error.context_mark and "missing" in message:
        mark = error.context_mark
    line = mark.line + 1 if mark else 1
    return f"{line}: {message}"


def _translate(error: yaml.MarkedYAMLError) -> str:
    original = f"{error.context}, {error.problem}"
    for pattern, message in _SYNTAX_ERRORS:
        match = re.search(pattern, original)
        if match:
            return message.format(*match.groups())
    return f"not valid YAML: {error.problem}"
