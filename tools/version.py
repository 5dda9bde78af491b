"""Write the exporter's version into the Helm chart. Run by `make version`.

The version is set in ``nomad_exporter/__init__.py``. Helm accepts only literal versions, so the chart must repeat it.
"""

from __future__ import annotations

import re
from pathlib import Path

from nomad_exporter import __version__

CHART_FILE = Path(__file__).parents[1] / "helm/nomad-exporter/Chart.yaml"


def set_versions(chart: str, version: str) -> str:
    """Return the text of a ``Chart.yaml`` with ``version`` as the version of both the chart and the application."""
    return re.sub(r"^(version|appVersion): .*$", rf'\1: "{version}"', chart, flags=re.MULTILINE)


if __name__ == "__main__":
    CHART_FILE.write_text(set_versions(CHART_FILE.read_text(), __version__))
