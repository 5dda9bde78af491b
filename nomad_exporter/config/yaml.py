"""A strict YAML reader. Every scalar is a text with its line, and every error names the line and the key.

YAML would convert ``no`` to false and ``12:30:00`` to 45000. This reader converts nothing, and leaves the text to the
parser of each setting. Duplicate keys are rejected, as is everything that ``yaml_syntax`` rejects.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn, TypeVar

import yaml

from nomad_exporter.base.file_formats import decode
from nomad_exporter.config.errors import DocumentError, UnreadableFile
from nomad_exporter.config.parsers import parse_setting
from nomad_exporter.config.quoting import mask_unless_word, suggest
from nomad_exporter.config.yaml_syntax import InvalidYaml, compose

T = TypeVar("T")

MAX_BYTES = 8 * 1024 * 1024
"""The maximum size of a file. It allows about 400 bytes for each of ``load.MAX_AGENTS`` agents."""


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

    def entries(self, known: Collection[str] | None = None, hidden: Collection[str] = ()) -> dict[str, YamlNode]:
        """Return the values of a mapping by key.

        If ``known`` is set, reject every key that is neither ``known`` nor ``hidden``. The error lists only the
        ``known`` keys.
        """
        if not isinstance(self.node, yaml.MappingNode):
            self.fail("must be a mapping of keys to values")
        entries: dict[str, YamlNode] = {}
        for key, value in self.node.value:
            name = str(key.value) if isinstance(key, yaml.ScalarNode) else "?"
            is_known = known is not None and name in known
            # An unknown key may be a secret: a token without its key, or a password in the place of the user's name.
            shown_name = name if is_known else mask_unless_word(name)
            path = f"{self.key}.{shown_name}" if self.key else shown_name
            if name in entries:
                YamlNode(key, self.file, path).fail("duplicate key")
            if known is not None and not is_known and name not in hidden:
                YamlNode(key, self.file, path).fail(_explain_unknown(name, known))
            entries[name] = YamlNode(value, self.file, path)
        return entries


def _explain_unknown(key: str, known: Collection[str]) -> str:
    """Return the error for an unknown key, which suggests a similar key if there is one."""
    suggestion = suggest(key.lower(), {name.lower(): name for name in known})
    hint = f" (did you mean {suggestion}?)" if suggestion else ""
    return f"unknown key{hint}; known: {', '.join(sorted(known))}"


def read(file: Path) -> YamlNode:
    """Return the document in ``file``. An empty file counts as an empty mapping. Raises DocumentError."""
    try:
        root = compose(_read_text(file))
    except InvalidYaml as error:
        raise DocumentError(f"{file}:{error}") from None
    if root is None:
        first_line = yaml.Mark("", 0, 0, 0, None, 0)
        root = yaml.MappingNode("", [], first_line)
    return YamlNode(root, file)


def _read_text(file: Path) -> str:
    """Return the text of ``file``. Stop after ``MAX_BYTES``, because the file may be a device without an end."""
    try:
        with file.open("rb") as stream:
            content = stream.read(MAX_BYTES + 1)
    except OSError as error:
        raise UnreadableFile(f"{file}: {error.strerror}") from None
    if len(content) > MAX_BYTES:
        raise DocumentError(f"{file}: must be a configuration of at most {MAX_BYTES // 2**20} MiB")
    try:
        return decode(content)
    except UnicodeDecodeError:
        raise DocumentError(f"{file}: not valid UTF-8") from None
