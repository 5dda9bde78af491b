"""YAML for people to edit. PyYAML quotes every value, so no name or path can change the structure of a file."""

from __future__ import annotations

import math
from textwrap import indent
from typing import Any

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
    text = yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=math.inf)
    if not comment:
        return text
    return f"{indent(comment, '# ')}\n{text}"


def parse_yaml(text: str) -> Any:
    """Return the value of a file of this package."""
    return yaml.load(text, Loader=yaml.CSafeLoader)


def parse_edited_yaml(content: bytes) -> object:
    """Return the value of a file that a user may have edited. Raises ValueError if the file is not valid YAML."""
    try:
        return yaml.safe_load(content)
    except yaml.YAMLError:
        # PyYAML's message quotes the line, which may hold a secret.
        raise ValueError("must be valid YAML") from None


def decode_yaml(content: bytes) -> str:
    """Return the text of a valid YAML file, which is UTF-8 or UTF-16, without its byte order mark."""
    start_of_stream: Any = next(yaml.scan(content, Loader=yaml.CBaseLoader))
    return content.decode(start_of_stream.encoding).removeprefix("\ufeff")
