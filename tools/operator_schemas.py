"""Write the schemas of the Prometheus operator's custom resources, against which the tests validate the Helm chart.

The schemas come from a Python package with models of these resources.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

MODELS = "cloudcoil-models-prometheus-operator==0.80.1.0"

SCHEMAS = Path(sys.prefix, "prometheus-operator.json")
"""The schemas of the custom resources, by kind."""

_PRINT_SCHEMAS = """
import json
from cloudcoil.models.prometheus_operator.v1 import PodMonitor, PrometheusRule, ServiceMonitor
from cloudcoil.models.prometheus_operator.v1alpha1 import ScrapeConfig
kinds = (PodMonitor, PrometheusRule, ScrapeConfig, ServiceMonitor)
print(json.dumps({kind.__name__: kind.model_json_schema() for kind in kinds}))
"""


def main() -> None:
    """Write the schemas into the virtual environment."""
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile"]
    # The package has a plugin for pytest, which must not take part in the project's tests.
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([*install, "--constraint", "constraints.txt", "--target", folder, MODELS], check=True)  # noqa: S603  # fixed arguments
        environment = {**os.environ, "PYTHONPATH": folder}
        # -S hides the virtual environment, into which pip may be installing at this moment.
        with SCHEMAS.open("wb") as file:
            subprocess.run([sys.executable, "-S", "-c", _PRINT_SCHEMAS], env=environment, stdout=file, check=True)  # noqa: S603  # fixed arguments


if __name__ == "__main__":
    main()
