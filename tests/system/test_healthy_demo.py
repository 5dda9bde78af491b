"""The demo with a real Prometheus, at its usual pace and without any fault."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.demo import running_demo
from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool
from tests.support.waiting import LONG_INTERVAL, PATIENCE, eventually

pytestmark = pytest.mark.slow

WATCH_SECONDS = 60
"""If the demo's exporter judges no alert, NomadExporterStalled fires after about 40 seconds."""

SECONDS_SINCE_FIRST_SCRAPE = "time() - min_over_time(timestamp(nomad_exporter_build_info)[10m:1s])"


def test_exporter_is_never_called_stalled() -> None:
    require_tool("prometheus")
    with running_demo("--prometheus") as demo:
        query = Prometheus(demo.prometheus, Path(), 1).query
        is_over = f"{SECONDS_SINCE_FIRST_SCRAPE} > {WATCH_SECONDS}"
        eventually(lambda: query(is_over), WATCH_SECONDS + PATIENCE, LONG_INTERVAL)

        assert not query('last_over_time(ALERTS{alertname="NomadExporterStalled", alertstate="firing"}[10m])')
        # On a busy machine, a pending alert would hide that the exporter judges nothing.
        assert query("nomad_alert_judged_timestamp_seconds")
