"""The package has one up-to-date copy of each file that ``init`` writes unchanged."""

from __future__ import annotations

from pathlib import Path

ROOT = Path(__file__).parents[2]
COPIES = ROOT / "nomad_exporter/setup_files"

DIRECTORY_OF_ORIGINALS = {
    "deploy/nomad/*policy.hcl": "nomad",
    "deploy/nomad/telemetry.hcl": "nomad",
    "prometheus/*.rules.yml": "prometheus",
    "prometheus/alertmanager.yml": "alertmanager",
    "grafana/*.json": "grafana/dashboards",
}


def test_copies_are_up_to_date():
    originals = {
        COPIES / directory / path.name: path
        for pattern, directory in DIRECTORY_OF_ORIGINALS.items()
        for path in ROOT.glob(pattern)
    }

    assert {path for path in COPIES.rglob("*") if path.is_file()} == set(originals), "run make setup-files"
    outdated = [copy.name for copy, original in originals.items() if copy.read_bytes() != original.read_bytes()]
    assert outdated == [], "run make setup-files"
