"""The rule and the queries of availability in docs/reference/metrics.md, through an outage of the servers."""

import json

import pytest
import yaml

from tests.simulation.faults import hanging_leader
from tests.simulation.jobs import DB
from tests.simulation.stories import SERVER, Story, pair
from tests.simulation.watched import discovering, machines
from tests.support.queries import CLUSTER_AVAILABILITY, JOB_AVAILABILITY, OWN_RULE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.ci,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

HOUR = 60
OUTAGE = 3
RETURN = 8
END = 17


@pytest.fixture(scope="module")
def scrapes():
    """Return the scrapes of an outage of the only server, during which the only client dies for good."""
    with Story(machines(servers=1, clients=1), discovering()) as story:
        story.cluster.jobs_of(SERVER).run(DB)
        story.start("steady")
        story.start("blinded")
        story.watch_until(1)
        story.blind("blinded")
        story.watch_until(OUTAGE)
        story.cluster.kill(SERVER)
        story.cluster.kill("c1")
        story.watch_until(RETURN)
        story.cluster.start(SERVER)
        story.watch_until(END)
    return story.scrapes()


def summaries(scrapes, minute, rules):
    file = json.dumps({"groups": [{"name": "own", "rules": rules}]})
    return {texts["summary"] for _, texts in scrapes.texts([rules[0]["alert"]], minute, [file])}


def test_one_rule_alerts_on_the_quorum_and_on_jobs(scrapes):
    rules = yaml.safe_load(OWN_RULE)

    assert "quorum_lost  in default" in summaries(scrapes.steady, RETURN, rules)
    assert "job_down db in default" in summaries(scrapes.steady, END, rules)


def minutes_by_share(scrapes, queries):
    [query] = queries.values()
    # promtool loads at most 10,000 samples, so the minutes are counted over an hour.
    counts = query.strip().replace("[30d:1m]) / (30 * 24 * 60)", "[1h:1m])")
    annotations = {"summary": "{{ $labels.share }} {{ $value }}"}
    rule = {"alert": "Share", "expr": counts, "annotations": annotations}
    return {share: int(minutes) for share, minutes in map(str.split, summaries(scrapes, END, [rule]))}


@pytest.mark.parametrize("has_blind_partner", [False, True])
def test_availability_of_a_cluster(scrapes, has_blind_partner):
    watcher = pair(scrapes.steady, scrapes.blinded) if has_blind_partner else scrapes.steady
    minutes = minutes_by_share(watcher, CLUSTER_AVAILABILITY)

    assert (minutes["available"], minutes["unavailable"]) == (END - (RETURN - OUTAGE), RETURN - OUTAGE)
    assert minutes["unknown"] == pytest.approx(HOUR - END, abs=1)  # Prometheus 2 includes both ends of a range.


def test_time_without_an_exporter_is_unknown(scrapes):
    minutes = minutes_by_share(scrapes.steady.failing(range(OUTAGE, RETURN + 1)), CLUSTER_AVAILABILITY)

    assert minutes.keys() == {"available", "unknown"}
    assert minutes["available"] == END - (RETURN + 1 - OUTAGE)


def test_hanging_leader_is_unavailable():
    with Story(machines(clients=0), discovering()) as story:
        story.start("steady")
        story.watch_until(END - 5)
        with hanging_leader()(story):
            story.watch_until(END)

    assert "unavailable" in minutes_by_share(story.scrapes().steady, CLUSTER_AVAILABILITY)


def test_dead_job_is_unknown_until_nomad_has_noticed_and_then_unavailable(scrapes):
    minutes = minutes_by_share(scrapes.steady, JOB_AVAILABILITY)

    assert OUTAGE <= minutes["available"] <= OUTAGE + 1  # The last read stays valid for 90 seconds.
    assert END - RETURN - 6 <= minutes["unavailable"] <= END - RETURN - 5
    assert sum(minutes.values()) == pytest.approx(HOUR, abs=1)
