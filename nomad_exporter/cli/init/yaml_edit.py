"""Changes to the values of a YAML text that keep its comments and its layout.

PyYAML drops comments when it writes a document. So this module replaces only the parts of the text that must change.
It is meant for the files of this package, and not for files of users.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import yaml

from nomad_exporter.cli.init.yaml_text import format_yaml

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""The loader with libyaml's parser, which is several times as fast, unless PyYAML was built without libyaml."""


@dataclass(frozen=True, slots=True)
class Removed:
    """The new value of an item that is removed from its list. The comment takes the place of the item."""

    comment: str


@dataclass(frozen=True, slots=True)
class _Edit:
    """The new text for the characters from ``start`` up to ``end``."""

    start: int
    end: int
    text: str


def parse_yaml(text: str) -> Any:
    """Return the value of a YAML text."""
    return yaml.load(text, Loader=_LOADER)  # noqa: S506  # Both loaders are safe.


def edit_yaml(text: str, new: Mapping[str, Any]) -> str:
    """Return ``text``, which is a mapping in block style, changed so that its value is ``new``.

    A mapping in ``new`` must have all its old keys. A list must have its old length, with ``Removed`` for each item
    to remove. If anything changes, every alias is written out, because its anchor may have changed or gone.
    """
    old = parse_yaml(text)
    if new == old:
        return text
    root: Any = yaml.compose(_aliases_as_words(text), Loader=_LOADER)
    pieces = []
    position = 0
    for edit in _edit_mapping(text, root, old, new):
        pieces += [text[position : edit.start], edit.text]
        position = edit.end
    return "".join([*pieces, text[position:]])


def _aliases_as_words(text: str) -> str:
    """Return ``text`` with a word of the same length in the place of each alias, so that each gets a node of its own.

    For an alias, PyYAML would return the node of the anchor, which is elsewhere in the text.
    """
    characters = list(text)
    for token in yaml.scan(text, Loader=_LOADER):
        if isinstance(token, yaml.AliasToken) and token.start_mark:
            characters[token.start_mark.index] = "_"
    return "".join(characters)


def _edit_mapping(text: str, node: yaml.Node, old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[_Edit]:
    for key_node, value_node in node.value:
        key = key_node.value
        if _can_edit_parts(value_node, new[key]):
            yield from _edit_parts(text, value_node, old[key], new[key])
        elif new[key] != old[key] or _has_alias(text, value_node):
            yield _replace(text, key_node, value_node, {key: new[key]})
    added = {key: value for key, value in new.items() if key not in old}
    if added:
        first_key, _ = node.value[0]
        column = first_key.start_mark.column
        end_of_line = text.index("\n", _find_end(text, node))
        yield _Edit(end_of_line, end_of_line, "\n" + " " * column + _format_at(column, added))


def _edit_list(text: str, node: yaml.Node, old: Sequence[Any], new: Sequence[Any]) -> Iterator[_Edit]:
    for item, old_value, new_value in zip(node.value, old, new, strict=True):
        if isinstance(new_value, Removed):
            dash = text.rindex("-", 0, item.start_mark.index)
            yield _Edit(dash, _find_end(text, item), f"# {new_value.comment}")
        elif _can_edit_parts(item, new_value):
            yield from _edit_parts(text, item, old_value, new_value)
        elif new_value != old_value or _has_alias(text, item):
            yield _replace(text, item, item, new_value)


def _edit_parts(text: str, node: yaml.Node, old: Any, new: Any) -> Iterator[_Edit]:
    if isinstance(node, yaml.MappingNode):
        return _edit_mapping(text, node, old, new)
    return _edit_list(text, node, old, new)


def _replace(text: str, first: yaml.Node, last: yaml.Node, new: Any) -> _Edit:
    """Return the edit that writes ``new`` in the place of the nodes from ``first`` to ``last``."""
    end = _find_end(text, last)
    end_of_line = text.index("\n", end)
    lines = _format_at(first.start_mark.column, new).split("\n")
    # After the last line of a block of text, a comment would become part of the text.
    lines[0] += text[end:end_of_line]
    return _Edit(first.start_mark.index, end_of_line, "\n".join(lines))


def _can_edit_parts(node: yaml.Node, new: Any) -> bool:
    """Return whether the entries or items of the node can be replaced one by one."""
    if not _is_block(node):
        return False
    if isinstance(node, yaml.MappingNode):
        return all(key.value != "<<" for key, _ in node.value)
    # Without any item, the text would mean null instead of an empty list.
    return not all(isinstance(item, Removed) for item in new)


def _is_block(node: yaml.Node) -> bool:
    return isinstance(node, yaml.CollectionNode) and not node.flow_style


def _list_values(node: yaml.Node) -> Sequence[yaml.Node]:
    if isinstance(node, yaml.MappingNode):
        return [value for _, value in node.value]
    if isinstance(node, yaml.SequenceNode):
        return list(node.value)
    return []


def _has_alias(text: str, node: yaml.Node) -> bool:
    return text.startswith("*", node.start_mark.index) or any(_has_alias(text, each) for each in _list_values(node))


def _find_end(text: str, node: yaml.Node) -> int:
    """Return the index after the last character of the node. PyYAML's end includes the comments that follow."""
    if _is_block(node):
        return _find_end(text, _list_values(node)[-1])
    return len(text[: node.end_mark.index].rstrip())


def _format_at(column: int, value: Any) -> str:
    """Return ``value`` as YAML that begins in ``column``, without the indentation of its first line."""
    lines = format_yaml(_without_removed(value)).splitlines()
    return ("\n" + " " * column).join(lines)


def _without_removed(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_removed(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_without_removed(item) for item in value if not isinstance(item, Removed)]
    return value
