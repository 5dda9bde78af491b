"""Whether a client meets a constraint: True, False, or None if that is not known."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from fnmatch import fnmatchcase
from functools import partial

from nomad_exporter.jobs.read.endpoints.node import Client
from nomad_exporter.jobs.read.endpoints.task_groups import Constraint

DISTINCT_HOSTS = "distinct_hosts"
DISTINCT_PROPERTY = "distinct_property"

_NUMBERS = r"([0-9]{1,9})\.([0-9]{1,9})\.([0-9]{1,9})"
_RELEASE = re.compile(rf"v?{_NUMBERS}(?:\+.*)?")
_AT_LEAST = re.compile(rf">= ?{_NUMBERS}(?:-\w+)?")

_NUMBER = re.compile(r"-?[0-9]{1,15}(?:\.[0-9]{1,15})?")
_ORDERS = {"<": (-1,), "<=": (-1, 0), ">": (1,), ">=": (0, 1)}
"""For each operator, the signs of the difference between the left and the right side that meet it."""

_CHARACTER = r"[\w/:, .-]|\\[.d]|\[\^?(?:\w(?:-\w)?)+\]"
_PLAIN_PATTERN = re.compile(rf"(?:(?:{_CHARACTER})[*+?]?|[()|^$])*", re.ASCII)
"""The regular expressions that mean the same in Go and in Python: characters, classes, anchors and alternatives."""

# Python's regular expressions backtrack, so a pattern with many repetitions could take hours on a long text.
_MAX_CHOICES = 2
_MAX_SEARCH_LENGTH = 100

_NODE_FIELDS: Mapping[str, Callable[[Client], str | None]] = {
    "${node.unique.id}": lambda client: client.id,
    "${node.unique.name}": lambda client: client.name,
    "${node.datacenter}": lambda client: client.datacenter,
    "${node.class}": lambda client: client.node_class,
    "${node.pool}": lambda client: client.node_pool,
}


def is_in_datacenters(patterns: Iterable[str], client: Client) -> bool:
    """Return whether a client is in one of a job's ``datacenters``, whose only wildcard is the asterisk."""
    return any(fnmatchcase(client.datacenter, each.replace("[", "[[]").replace("?", "[?]")) for each in patterns)


def is_in_pool(pool: str | None, client: Client) -> bool:
    """Return whether a client is in a job's node pool."""
    return (pool or "default") in ("all", client.node_pool or "default")


def meets(constraint: Constraint, client: Client) -> bool | None:
    """Return whether a client meets a constraint other than ``distinct_hosts``."""
    left = resolve(constraint.left, client)
    right = resolve(constraint.right, client)
    operator = constraint.operator
    if operator in ("is_set", "is_not_set"):
        return (left is not None) == (operator == "is_set")
    if operator in ("!=", "not"):
        return _differs(left, right)
    if operator == DISTINCT_PROPERTY:
        return False if left is None else None  # Its right side is a count, which may be left out.
    if left is None or right is None:
        return False
    compare = _COMPARISONS.get(operator)
    return compare(left, right) if compare else None


def resolve(target: str, client: Client) -> str | None:
    """Return the value of one side of a constraint, or None if the client has no such value."""
    if not target.startswith("${"):
        return target
    if target in _NODE_FIELDS:
        return _NODE_FIELDS[target](client)
    for prefix, values in (("${attr.", client.attributes), ("${meta.", client.meta)):
        if target.startswith(prefix):
            return (values or {}).get(target.removeprefix(prefix).removesuffix("}"))
    return None


def _differs(left: str | None, right: str | None) -> bool | None:
    # Versions of Nomad disagree on whether a missing value equals an empty one.
    if {left, right} == {None, ""}:
        return None
    return left != right


def _words(text: str) -> set[str]:
    return {word.strip() for word in text.split(",")}


def _is_at_least(version: str, condition: str) -> bool | None:
    """Compare a release with a condition such as ``>= 1.8.0``, the only form that Nomad adds by itself."""
    release = _RELEASE.fullmatch(version)
    minimum = _AT_LEAST.fullmatch(condition)
    if release is None or minimum is None:
        return None
    return list(map(int, release.groups())) >= list(map(int, minimum.groups()))


def _is_in_order(signs: tuple[int, ...], left: str, right: str) -> bool | None:
    """Compare two numbers. Old versions of Nomad compare them as texts, so both ways must agree."""
    if not _NUMBER.fullmatch(left) or not _NUMBER.fullmatch(right):
        return None
    difference = float(left) - float(right)
    as_numbers = (difference > 0) - (difference < 0) in signs
    as_texts = (left > right) - (left < right) in signs
    return as_numbers if as_numbers == as_texts else None


def _matches(text: str, pattern: str) -> bool | None:
    """Return whether a plain regular expression is found in a text. Return None for any other expression."""
    is_short = max(len(text), len(pattern)) <= _MAX_SEARCH_LENGTH and sum(map(pattern.count, "*+?(")) <= _MAX_CHOICES
    if not is_short or not text.isprintable() or not _PLAIN_PATTERN.fullmatch(pattern):
        return None
    try:
        return re.search(pattern, text, re.ASCII) is not None
    except re.error:
        return None


_COMPARISONS: Mapping[str, Callable[[str, str], bool | None]] = {
    **dict.fromkeys(("=", "==", "is"), lambda left, right: left == right),
    **dict.fromkeys(("set_contains", "set_contains_all"), lambda left, right: _words(right) <= _words(left)),
    "set_contains_any": lambda left, right: not _words(right).isdisjoint(_words(left)),
    **dict.fromkeys(("semver", "version"), _is_at_least),
    **{operator: partial(_is_in_order, signs) for operator, signs in _ORDERS.items()},
    "regexp": _matches,
}
"""The operators that are understood."""
