"""A strict YAML reader: every scalar is a string with its line, and errors name the line and the key.

Duplicate keys, aliases, tags and more than one document are refused.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn, TypeVar

import yaml

from nomad_exporter.base.file_formats import decode
from nomad_exporter.config.errors import DocumentError, UnreadableFile
from nomad_exporter.config.parsers import find_meant, mask_unless_word, parse_setting

# YAML's own conversions never happen (``no`` is false, ``12:30:00`` is 45000): the parser of a setting reads its text.


T = TypeVar("T")

MAX_BYTES = 8 * 1024 * 1024
"""The maximum size of a file: some 400 bytes for each of the most agents that a configuration can have."""


@dataclass(frozen=True, slots=True)
class Node:
    """A node of a document. ``key`` is the path of the node, such as ``agents[1].address``."""

    node: yaml.Node
    file: Path
    key: str = ""

    @property
    def line(self) -> int:
        """The line of the value, from 1."""
        return int(self.node.start_mark.line) + 1

    def describe(self, problem: str) -> str:
        """Return ``problem`` after the file, the line and the key of this node."""
        location = f"{self.file}:{self.line}"
        return f"{location}: {self.key}: {problem}" if self.key else f"{location}: {problem}"

    def fail(self, problem: str) -> NoReturn:
        """Raise DocumentError for this node."""
        raise DocumentError(self.describe(problem))

    @property
    def is_empty(self) -> bool:
        """Whether the key has no value, or an empty list or mapping."""
        return not self.node.value

    def parse(self, parse: Callable[[str], T], can_hold_secret: bool = False) -> T:
        """Return what ``parse`` returns for the text of a scalar; a ValueError of it fails for this node."""
        text = self.text()
        try:
            return parse_setting(parse, text, can_hold_secret)
        except ValueError as error:
            self.fail(str(error))

    def text(self) -> str:
        """Return the text of a scalar, which is empty if the value is missing."""
        if not isinstance(self.node, yaml.ScalarNode):
            self.fail("must be a single value")
        return str(self.node.value)

    def items(self) -> list[Node]:
        """Return the items of a list."""
        if not isinstance(self.node, yaml.SequenceNode):
            self.fail("must be a list")
        return [Node(node, self.file, f"{self.key}[{index}]") for index, node in enumerate(self.node.value)]

    def one_or_more(self) -> list[Node]:
        """Return the items of a list, or a single value as the only item."""
        return [self] if isinstance(self.node, yaml.ScalarNode) and not self.is_empty else self.items()

    def entries(self, known: Collection[str] | None = None, hidden: Collection[str] = ()) -> dict[str, Node]:
        """Return the values of a mapping by key; if ``known`` is set, other keys are refused unless ``hidden``."""
        if not isinstance(self.node, yaml.MappingNode):
            self.fail("must be a mapping of keys to values")
        entries: dict[str, Node] = {}
        for key, value in self.node.value:
            name = str(key.value) if isinstance(key, yaml.ScalarNode) else "?"
            # Any other key may be a secret: a token without its key, or a password in the place of the user's name.
            shown = name if known and name in known else mask_unless_word(name)
            entry = Node(value, self.file, f"{self.key}.{shown}" if self.key else shown)
            if name in entries:
                Node(key, self.file, entry.key).fail("duplicate key")
            if known is not None and name not in known and name not in hidden:
                Node(key, self.file, entry.key).fail(_explain_unknown(name, known))
            entries[name] = entry
        return entries


def _explain_unknown(key: str, known: Collection[str]) -> str:
    """Return the problem of an unknown key, with a similar key if there is one."""
    meant = find_meant(key.lower(), {name.lower(): name for name in known})
    hint = f" (did you mean {meant}?)" if meant else ""
    return f"unknown key{hint}; known: {', '.join(sorted(known))}"


def read(file: Path) -> Node:
    """Return the document in ``file``; an empty file is an empty mapping. Raises DocumentError."""
    try:
        node = compose(_text(file))
    except InvalidYaml as error:
        raise DocumentError(f"{file}:{error}") from None
    return Node(node or yaml.MappingNode("", [], yaml.Mark("", 0, 0, 0, None, 0)), file)


def _text(file: Path) -> str:
    """Return the text of ``file``, of which no more is read than a configuration can have."""
    try:
        with file.open("rb") as stream:
            content = stream.read(MAX_BYTES + 1)
    except OSError as error:
        raise UnreadableFile(f"{file}: {error.strerror}") from None
    if len(content) > MAX_BYTES:
        raise DocumentError(f"{file}: must be a configuration of at most {MAX_BYTES >> 20} MiB")
    try:
        return decode(content)
    except UnicodeDecodeError:
        raise DocumentError(f"{file}: not valid UTF-8") from None


# Syntax.


MAX_DEPTH = 100
"""The maximum number of lists and mappings inside each other."""

MAX_EVENTS = 1_000_000
"""The maximum number of keys, values, and begins and ends of lists and mappings: 50 for each of the most agents."""


class InvalidYaml(Exception):
    """A text that is not valid; the message is the line, from 1, and what the user can change."""


FAST_LOADER: Callable[[str], Any] | None = getattr(yaml, "CSafeLoader", None)
"""The loader with libyaml's parser, which is several times as fast; None if PyYAML was built without libyaml."""


_INDENTATION_OR_TAB = re.compile(r"^([ \t]++)(?=[^#\r\n])|\t", re.MULTILINE)
_NO_BREAK_SPACE = re.compile(r"^[ -]*+(\w++:)?\xa0", re.MULTILINE)
"""What a web page or a chat leaves in the place of a space that YAML needs."""


class _Loader(yaml.SafeLoader):
    """PyYAML's own parser, but a tab outside the indentation separates like a space, as YAML defines it."""

    def __init__(self, text: str) -> None:
        self._spaced = _INDENTATION_OR_TAB.sub(lambda found: found[1] or " ", text) + "\0"
        super().__init__(text)

    def peek(self, index: int = 0) -> str:
        """Return a character for a decision of the parser; values are copied from the text itself."""
        return self._spaced[int(self.index) + index]


def compose(text: str) -> yaml.Node | None:
    """Return the root of the only document in ``text``; None if there is none. Raises InvalidYaml."""
    # Before the parser, for which such a text is often valid, with other keys than it seems to have.
    if found := _NO_BREAK_SPACE.search(text):
        line = text.count("\n", 0, found.start()) + 1
        raise InvalidYaml(f"{line}: no-break space (U+00A0); replace it with a space")
    try:
        if FAST_LOADER:
            return _compose(FAST_LOADER(text))
    except yaml.YAMLError:
        pass  # PyYAML's own parser describes the error in more detail.
    try:
        return _compose(_Loader(text))
    except yaml.reader.ReaderError as error:
        line = text.count("\n", 0, error.position) + 1
        raise InvalidYaml(f"{line}: not valid YAML: control characters are not allowed") from None
    except yaml.MarkedYAMLError as error:
        raise InvalidYaml(_describe(error)) from None


def _compose(parser: Any) -> yaml.Node | None:
    """Return the root of the document of which ``parser`` yields the events; None if there is none."""
    # The collections that have begun, from the outside; the root is the only child of the first one.
    opened: list[Any] = [yaml.SequenceNode("", [])]
    for _ in range(MAX_EVENTS):
        event = parser.get_event()
        kind, mark = type(event), event.start_mark
        if kind in _NODES:
            if event.tag is not None or len(opened) > MAX_DEPTH:
                raise yaml.MarkedYAMLError(problem=_DEEP if event.tag is None else _TAG, problem_mark=mark)
            is_scalar = kind is yaml.ScalarEvent
            node = _NODES[kind]("", event.value if is_scalar else [], mark)
            opened[-1].value.append(node)
            if not is_scalar:
                opened.append(node)
        elif kind is yaml.SequenceEndEvent:
            opened.pop()
        elif kind is yaml.MappingEndEvent:
            node = opened.pop()
            node.value = [*zip(node.value[::2], node.value[1::2], strict=True)]
        elif kind is yaml.AliasEvent:
            raise yaml.MarkedYAMLError(problem=_ALIAS, problem_mark=mark)
        elif kind is yaml.DocumentStartEvent and opened[0].value:
            raise yaml.MarkedYAMLError(problem="expected a single document", problem_mark=mark)
        elif kind is yaml.StreamEndEvent:
            return next(iter(opened[0].value), None)
    # Data of another program: each value takes a hundred times as much memory as in the file.
    raise InvalidYaml(f"{mark.line + 1}: more keys and values than a configuration can have")


_NODES: Mapping[type, Callable[..., Any]] = {
    yaml.ScalarEvent: yaml.ScalarNode,
    yaml.SequenceStartEvent: yaml.SequenceNode,
    yaml.MappingStartEvent: yaml.MappingNode,
}

_ALIAS = "aliases are not supported"  # With aliases, a document of a few lines can expand without end.
_TAG = "tags are not supported; put a value that begins with ! in quotes"  # !vault asks for what is not in the file.
_DEEP = "nested too deeply"


# PyYAML describes what its parser expected. These rows describe what the user can change.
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
    (r"\btags?\b", _TAG),  # PyYAML's own text would quote a value such as !secret!
    (r"expected a single document", "must have one document, without a second line '---'"),
)
"""A pattern for context and problem of an error, and the text for the user with the groups of the pattern."""


def _describe(error: yaml.MarkedYAMLError) -> str:
    """Return the line and the description of an error; what was not closed has the line on which it begins."""
    raw = f"{error.context}, {error.problem}"
    matches = ((re.search(pattern, raw), text) for pattern, text in _SYNTAX_ERRORS)
    text = next((text.format(*found.groups()) for found, text in matches if found), f"not valid YAML: {error.problem}")
    mark = error.context_mark if error.context_mark and "missing" in text else error.problem_mark
    return f"{mark.line + 1 if mark else 1}: {text}"
