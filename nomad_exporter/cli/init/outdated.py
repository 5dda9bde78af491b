"""Warnings about the files that ``--update`` keeps, if they lack what this release needs.

Users edit these files, so their meaning is compared, and additions are allowed. ``alertmanager.yml`` holds the secrets
of the receivers, so a warning quotes only the names of receivers.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from nomad_exporter.base.paths import is_file
from nomad_exporter.cli.init.yaml_edit import parse_yaml
from nomad_exporter.cli.init.yaml_text import parse_edited_yaml

Section = Mapping[str, Any]

_ROUTE_TIMES = ("group_wait", "group_interval", "repeat_interval")
_INHIBIT_KEYS = ("source_matchers", "target_matchers", "equal")
_NOT_OUR_ALERTS = "alert_source!=nomad-exporter"

_WITHOUT_TEXT = ("webhook_configs", "incidentio_configs")
"""The integrations that send the alerts as JSON, and have no use for the template."""

_WITHOUT_ALL_CLEAR = ("email_configs", "slack_configs", "wechat_configs", "rocketchat_configs")
"""The integrations whose ``send_resolved`` is false by default."""

_NAMESPACE_RULE = re.compile(rb"^\s*namespace\b", re.MULTILINE)


def check_policy(file: Path) -> Iterator[str]:
    """Yield a warning if the policy of the token that clients receive has a rule for a namespace."""
    try:
        is_unsafe = is_file(file) and bool(_NAMESPACE_RULE.search(file.read_bytes()))
    except OSError as error:
        yield f"{file} could not be checked ({error.strerror})."
        return
    if is_unsafe:
        yield (
            f"The policy that init has found in {file} is unsafe, because it has a rule for a namespace. "
            "Every monitored client receives the token, and list-jobs or read-job reveals the env of your jobs. "
            'If you have applied this policy, follow the steps under "Security" of 0.4.0 in the changelog. '
            "To get the safe policy, delete the file and run init again."
        )


def check_alertmanager(file: Path, shipped_text: str) -> list[str]:
    """Return a warning for each part of ``file`` that notifies differently from a new installation."""
    shipped = parse_yaml(shipped_text)
    try:
        kept = _mapping(parse_edited_yaml(file.read_bytes()))
        differences = [
            *_compare_routes(kept, shipped),
            *_compare_inhibit_rules(kept, shipped),
            *_compare_templates(kept, shipped),
            *_check_receivers(kept, shipped),
        ]
    except OSError as error:
        return [f"{file} could not be compared with this release ({error.strerror})."]
    except (ValueError, RecursionError):
        return [f"{file} could not be compared with this release. Check the file with amtool check-config."]
    if not differences:
        return []
    introduction = (
        f"{file} was kept, but is out of date or has been changed, so notifications can repeat or be missing. "
        "To get the new file, run nomad-exporter init with a new directory. Then make these changes to your file:"
    )
    return [introduction, *(f"- {difference}" for difference in differences)]


def _compare_routes(kept: Section, shipped: Section) -> Iterator[str]:
    [ours] = shipped["route"]["routes"]
    routes = _subroutes(_mapping(kept.get("route")))
    if not routes or not _has_route(routes[0], ours):
        yield (
            'Replace our old routes with the new route for alert_source="nomad-exporter", at the top of route.routes. '
            "Keep the routes that you have added."
        )


def _has_route(kept: Section, shipped: Section) -> bool:
    """Return whether ``kept`` is the route ``shipped``, apart from its receivers and from added routes."""
    if any(kept.get(key) != shipped.get(key) for key in _ROUTE_TIMES):
        return False
    if any(_words(kept, key) != _words(shipped, key) for key in ("matchers", "group_by")):
        return False
    # The order of routes matters, so each search continues where the previous search has ended.
    remaining = iter(_subroutes(kept))
    return all(any(_has_route(route, wanted) for route in remaining) for wanted in _subroutes(shipped))


def _compare_inhibit_rules(kept: Section, shipped: Section) -> Iterator[str]:
    ours = _inhibit_rules(shipped)
    theirs = _inhibit_rules(kept)
    if any(rule not in theirs for rule in ours):
        yield "Replace all our old inhibit_rules with the new ones."
        return
    for number, rule in enumerate(theirs, start=1):
        if rule not in ours and _NOT_OUR_ALERTS not in rule["target_matchers"]:
            yield (
                f"Entry {number} of inhibit_rules may hide our alerts. If it is from an earlier release, delete it. "
                'If it is your own, add alert_source!="nomad-exporter" to its source_matchers and target_matchers.'
            )


def _inhibit_rules(config: Section) -> list[Mapping[str, set[str]]]:
    return [{key: _words(rule, key) for key in _INHIBIT_KEYS} for rule in _sections(config, "inhibit_rules")]


def _compare_templates(kept: Section, shipped: Section) -> Iterator[str]:
    patterns = [Path(path).name for path in _words(kept, "templates")]
    for name in shipped["templates"]:
        if not any(fnmatchcase(name, pattern) for pattern in patterns):
            yield f"Add {name} to the list templates."


def _check_receivers(kept: Section, shipped: Section) -> Iterator[str]:
    [ours] = shipped["route"]["routes"]
    root = _mapping(kept.get("route"))
    # Without a route for our alerts, any receiver can get them.
    routes = [route for route in _subroutes(root) if _words(route, "matchers") == _words(ours, "matchers")] or [root]
    used_names = [name for route in routes for name in _receiver_names(route)]
    for receiver in _sections(kept, "receivers"):
        if receiver.get("name") in used_names:
            yield from _check_receiver(receiver)


def _check_receiver(receiver: Section) -> Iterator[str]:
    for kind in receiver:
        place = f"In {kind} of the receiver {receiver.get('name')}"
        entries = _sections(receiver, kind)
        if kind not in _WITHOUT_TEXT and any("nomad_exporter." not in str(entry) for entry in entries):
            yield f"{place}, use the templates nomad_exporter.title and nomad_exporter.text, as the new file shows."
        if kind in _WITHOUT_ALL_CLEAR and any("send_resolved" not in entry for entry in entries):
            yield f"{place}, add send_resolved: true, or you are not told when a fault has ended."


def _receiver_names(route: Section) -> Iterator[object]:
    yield route.get("receiver")
    for subroute in _subroutes(route):
        yield from _receiver_names(subroute)


def _subroutes(route: Section) -> list[Section]:
    return _sections(route, "routes")


def _words(section: Section, key: str) -> set[str]:
    """Return the items of a list without quotes and spaces, which are optional in a matcher."""
    return {re.sub(r'["\s]', "", str(item)) for item in _items(section, key)}


def _sections(section: Section, key: str) -> list[Section]:
    return [_mapping(item) for item in _items(section, key)]


def _items(section: Section, key: str) -> list[object]:
    value = section.get(key)
    return value if isinstance(value, list) else []


def _mapping(value: object) -> Section:
    return value if isinstance(value, dict) else {}
