"""``init --update`` loses nothing of a directory that the last release has written.

The ``init`` of 2.0.0 wrote ``setup-2.0.0`` for a cluster with ACLs and mutual TLS, with the flags in its ``init.yml``.
The dashboards and two of the three rule files are left out. They have 29,000 lines, and an update replaces them whole.
Do not edit the other files.
"""

import re
import shutil
from pathlib import Path

import pytest
import yaml

from tests.unit.cli.init.runs import written
from tools.rules import load_alerts

RELEASED = Path(__file__).with_name("setup-2.0.0")
PROMETHEUS = Path("setup/prometheus")
RENEWED = (".rules.yml", ".tmpl")


@pytest.fixture
def before():
    """Copy the directory, and return the text of each file."""
    shutil.copytree(RELEASED, "setup")
    return written()


def labels_and_links(alerts):
    return {
        (alert["alert"], alert["labels"]["severity"]): (
            alert["labels"]["team"],
            alert["annotations"]["runbook_url"],
            alert["annotations"]["exporter_url"],
        )
        for alert in alerts
    }


def test_update_keeps_the_files_of_the_user_without_asking_nomad(init, nomad, before):
    init("--update")

    kept = {path: text for path, text in before.items() if not path.name.endswith(RENEWED)}
    assert kept.items() <= written().items()
    assert nomad.asked == []


@pytest.mark.usefixtures("before")
def test_renewed_files_have_every_saved_setting(init):
    init("--update")

    names = yaml.safe_load((PROMETHEUS / "prometheus.yml").read_text())["rule_files"]
    rule_files = [PROMETHEUS / name for name in names]
    alerts = load_alerts(rule_files)
    released_alerts = load_alerts([RELEASED / "prometheus/nomad-jobs.rules.yml"])
    assert labels_and_links(released_alerts).items() <= labels_and_links(alerts).items()
    waits = {(alert["alert"], alert["labels"]["severity"]): alert.get("for") for alert in alerts}
    assert waits["NomadDeploymentFailed", "critical"] == "10m"
    assert "NomadAclOff" not in {alert["alert"] for alert in alerts}
    assert "https://wiki.example.org/nomad-runbooks" in Path("setup/grafana/dashboards/nomad-fleet.json").read_text()


@pytest.mark.usefixtures("before")
def test_update_has_no_warning_even_with_routes_of_teams_and_renamed_receivers(init):
    file = Path("setup/alertmanager/alertmanager.yml")
    with_team = re.sub(r"# (- matchers: \[meta_team|  receiver: shop)", r"\1", file.read_text())
    file.write_text(with_team.replace("pager", "on-call"))

    assert init("--update").err == ""
