"""``/health/problems``: its status, its filters and its JSON."""

import json
from dataclasses import replace

import pytest

from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.record.record import Record, next_step
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.report import MAX_EFFECTS, MAX_LISTED
from nomad_exporter.problems.situation.situation import whole_situation
from tests.support.answers import agent
from tests.support.broken_regions import lasting, lost, stranded
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle
from tests.support.region_jobs import app_state_with, deploying, gap, given_up, read, service
from tests.support.situations import problems_of

FINE = service("shop/fine")
BROKEN = lasting(FINE, given_up("shop/pay"), given_up("lab/test"), muted=("lab/*",))


def after_first_look(app_state, found=None):
    """Return the app state of an exporter that has been running for long. By default, it finds the problems."""
    found = find_problems(whole_situation(app_state, NOW)) if found is None else found
    record = next_step(Record(at=NOW), found, NOW).record
    return replace(app_state, record_of=lambda *_: RecordWithAlerts(record))


def ask(app_state, query=""):
    response = handle(app_state, get(f"/health/problems?{query}"), NOW)
    is_json = response.body.startswith(b"{")
    return response.status_code, json.loads(response.body) if is_json else response.body.decode().strip()


def outcome(app_state, query=""):
    status, report = ask(app_state, query)
    return status, report["reason"]


def test_yes_says_what_it_does_not_cover():
    jobs = lasting(service("shop/new", running=0, starting=2), deploying(), given_up("lab/test"), muted=("lab/*",))

    status, report = ask(after_first_look(app_state_with(jobs)))

    assert (status, report["ok"], report["verdict"]) == (200, True, "problems")
    assert report["message"] == (
        "No problem is confirmed. Normal work can still explain 1 problem. Muted jobs have 1 problem."
    )
    assert (
        "Jobs in default/global are not monitored." in ask(app_state_with(gap(GapReason.NOT_MONITORED)))[1]["message"]
    )


def test_effects_stand_under_their_cause():
    found = problems_of(nodes=lost("c1", seconds=40), jobs=[lasting(stranded("shop/db"))])

    status, report = ask(after_first_look(app_state_with(), found))

    assert (status, report["reason"]) == (503, "confirmed")
    assert report["message"].startswith("Job shop/db is down in default/global. 0 of 2 running;")
    assert report["message"].endswith("The cause: client c1 is lost.")
    [cause] = report["problems"]
    [effect] = cause["effects"]
    assert (cause["kind"], cause["agent"], cause["since"], cause["confirmed"]) == (
        "node_lost",
        "c1",
        NOW.wall - 40,
        True,
    )
    assert {key: effect[key] for key in ("kind", "severity", "cause", "nomad_fault", "agent", "nomad_job")} == {
        "kind": "job_down",
        "severity": "warning",
        "cause": "node_lost",
        "nomad_fault": "clients",
        "agent": None,
        "nomad_job": "db",
    }


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("", (503, "confirmed")),
        ("cluster=default&region=global", (503, "confirmed")),
        ("namespace=shop", (503, "confirmed")),
        ("namespace=lab", (200, "ok")),
        ("job=pay", (503, "confirmed")),
        ("job=fine", (200, "ok")),
        ("agent=a1", (200, "ok")),
        ("severity=warning", (503, "confirmed")),
        ("severity=critical", (200, "ok")),
        ("job=typo", (404, "unknown_job")),
        ("namespace=typo", (404, "unknown_namespace")),
        ("region=typo", (404, "unknown_region")),
    ],
)
def test_filters(query, expected):
    assert outcome(after_first_look(app_state_with(BROKEN)), query) == expected


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("severity=high", (400, "severity must be critical or warning or notice (got 'high')")),
        ("agent=a1&job=pay", (400, "agent must not be combined with job or namespace")),
        ("ns=shop", (400, "unknown parameter 'ns'; select with ?namespace=NAME")),
        ("agent=typo", (404, "unknown agent 'typo' (known: a1)")),
        ("cluster=typo", (404, "unknown cluster 'typo' (known: default)")),
    ],
)
def test_wrong_query_is_refused(query, expected):
    assert ask(after_first_look(app_state_with(BROKEN)), query) == expected


def test_critical_effect_is_listed_with_its_milder_cause():
    jobs = lasting(stranded("shop/db"), given_up(), critical=("shop/db",))
    app_state = after_first_look(app_state_with(), problems_of(nodes=lost("c1", seconds=40), jobs=[jobs]))

    status, report = ask(app_state, "severity=critical")

    assert (status, [problem["kind"] for problem in report["problems"]]) == (503, ["node_lost"])


@pytest.mark.parametrize("query", ["", "severity=critical", "job=web"])
def test_blind_exporter_gives_no_yes(query):
    assert outcome(after_first_look(app_state_with(gap(GapReason.OUTDATED))), query) == (503, "unknown")


def test_job_that_is_not_monitored_and_an_empty_fleet_get_no_yes():
    assert outcome(app_state_with(gap(GapReason.NOT_MONITORED)), "job=web") == (503, "unknown")
    assert outcome(app_state_of(fleet())) == (503, "unknown")


@pytest.mark.parametrize("query", ["", "agent=a1"])
def test_restarted_exporter_gives_no_yes_about_a_fault_that_a_running_one_takes_for_a_reboot(query):
    app_state = app_state_with(read(FINE))
    app_state.store.record(agent("a1"), failed(HEALTH))

    assert outcome(app_state, query) == (503, "unknown")
    assert outcome(after_first_look(app_state), query) == (200, "ok")


def test_own_agent_does_not_narrow_the_question():
    assert outcome(after_first_look(app_state_with(BROKEN, own_agent="a1"))) == (503, "confirmed")


def test_long_lists_are_cut_and_counted():
    jobs = lasting(
        *(stranded(f"a/{number}") for number in range(30)), *(given_up(f"b/{number}") for number in range(120))
    )
    app_state = after_first_look(app_state_with(), problems_of(nodes=lost("c1", seconds=40), jobs=[jobs]))

    _, report = ask(app_state)
    _, of_one_namespace = ask(app_state, "namespace=a")

    assert (len(report["problems"]), report["details"]["omitted"]) == (MAX_LISTED, 121 - MAX_LISTED)
    [cause] = of_one_namespace["problems"]
    assert (len(cause["effects"]), cause["omitted_effects"]) == (MAX_EFFECTS, 30 - MAX_EFFECTS)


def test_yes_about_critical_problems_counts_the_warnings_that_it_leaves_out():
    _, report = ask(after_first_look(app_state_with(BROKEN)), "severity=critical")

    assert "The filter by severity leaves out 1 confirmed warning." in report["message"]
