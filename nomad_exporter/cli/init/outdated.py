"""Warnings about the ``alertmanager.yml`` that ``--update`` keeps, if it lacks what this release needs.

The file holds the secrets of the receivers, so a warning quotes only routes and the names of receivers.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from nomad_exporter.cli.init.routes import (
    Section,
    as_section,
    checksum_routes,
    differs_only_in_times,
    find_route,
    has_inhibit_rule,
    is_needless,
    list_edits,
    sections,
    subroutes,
    words,
)
from nomad_exporter.cli.init.saved_file import SAVED_FILE
from nomad_exporter.cli.init.yaml_text import parse_edited_yaml, parse_yaml

_NOT_OUR_ALERTS = "alert_source!=nomad-exporter"

_NOTIFYING_RECEIVERS = ("pager", "tickets")
"""Our receivers that must be filled in. A user who already has these names gives ours a prefix, such as ``nomad-``."""

_WITHOUT_TEXT = ("webhook_configs", "incidentio_configs")
"""The integrations that send the alerts as JSON, and have no use for the template."""

_WITHOUT_ALL_CLEAR = ("email_configs", "slack_configs", "wechat_configs", "rocketchat_configs")
"""The integrations whose ``send_resolved`` is false by default."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Review:
    """What ``init`` knows about a user's ``alertmanager.yml``."""

    routes: str
    """The checksum of the newest of our routes that the user has merged, or an empty text if that is not known."""
    warnings: Sequence[str] = ()


def review_alertmanager(file: Path, shipped_text: str, merged_routes: str, *, is_running: bool) -> Review:
    """Compare ``file`` with this release. Ask for a merge only if our routes are no longer the ``merged_routes``.

    ``is_running`` says that Alertmanager reads this very file, so that its receivers must be filled in.
    """
    shipped = parse_yaml(shipped_text)
    try:
        kept = as_section(parse_edited_yaml(file.read_bytes()))
        edits = list(list_edits(kept, shipped))
        # The routes of our releases differ in more than their times, so such a difference is the user's own.
        is_only_tuned = not merged_routes and differs_only_in_times(kept, shipped)
        risks = list(_check_inhibit_rules(kept, shipped))
        risks += _check_templates(kept, shipped, file, is_running=is_running)
        risks += _check_receivers(kept, shipped, is_running=is_running)
    except OSError as error:
        warning = f"{file} could not be compared with this release ({error.strerror})."
        return Review(routes=merged_routes, warnings=[warning])
    except (ValueError, RecursionError):
        warning = f"{file} could not be compared with this release. Check the file with amtool check-config."
        return Review(routes=merged_routes, warnings=[warning])
    routes = checksum_routes(shipped_text)
    warnings = [f"{file}: {risk}" for risk in risks]
    if not edits:
        return Review(routes=routes, warnings=warnings)
    if merged_routes == routes or is_only_tuned:
        note = (
            f"Our routes and inhibit rules have not changed, but {file} differs from them. "
            f"If you do not know why, set 'routes: none' in {SAVED_FILE}, and run this again to see the lines."
        )
        if not _find_our_route(kept, shipped):
            note += " The file has no route for our alerts, so notifications can repeat or be missing."
        return Review(routes=routes, warnings=[note, *warnings])
    introduction = (
        f"{file} lacks routes or inhibit rules of this release, so notifications can repeat or be missing. "
        "Make the following changes in the file that Alertmanager reads. "
        f"If that is another file, or if you skip a change, then set 'routes: {routes}' in {SAVED_FILE}."
    )
    return Review(routes=merged_routes, warnings=[introduction, *edits, *warnings])


def _find_our_route(kept: Section, shipped: Section) -> Section:
    [ours] = shipped["route"]["routes"]
    return find_route(subroutes(as_section(kept.get("route"))), ours)


def _check_inhibit_rules(kept: Section, shipped: Section) -> Iterator[str]:
    for number, rule in enumerate(sections(kept, "inhibit_rules"), start=1):
        is_ours = has_inhibit_rule(shipped, rule) or is_needless(rule)
        if not is_ours and _NOT_OUR_ALERTS not in words(rule, "target_matchers"):
            yield (
                f"Entry {number} of inhibit_rules may hide our alerts. If it is from an earlier release, delete it. "
                'If it is your own, add alert_source!="nomad-exporter" to its source_matchers and target_matchers.'
            )


def _check_templates(kept: Section, shipped: Section, file: Path, *, is_running: bool) -> Iterator[str]:
    patterns = [file.parent / pattern for pattern in words(kept, "templates")]
    for name in shipped["templates"]:
        paths = [pattern.with_name(name) for pattern in patterns if fnmatchcase(name, pattern.name)]
        # Alertmanager accepts a pattern that matches nothing, such as the one in Debian's configuration.
        if is_running:
            paths = [path for path in paths if os.path.isfile(path)]
        if not paths:
            yield f"Add {name} to the list templates, with its whole path."


def _check_receivers(kept: Section, shipped: Section, *, is_running: bool) -> Iterator[str]:
    # Without a route for our alerts, any receiver can get them.
    route = _find_our_route(kept, shipped) or as_section(kept.get("route"))
    used_names = list(_receiver_names(route))
    defined_names = [receiver.get("name") for receiver in sections(kept, "receivers")]
    for needed in shipped["receivers"]:
        if is_running and needed["name"] in used_names and needed["name"] not in defined_names:
            yield f"Add the receiver {needed['name']}, or Alertmanager refuses the file."
    for receiver in sections(kept, "receivers"):
        name = receiver.get("name")
        if name not in used_names:
            continue
        yield from _check_receiver(receiver)
        is_empty = not any(sections(receiver, kind) for kind in receiver)
        if is_running and is_empty and str(name).endswith(_NOTIFYING_RECEIVERS):
            yield f"The receiver {name} is empty, so nobody is notified of its alerts."


def _check_receiver(receiver: Section) -> Iterator[str]:
    for kind in receiver:
        place = f"In {kind} of the receiver {receiver.get('name')}"
        entries = sections(receiver, kind)
        if kind not in _WITHOUT_TEXT and any("nomad_exporter." not in str(entry) for entry in entries):
            yield (
                f"{place}, use the templates nomad_exporter.title and nomad_exporter.text, as our file shows. "
                "If your own alerts use this receiver too, route our alerts to a new receiver instead, "
                "because our templates leave out details of your alerts."
            )
        if kind in _WITHOUT_ALL_CLEAR and any("send_resolved" not in entry for entry in entries):
            yield f"{place}, add send_resolved: true, or you are not told when a fault has ended."


def _receiver_names(route: Section) -> Iterator[object]:
    yield route.get("receiver")
    for subroute in subroutes(route):
        yield from _receiver_names(subroute)
