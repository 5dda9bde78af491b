"""Links from a tile or a cell to another dashboard. They keep the time, the data source and the selected exporters."""

from __future__ import annotations

from typing import NamedTuple

RUNBOOKS = "runbooks"
"""The variable with the address of the runbooks, by default that of an exporter, which serves them."""

_KEPT = "${__url_time_range}&${datasource:queryparam}&${job:queryparam}&${instance:queryparam}"


class Link(NamedTuple):
    """A link as Grafana stores it. A cell has at most one, because Grafana would open a menu for several."""

    title: str
    url: str


def uid(name: str) -> str:
    """Return the identifier of the dashboard of this name, which is also in its address."""
    return f"nomad-{name}"


def cell(title: str) -> str:
    """Return the placeholder for the text that the clicked row has in the column with this title."""
    return f"${{__data.fields.{title}:percentencode}}"


def row_link(title: str, dashboard: str, **columns: str) -> Link:
    """Return a link for a table. ``client="Node"`` sets the variable ``client`` from the column "Node"."""
    variables = "".join(f"&var-{variable}={cell(column)}" for variable, column in columns.items())
    return Link(title, f"/d/{uid(dashboard)}?{_KEPT}{variables}")


def runbook_link(column: str) -> Link:
    """Return a link to the runbook whose name is in a column."""
    return Link("Open the runbook", f"${{{RUNBOOKS}:raw}}#{cell(column)}")


def keeping_runbooks(dashboard: str) -> str:
    """Return the JSON of a dashboard that has the variable ``RUNBOOKS``, with links that keep its value."""
    return dashboard.replace(_KEPT, f"{_KEPT}&${{{RUNBOOKS}:queryparam}}")


def tile_link(title: str, dashboard: str) -> Link:
    """Return a link for a tile, which keeps the selected clusters."""
    return Link(title, f"/d/{uid(dashboard)}?{_KEPT}&${{nomad_cluster:queryparam}}&${{nomad_region:queryparam}}")
