"""What a test passes to a run of ``init``, and the files that the run writes."""

import json
from pathlib import Path

from nomad_exporter.nomad.failures import Failure, FailureReason

TOKEN = "5ec2e700-0000-4000-8000-000000000000"
TLS_SEED = ("--nomad.discover", "--nomad.address=https://10.0.0.1:4646")
PLAIN_SEED = ("--nomad.discover", "--nomad.address=http://10.0.0.1:4646")
REFUSED = Failure(FailureReason.REFUSED, "connection refused")
ALERTMANAGER = Path("setup/alertmanager/alertmanager.yml")
JOB = Path("setup/nomad/exporter.nomad.hcl")


def config_file(**document):
    Path("exporter.yml").write_text(json.dumps(document))
    return "--config.file=exporter.yml"


def alerts_file(**document):
    Path("alerts.yml").write_text(json.dumps(document))
    return "--alerts-file=alerts.yml"


def written():
    return {path: path.read_text() for path in Path("setup").rglob("*") if path.is_file()}
