"""The constraint ``distinct_property`` of a task group, which depends on where its other allocations are."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from nomad_exporter.drain.judge.claims import find_replaced
from nomad_exporter.drain.judge.groups import GroupState
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.jobs.read.constraints import resolve
from nomad_exporter.jobs.read.endpoints.node import Client
from nomad_exporter.jobs.read.endpoints.task_groups import Constraint


def has_free_value(state: GroupState, layout: Layout, constraint: Constraint) -> Callable[[Client], bool | None]:
    """Return a test of whether a client's value of the property allows another allocation of the task group."""
    text = constraint.right or "1"
    if not (text.isascii() and text.isdigit() and len(text) < 10):
        return lambda _client: None
    limit = int(text)
    values = {client.id: resolve(constraint.left, client) for client in layout.others}
    replaced = {each.id for each in find_replaced(state, layout)}
    settled = Counter(
        values[each.node_id] for each in state.elsewhere if each.node_id in values and each.id not in replaced
    )
    # Any other allocation may have, or may get, any value. Nomad also counts those that are disconnected.
    existing = sum(
        each.is_wanted and each.task_group == state.name and each.job == state.job for each in layout.allocations
    )
    unsettled = existing + state.missing - settled.total()

    def is_met(client: Client) -> bool | None:
        value = values[client.id]
        if value is None or settled[value] >= limit:
            return False
        if state.has_one_try and unsettled > 1:
            return None  # If one plan moves several allocations, Nomad can miscount them at the first attempt.
        return True if settled[value] + unsettled <= limit else None

    return is_met
