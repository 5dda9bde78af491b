"""How long an alert waits in all, if ``--alerts-file`` gives it a ``for``."""

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.base import durations
from nomad_exporter.cli.init.rules import RuleChanges
from nomad_exporter.cli.init.side_effects import to_seconds


def describe_waits(changes: RuleChanges) -> Iterator[str]:
    """Yield a sentence for each ``for`` that adds to the wait of the exporter."""
    waits = {rule: change.wait for rule, change in changes.alerts.items() if change.is_enabled and change.wait}
    if not waits:
        return
    # The table imports all finders of problems, which init needs nowhere else.
    from nomad_exporter.problems.alerts.table import ALERTS, OTHER_PROBLEM

    for (name, severity), wait in waits.items():
        rows = [row for row in (*ALERTS, OTHER_PROBLEM) if row.name == name and severity in row.severities]
        if not rows:
            continue
        own_wait = rows[0].wait
        if own_wait:
            total = durations.text(own_wait + to_seconds(wait))
            yield f"{name} ({severity}) fires after {total}: the exporter's {durations.text(own_wait)} and your {wait}."
        else:
            yield f"{name} ({severity}) fires {wait} after the exporter has confirmed its problem."
