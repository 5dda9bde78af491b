"""A strict YAML reader. Every scalar is a text with its line, and every error names the line and the key.

YAML would convert ``no`` to false and ``12:30:00`` to 45000. This reader converts nothing, and leaves the text to the
parser of each setting. Duplicate keys, merge keys and tags are rejected.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn, TypeVar

import yaml

from nomad_exporter.base.text import hint_at_invisible
from nomad_exporter.config.errors import DocumentError, UnreadableFile
from nomad_exporter.config.parsers import parse_setting
from nomad_exporter.config.quoting import mask_unless_word, suggest

T = TypeVar("T")

MAX_BYTES = 8 * 1024 * 1024
"""The maximum size of a file. It allows about 400 bytes for each of ``load.MAX_AGENTS`` agents."""

MAX_DEPTH = 100
"""The maximum number of lists and mappings inside each other."""

MAX_VALUES = 1_000_000
"""The maximum number of keys, values, lists and mappings, if each alias is written out."""

_CHARACTERS_PER_VALUE = 64
"""A long text counts as several values, so that its aliases reach the limit, too."""

_BLANK = re.compile(rb"[\s\x00\xef\xbb\xbf\xfe\xff-]*")
"""Matches the bytes of white space, of a byte order mark and of the line ``---``, in UTF-8 or UTF-16."""

_SYNTAX_HINT = "Check the indentation and the quotes, and replace tabs and no-break spaces with spaces."
"""The parser says what it has expected, but not what to change."""


@dataclass(frozen=True, slots=True)
class YamlNode:
    """A node of a document. ``key`` is the path of the node, such as ``agents[1].address``."""

    node: yaml.Node
    file: Path
    key: str = ""

    @property
    def line(self) -> int:
        """The line of the value, counted from 1."""
        return int(self.node.start_mark.line) + 1

    def describe(self, problem: str) -> str:
        """Return a message with the file, the line and the key of this node, followed by ``problem``."""
        if not self.key:
            return f"{self.file}:{self.line}: {problem}"
        return f"{self.file}:{self.line}: {self.key}: {problem}"

    def fail(self, problem: str) -> NoReturn:
        """Raise DocumentError for this node."""
        raise DocumentError(self.describe(problem))

    @property
    def is_empty(self) -> bool:
        """Whether the key has no value, or an empty list or mapping."""
        return not self.node.value

    @property
    def lacks_value(self) -> bool:
        """Whether the value is blank, or one of YAML's words for no value. A list or a mapping is a value."""
        return isinstance(self.node, yaml.ScalarNode) and self.text().strip() in ("", "~", "null")

    @property
    def has_single_quotes(self) -> bool:
        """Whether the value is a text in single quotes."""
        return isinstance(self.node, yaml.ScalarNode) and self.node.style == "'"

    def parse(self, parse: Callable[[str], T], can_hold_secret: bool = False) -> T:
        """Return what ``parse`` returns for the text of a scalar. Raises DocumentError if ``parse`` rejects it."""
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

    def items(self) -> list[YamlNode]:
        """Return the items of a list."""
        if not isinstance(self.node, yaml.SequenceNode):
            self.fail("must be a list")
        return [YamlNode(node, self.file, f"{self.key}[{index}]") for index, node in enumerate(self.node.value)]

    def one_or_more(self) -> list[YamlNode]:
        """Return the items of a list, or a single value as the only item."""
        if isinstance(self.node, yaml.ScalarNode) and not self.is_empty:
            return [self]
        return self.items()

    def entries(self, known: Collection[str] | None = None) -> dict[str, YamlNode]:
        """Return the values of a mapping by key. If ``known`` is set, reject every other key."""
        if not isinstance(self.node, yaml.MappingNode):
            self.fail("must be a mapping of keys to values")
        entries: dict[str, YamlNode] = {}
        for key, value in self.node.value:
            name = str(key.value) if isinstance(key, yaml.ScalarNode) else "?"
            if name == "<<":
                YamlNode(key, self.file, self.key).fail("the merge key << is not supported; repeat the keys instead")
            is_known = known is not None and name in known
            # An unknown key may be a secret: a token without its key, or a password in the place of the user's name.
            shown_name = name if is_known else mask_unless_word(name)
            path = f"{self.key}.{shown_name}" if self.key else shown_name
            if name in entries:
                YamlNode(key, self.file, path).fail("duplicate key")
            if known is not None and not is_known:
                YamlNode(key, self.file, path).fail(_explain_unknown(name, known))
            entries[name] = YamlNode(value, self.file, path)
        return entries


def _explain_unknown(key: str, known: Collection[str]) -> str:
    """Return the error for an unknown key, which suggests a similar key if there is one."""
    suggestion = suggest(key.lower(), {name.lower(): name for name in known})
    hint = f" (did you mean {suggestion}?)" if suggestion else ""
    return f"unknown key{hint}; known: {', '.join(sorted(known))}"


def read(file: Path, way_out: str) -> YamlNode:
    """Return the document in ``file``. Raises DocumentError.

    A file with only white space is refused, as in ``reject_empty``. A file with only comments counts as an empty
    mapping, because people switch settings off in that way.
    """
    content = _read_bytes(file)
    if _BLANK.fullmatch(content):
        reject_empty(file, way_out)
    try:
        # The events come first, because a tree that is too deep would crash the process.
        _check_events(yaml.parse(content, Loader=yaml.CBaseLoader), file)
        root = yaml.compose(content, Loader=yaml.CBaseLoader)
    except yaml.reader.ReaderError as error:
        line = content.count(b"\n", 0, error.position) + 1
        character = f": U+{error.character:04X}" if error.reason.startswith("control characters") else ""
        raise DocumentError(f"{file}:{line}: must be UTF-8 text ({error.reason}{character})") from None
    except yaml.MarkedYAMLError as error:
        raise DocumentError(_describe_syntax_error(error, file)) from None
    if root is None:
        first_line = yaml.Mark("", 0, 0, 0, None, 0)
        root = yaml.MappingNode("", [], first_line)
    return YamlNode(root, file)


def reject_empty(file: Path, way_out: str) -> None:
    """Raise UnreadableFile for a ``file`` without a setting. ``way_out`` says how the user can do without the file."""
    # A failed template or a full disk leaves such a file. Only /dev/null is sure to be empty on purpose.
    if str(file) != os.devnull:
        raise UnreadableFile(f"{file} has no setting; restore its content, or {way_out}")


def _read_bytes(file: Path) -> bytes:
    """Return the content of ``file``. Stop after ``MAX_BYTES``, because the file may be a device without an end."""
    try:
        with file.open("rb") as stream:
            content = stream.read(MAX_BYTES + 1)
    except OSError as error:
        raise UnreadableFile(f"{file}: {error.strerror}{hint_at_invisible(str(file))}") from None
    if len(content) > MAX_BYTES:
        raise DocumentError(f"{file}: must be a configuration of at most {MAX_BYTES // 2**20} MiB")
    return content


def _check_events(events: Iterable[Any], file: Path) -> None:
    """Raise DocumentError for valid YAML that is no configuration, or that does not mean what its author sees."""
    values = 0.0
    values_by_anchor: dict[str | None, float] = {}
    # The anchor of each list or mapping that has not yet ended, and the number of values before its start.
    parents: list[tuple[str | None, float]] = []
    for event in events:
        if isinstance(event, yaml.ScalarEvent):
            values_by_anchor[event.anchor] = 1 + len(event.value) // _CHARACTERS_PER_VALUE
            values += values_by_anchor[event.anchor]
        elif isinstance(event, yaml.AliasEvent):
            values += values_by_anchor.get(event.anchor, 0)
        elif isinstance(event, yaml.CollectionStartEvent):
            values_by_anchor[event.anchor] = math.inf  # An alias within its own anchor has no end.
            parents.append((event.anchor, values))
            values += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, values_before = parents.pop()
            values_by_anchor[anchor] = values - values_before
        problem = _find_problem(event, len(parents), values)
        if problem:
            raise DocumentError(f"{file}:{event.start_mark.line + 1}: {problem}")


def _find_problem(event: yaml.Event, depth: int, values: float) -> str:
    if depth > MAX_DEPTH:
        return "nested too deeply"
    if values > MAX_VALUES:
        return f"must have at most {MAX_VALUES:,} keys and values, including those that aliases repeat"
    # A tag such as !vault asks for a value that is not in the file.
    if getattr(event, "tag", None):
        return "tags are not supported; put a value that begins with ! in quotes"
    # Text from a web page often has no-break spaces. YAML makes them part of a key, so the lines mean something else.
    if isinstance(event, yaml.ScalarEvent) and not event.style and "\xa0" in event.value:
        return "no-break space (U+00A0); replace it with a space"
    return ""


def _describe_syntax_error(error: yaml.MarkedYAMLError, file: Path) -> str:
    """Return a message of one line. The texts of libyaml never quote the file, which may hold a secret."""
    line = error.problem_mark.line + 1 if error.problem_mark else 1
    problem = error.problem
    if error.context_mark:
        problem = f"{error.context} in line {error.context_mark.line + 1}, {error.problem}"
    return f"{file}:{line}: not valid YAML: {problem}. {_SYNTAX_HINT}"
