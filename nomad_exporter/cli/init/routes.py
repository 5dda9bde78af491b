"""Our routes and inhibit rules in a user's ``alertmanager.yml``.

Users edit that file, so its meaning is compared. They may rename receivers, and add routes and inhibit rules.
"""

from __future__ import annotations

import difflib
import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from copy import copy
from typing import Any

from nomad_exporter.cli.init.yaml_text import format_yaml, parse_yaml

Section = Mapping[str, Any]

LINE_MARKS = ("+ ", "- ", "  ")
"""The beginnings of the lines of YAML in ``list_edits``: to add, to remove, and to keep."""

_ROUTE_TIMES = ("group_wait", "group_interval", "repeat_interval")
_ROUTE_LISTS = ("matchers", "group_by")
_SHOWN_KEYS = (*_ROUTE_LISTS, *_ROUTE_TIMES, "receiver", "continue")
_INHIBIT_KEYS = ("source_matchers", "target_matchers", "equal")

_NEEDLESS_INHIBIT_RULES = (
    *("6918f55af8b9", "493395e593c9", "ebce306b9839", "9a7b83471436", "d4fd5d32a090", "4770099b6ef6"),
    *("427534a7958d", "3a6695e06b66", "307d67a3591e", "73a7dd1af340", "1748ca08f39a", "f43d800234dc"),
)
"""The checksums of the inhibit rules of 2.0.0 that this release does not need, and that do no harm."""

_EARLIER_CHECKSUMS = {"bf7b7e49bf5f": "a3f13ad0af1a"}
"""Our file only lacks the needless rules of 2.0.0, so it keeps the checksum that users of 2.0.0 have saved.

The key is the file's own checksum. Any further change to its routes or inhibit rules therefore ends this exception.
"""


def checksum_routes(shipped_text: str) -> str:
    """Return a text that changes with our routes and inhibit rules, but not with their comments or layout."""
    shipped = parse_yaml(shipped_text)
    checksum = _checksum([shipped["route"]["routes"], shipped["inhibit_rules"]])
    return _EARLIER_CHECKSUMS.get(checksum, checksum)


def _checksum(value: object) -> str:
    text = json.dumps(value, sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def list_edits(kept: Section, shipped: Section) -> Iterator[str]:
    """Yield the instructions and lines that give the configuration ``kept`` our routes and inhibit rules."""
    [ours] = shipped["route"]["routes"]
    routes = subroutes(as_section(kept.get("route")))
    theirs = find_route(routes, ours)
    if not theirs:
        yield "Add this route at the top of route.routes, in place of our old routes, and define its receivers:"
        yield from _as_added([_outline(ours)])
    elif not _has_route(theirs, ours):
        yield 'Change the route for alert_source="nomad-exporter", and delete any other old routes of ours below it:'
        yield from _compare_lines(_outline(theirs), _outline(_merge(theirs, ours)))
    if theirs and theirs is not routes[0]:
        yield 'Put the route for alert_source="nomad-exporter" at the top of route.routes.'
    missing = [rule for rule in shipped["inhibit_rules"] if not has_inhibit_rule(kept, rule)]
    if missing:
        yield "Add these entries to inhibit_rules, at the end:"
        yield from _as_added(missing)


def differs_only_in_times(kept: Section, shipped: Section) -> bool:
    """Return whether ``kept`` would need no edit if its routes had our waits and intervals."""
    theirs = {**kept, "route": _without_times(as_section(kept.get("route")))}
    ours = {**shipped, "route": _without_times(shipped["route"])}
    return not any(list_edits(theirs, ours))


def _without_times(route: Section) -> Section:
    others = {key: value for key, value in route.items() if key not in _ROUTE_TIMES}
    return {**others, "routes": [_without_times(each) for each in subroutes(route)]}


def find_route(routes: Iterable[Section], wanted: Section) -> Section:
    """Return the first of the ``routes`` with the matchers of ``wanted``, or an empty section."""
    return next((route for route in routes if words(route, "matchers") == words(wanted, "matchers")), {})


def has_inhibit_rule(config: Section, wanted: Section) -> bool:
    """Return whether a configuration has an inhibit rule with the meaning of ``wanted``."""
    return _meaning(wanted) in map(_meaning, sections(config, "inhibit_rules"))


def is_needless(inhibit_rule: Section) -> bool:
    """Return whether an inhibit rule is from an earlier release of ours, and may stay although we no longer ship it."""
    return _checksum(_meaning(inhibit_rule)) in _NEEDLESS_INHIBIT_RULES


def _meaning(inhibit_rule: Section) -> list[list[str]]:
    return [sorted(words(inhibit_rule, key)) for key in _INHIBIT_KEYS]


def _has_route(kept: Section, shipped: Section) -> bool:
    """Return whether ``kept`` is the route ``shipped``, apart from its receivers and from added routes."""
    if any(kept.get(key) != shipped.get(key) for key in _ROUTE_TIMES):
        return False
    if any(words(kept, key) != words(shipped, key) for key in _ROUTE_LISTS):
        return False
    if shipped.get("continue") and not kept.get("continue"):
        return False
    # The order of routes matters, so each search continues where the previous search has ended.
    remaining = iter(subroutes(kept))
    return all(any(_has_route(route, wanted) for route in remaining) for wanted in subroutes(shipped))


def _merge(kept: Section, shipped: Section) -> Section:
    """Return the route ``shipped``, with the receivers and the added routes of ``kept``."""
    if _has_route(kept, shipped):
        return kept
    their_routes = subroutes(kept)
    our_routes = subroutes(shipped)
    unknown = [route for route in their_routes if not find_route(our_routes, route)]
    earlier = [find_route(their_routes, route) or _find_similar(unknown, route) for route in our_routes]
    routes = [_merge(theirs, ours) for theirs, ours in zip(earlier, our_routes, strict=True)]
    for index, route in enumerate(their_routes):
        if route not in earlier:
            routes.insert(index, route)
    chosen = {key: kept[key] for key in ("receiver", "continue") if kept.get(key)}
    return {**shipped, **chosen, "routes": routes}


def _find_similar(routes: Iterable[Section], wanted: Section) -> Section:
    """Return the route whose matchers are almost those of ``wanted``, as in an earlier release, or an empty section."""
    by_matchers = {_join_matchers(route): route for route in routes}
    similar = difflib.get_close_matches(_join_matchers(wanted), by_matchers, n=1, cutoff=0.6)
    return by_matchers[similar[0]] if similar else {}


def _join_matchers(route: Section) -> str:
    return ",".join(sorted(words(route, "matchers")))


def _outline(route: Section) -> Section:
    """Return only the keys that our routes have, so that a misplaced secret is not shown."""
    # For a list that occurs twice, PyYAML would write an alias, whose anchor the user's file lacks.
    outline = {key: copy(route[key]) for key in _SHOWN_KEYS if key in route}
    if subroutes(route):
        outline["routes"] = [_outline(each) for each in subroutes(route)]
    return outline


def _compare_lines(old: Section, new: Section) -> Iterator[str]:
    old_lines = format_yaml([old]).splitlines()
    new_lines = format_yaml([new]).splitlines()
    _, _, *lines = difflib.unified_diff(old_lines, new_lines, lineterm="")
    for line in lines:
        yield "  ..." if line.startswith("@@") else f"{line[0]} {line[1:]}"


def _as_added(entries: list[Section]) -> list[str]:
    return [f"+ {line}" for line in format_yaml(entries).splitlines()]


def subroutes(route: Section) -> list[Section]:
    """Return the routes directly below ``route``."""
    return sections(route, "routes")


def words(section: Section, key: str) -> set[str]:
    """Return the items of a list without quotes and spaces, which are optional in a matcher."""
    return {re.sub(r'["\s]', "", str(item)) for item in _items(section, key)}


def sections(section: Section, key: str) -> list[Section]:
    """Return the mappings in a list that may be missing or malformed."""
    return [as_section(item) for item in _items(section, key)]


def as_section(value: object) -> Section:
    """Return ``value`` if it is a mapping, and otherwise an empty mapping."""
    return value if isinstance(value, dict) else {}


def _items(section: Section, key: str) -> list[object]:
    value = section.get(key)
    return value if isinstance(value, list) else []
