"""YAML for people to edit. PyYAML quotes every value, so no name or path can change the structure of a file."""

from __future__ import annotations

import math
from collections.abc import Iterator
from textwrap import indent

import yaml


class _Dumper(yaml.SafeDumper):
    """A dumper with its own styles for lists and texts."""


def _represent_list(dumper: _Dumper, items: list[object]) -> yaml.Node:
    """Write a list of texts on one line."""
    has_only_texts = all(isinstance(item, str) for item in items)
    return dumper.represent_sequence("tag:yaml.org,2002:seq", items, flow_style=has_only_texts)


def _represent_text(dumper: _Dumper, text: str) -> yaml.Node:
    """Write a text of several lines as a block."""
    style = "|" if "\n" in text else None
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=style)


_Dumper.add_representer(list, _represent_list)
_Dumper.add_representer(str, _represent_text)


def format_yaml(value: object, comment: str = "") -> str:
    """Return ``value`` as YAML, below the lines of ``comment``."""
    text = yaml.dump(_unshared(value), Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=math.inf)
    text = _indent_lists(text)
    if not comment:
        return text
    return f"{indent(comment, '# ')}\n{text}"


def _unshared(value: object) -> object:
    """Return a copy in which no list or mapping occurs twice. PyYAML would write an alias for the second one."""
    if isinstance(value, dict):
        return {key: _unshared(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_unshared(item) for item in value]
    return value


def _indent_lists(text: str) -> str:
    """Indent the lists below their keys, as the documentation of Prometheus does. PyYAML has no option for that."""
    lines = text.splitlines(keepends=True)
    for node in _unindented_lists(yaml.compose(text, Loader=yaml.SafeLoader)):
        for number in range(node.start_mark.line, node.end_mark.line):
            if lines[number] != "\n":
                lines[number] = "  " + lines[number]
    return "".join(lines)


def _unindented_lists(node: yaml.Node | None) -> Iterator[yaml.Node]:
    """Yield the lists within ``node`` that begin in the same column as their key."""
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _unindented_lists(item)
    elif isinstance(node, yaml.MappingNode):
        for _, value in node.value:
            if isinstance(value, yaml.SequenceNode) and value.start_mark.column == node.start_mark.column:
                yield value
            yield from _unindented_lists(value)


def parse_edited_yaml(content: bytes) -> object:
    """Return the value of a file that a user may have edited. Raises ValueError if the file is not valid YAML."""
    try:
        return yaml.safe_load(content)
    except yaml.YAMLError:
        # PyYAML's message quotes the line, which may hold a secret.
        raise ValueError("must be valid YAML") from None
