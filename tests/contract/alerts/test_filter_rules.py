"""NomadClientsNotPolled on a real promtool: which changes of exporters and filters are a loss, and which are none."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import pytest

from tests.support.rule_tests import (
    KEPT_LABELS,
    Firing,
    RuleTest,
    Segment,
    Series,
    alert_texts,
    begun,
    changed,
    ended,
    untargeted,
)
from tests.support.staleness import Markers

pytestmark = [pytest.mark.ci, pytest.mark.slow]

STEP = 0.25
"""The minutes between scrapes."""

CHANGE = 6.0
"""The minute in which an exporter is lost or replaced."""

END = 20
CLIENTS = 100

MISSED: Firing = {("NomadClientsNotPolled", "warning"): 1}
NEVER: Mapping[float, Firing] = {minute: {} for minute in range(1, END)}
KEPT = ",".join(f'{name}="{value}"' for name, value in KEPT_LABELS.items())


def exporter(instance: str, expression: str, selected: int) -> Series:
    """Return the series of an exporter whose filter selects some of the ``CLIENTS``."""
    target = f'job="nomad",instance="{instance}"'
    labels = f'{target},nomad_cluster="prod",nomad_region="global",filter="{expression}"'
    return {
        f"up{{{target}}}": [(1, END)],
        f"nomad_exporter_build_info{{{target}}}": [(1, END)],
        f'nomad_alert_watch_seconds{{{target},nomad_cluster="prod",{KEPT}}}': [(3600, END)],
        f'nomad_exporter_discovery_agents{{{target},nomad_cluster="prod"}}': [(selected, END)],
        f'nomad_exporter_discovery_clients{{{labels},selected="true"}}': [(selected, END)],
        f'nomad_exporter_discovery_clients{{{labels},selected="false"}}': [(CLIENTS - selected, END)],
    }


def always_up(instance: str) -> Series:
    """Return the series of an exporter that do not depend on its filter."""
    return {key: values for key, values in exporter(instance, "", 0).items() if "filter=" not in key}


def removed(series: Series, markers: Markers = Markers.LATE) -> Series:
    return untargeted(series, CHANGE, markers, STEP)


def added(series: Series) -> Series:
    """Return the series of an exporter that starts a minute before its predecessor ends, as in a rollout."""
    return begun(series, CHANGE - 1)


def down(series: Series) -> Series:
    return changed(ended(series, CHANGE, "^nomad"), ("^up", [(0, END)]), start=CHANGE)


def away(series: Series, minutes: float, *, has_marker: bool = True) -> Series:
    """Return series that have no samples for some minutes."""
    gap: list[Segment] = [("stale", 0), (None, minutes - STEP)] if has_marker else [(None, minutes)]
    return {key: [(value, CHANGE), *gap, (value, END)] for key, [(value, _)] in series.items()}


A, B = exporter("a", "A", 50), exporter("b", "B", 50)
TWIN_OF_A, TWIN_OF_B = exporter("a2", "A", 50), exporter("b2", "B", 50)

ON_TIME = {CHANGE + 1.75: {}, CHANGE + 2.25: MISSED, END - 1: MISSED}
AS_FOR_ANY_PAIR = {CHANGE + 9: {}, CHANGE + 11: {("NomadExporterDown", "warning"): 1}}

CASES: Mapping[str, tuple[Series, Mapping[float, Firing]]] = {
    "target is down": (A | down(B), {**ON_TIME, END - 1: MISSED | {("NomadExporterDown", "warning"): 1}}),
    "target disappears": (A | removed(B), ON_TIME),
    "target disappears while Prometheus restarts": (A | removed(B, Markers.NEVER), ON_TIME),
    "exporter is lost while most clients are left out on purpose": (
        exporter("a", "A", 10) | removed(exporter("b", "B", 10)),
        ON_TIME,
    ),
    "other exporter has no clients": (exporter("a", "A", 0) | removed(exporter("b", "B", CLIENTS)), ON_TIME),
    "both exporters of one filter are lost": (A | TWIN_OF_A | removed(B | TWIN_OF_B), ON_TIME),
    "one of two lost exporters returns": (
        exporter("a", "A", 40) | away(exporter("b", "B", 40), 4) | ended(exporter("c", "C", 20), CHANGE + 1),
        ON_TIME,
    ),
    "alert ends with a new exporter": (
        A | removed(B) | begun(TWIN_OF_B, CHANGE + 4),
        {CHANGE + 3: MISSED, CHANGE + 4: {}},
    ),
    "loss of all exporters is left to the critical alert": (
        removed(A | B),
        {CHANGE + 3: {}, CHANGE + 6: {("NomadExporterDown", "critical"): 1}},
    ),
    "exporter has a twin": (A | down(B) | TWIN_OF_B, AS_FOR_ANY_PAIR),
    "one of a pair that leaves out most clients is lost": (
        exporter("a", "A", 30) | down(exporter("a2", "A", 30)),
        AS_FOR_ANY_PAIR,
    ),
    "restart takes almost two minutes": (A | away(B, 1.75), NEVER),
    "restarted Prometheus scrapes one exporter first": (
        away(A, 4, has_marker=False) | away(B, 4.75, has_marker=False),
        NEVER,
    ),
    "exporter gets a filter that leaves out more clients": (
        ended(exporter("a", "A", 40), CHANGE, "filter=") | begun(exporter("a", "C", 10), CHANGE) | always_up("a"),
        NEVER,
    ),
    "filter is edited, and its exporter moves": (
        exporter("a", "A", 50) | removed(B) | added(exporter("b2", "C", 45)),
        NEVER,
    ),
    "one exporter takes over all clients": (removed(A | B) | added(exporter("c", "", CLIENTS)), NEVER),
    "exporter is removed together with its clients": (
        changed(A, ("false", [(0, END)]), start=CHANGE + 1) | removed(B),
        NEVER,
    ),
}

TESTS = {name: RuleTest(name, series, firing, step=STEP) for name, (series, firing) in CASES.items()}


@pytest.mark.parametrize("name", TESTS)
def test_alert(complaints: Mapping[str, Sequence[str]], name: str) -> None:
    assert complaints[name] == []


def test_summary_names_what_is_no_longer_polled(tmp_path):
    texts = alert_texts(A | removed(B), "NomadClientsNotPolled", CHANGE + 3, tmp_path)

    assert texts["summary"] == (
        "The exporter that polled 50 clients in the region global of prod is missing. Its filter was B."
    )
