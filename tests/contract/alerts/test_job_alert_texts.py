"""The texts and labels of the alerts about jobs: the exporter's series, as a real promtool expands them."""

import re
import shlex

import pytest
from msgspec.structs import replace

from nomad_exporter.jobs.judge.region import GapReason
from tests.simulation.scrapes import FORMING_MINUTES
from tests.support.pages import NOW
from tests.support.region_jobs import gap, given_up, read
from tests.support.replayed_exporter import ReplayedExporter

ODD_IDS = ("-rf", "it's", "'';id;'", "$(id)`id`$1", 'a/b?c%s"<d>\\', "{{.}}", "задача.*")


@pytest.fixture(scope="module")
def scrapes():
    jobs = [given_up(f"shop/{name}") for name in ODD_IDS]
    jobs.append(replace(given_up("shop/owned"), meta=(("team", "shop"), ("tier", "1"))))
    exporter = ReplayedExporter(NOW)
    exporter.see(3, jobs=[read(*jobs, critical=("shop/owned",))])
    return exporter.scrapes.shifted(FORMING_MINUTES * 60 - NOW.wall)


def alerts_by_job(scrapes):
    found = scrapes.texts(["NomadJobDown"], scrapes[-1].minute)
    alerts = {labels["nomad_job"]: (labels, texts) for labels, texts in found}
    assert len(alerts) == len(found)
    return alerts


@pytest.fixture(scope="module")
def alerts(scrapes):
    return alerts_by_job(scrapes.labelled(pod="p1") + scrapes.labelled(instance="e2:9441"))


@pytest.fixture(scope="module")
def remembered_alerts(scrapes):
    """Return the alerts after the exporter has restarted, and cannot read the jobs."""
    restarted = ReplayedExporter(NOW, minute=3)
    restarted.see(4, jobs=[gap(GapReason.UNREAD)])
    return alerts_by_job(scrapes + restarted.scrapes.shifted(FORMING_MINUTES * 60 - NOW.wall))


@pytest.mark.ci
@pytest.mark.parametrize("name", ODD_IDS)
def test_alert_has_the_texts_of_the_exporter_whatever_the_id(alerts, name):
    _, texts = alerts[name]
    _, _, command = texts["description"].partition("First look: ")

    assert texts["summary"] == f"Job shop/{name} is down in default/global: Nomad has given up. 0 of 2 running."
    assert shlex.split(command)[-1] == name


@pytest.mark.ci
@pytest.mark.parametrize("name", ODD_IDS)
def test_held_alert_keeps_its_texts_and_says_how_old_they_are(alerts, remembered_alerts, name):
    _, texts = alerts[name]
    _, held = remembered_alerts[name]

    assert re.fullmatch(rf"{re.escape(texts['summary'])} An exporter last saw this [\w ]+ ago\.", held["summary"])
    assert held["description"] == texts["description"]


def test_alert_has_the_meta_and_the_severity_of_its_job_and_nothing_of_an_exporter(alerts):
    labels, _ = alerts["owned"]

    assert labels == {
        "alertname": "NomadJobDown",
        "alert_source": "nomad-exporter",
        "severity": "critical",
        "job": "nomad",
        "nomad_cluster": "default",
        "nomad_region": "global",
        "nomad_namespace": "shop",
        "nomad_job": "owned",
        "nomad_fault": "job",
        "meta_team": "shop",
        "meta_tier": "1",
    }
