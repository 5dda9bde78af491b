"""``/health/jobs``: the query, the status code, the headers and the JSON."""

from __future__ import annotations

import asyncio
import json
from urllib.parse import urlencode

import pytest

from nomad_exporter.web.middleware import without_details
from nomad_exporter.web.responder import responder
from nomad_exporter.web.routes import PROBE_ROUTES
from tests.support.job_reports import PAYMENTS, app_state_with_jobs, ask_jobs, region_of, service
from tests.support.pages import NOW, app_state_of, ask, fleet, get, handle
from tests.support.sentences import GIVEN_UP

REGIONS = (region_of(service("web"), PAYMENTS), region_of(service("web"), name="lab/west", age=9.5))


def test_broken_job_is_503_with_its_facts_and_the_age() -> None:
    response = ask_jobs(REGIONS, "job=payments&namespace=shop&cluster=default")

    document = json.loads(response.body)
    (failing,) = document.pop("failing")

    assert (response.status_code, response.media_type, response.headers) == (503, "application/json", {"Age": "2"})
    assert failing["remedy"].endswith("nomad job status -region=global -namespace=shop payments")
    assert document == {
        "verdict": "jobs",
        "ok": False,
        "nomad_cluster": "default",
        "nomad_region": "global",
        "nomad_namespace": "shop",
        "nomad_job": "payments",
        "reason": "given_up",
        "message": f"shop/payments: 0 of 2 running; {GIVEN_UP}.",
        "remedy": failing["remedy"],
        "details": {
            "kind": "service",
            "state": "given_up",
            "condition": "down",
            "cause": "unknown",
            "groups": [{"task_group": "app", "wanted": 2, "running": 0, "starting": 0, "queued": 0}],
            "jobs": 1,
            "conditions": {"down": 1, "starting": 0, "degraded": 0, "faulty": 0, "unknown": 0, "ok": 0},
            "namespaces": ["default", "shop"],
            "not_checked": [],
        },
        "ages": {"jobs": 2.5},
    }


@pytest.mark.parametrize(
    ("query", "status", "reason"),
    [
        ("", 503, "given_up"),
        ("namespace=default", 200, "ok"),
        ("cluster=lab", 200, "ok"),
        ("cluster=lab&cluster=default", 503, "given_up"),
        ("region=west&_=1798308000", 200, "ok"),
        ("job=web&cluster=lab", 200, "ok"),
        ("job=web", 400, "ambiguous_job"),
        ("job=payments&cluster=lab", 404, "unknown_job"),
        ("namespace=shops", 404, "unknown_namespace"),
        ("region=east", 404, "unknown_region"),
    ],
)
def test_status_follows_the_reason(query: str, status: int, reason: str) -> None:
    response = ask_jobs(REGIONS, query)

    assert (response.status_code, json.loads(response.body)["reason"]) == (status, reason)


@pytest.mark.parametrize(
    ("query", "status", "line"),
    [
        ("job=", 400, "job must not be empty"),
        ("job=web&job=payments", 400, "job must be given once (got 2 values)"),
        ("Job=web", 400, "unknown parameter 'Job'; select with ?job=NAME"),
        ("ns=shop", 400, "unknown parameter 'ns'; select with ?namespace=NAME"),
        ("cluster=test", 404, "unknown cluster 'test' (known: default, lab)"),
    ],
)
def test_query_that_may_not_mean_what_it_selects_is_refused(query: str, status: int, line: str) -> None:
    response = ask_jobs(REGIONS, query)

    assert (response.status_code, response.body.decode()) == (status, f"{line}\n")


@pytest.mark.parametrize("job_id", ["a/b?c%41&d=+#", "-<\"'$>", "задача"])
def test_any_id_can_be_selected(job_id: str) -> None:
    response = ask_jobs([region_of(service(f"shop/{job_id}"))], urlencode({"job": job_id}))

    assert (response.status_code, json.loads(response.body)["nomad_job"]) == (200, job_id)


def test_exporter_that_reads_no_jobs_says_so() -> None:
    response = handle(app_state_of(fleet("s1")), get("/health/jobs"), NOW)

    assert (response.status_code, json.loads(response.body)["reason"], response.headers) == (503, "not_monitored", {})


def test_own_agent_does_not_narrow_the_question() -> None:
    assert ask_jobs(REGIONS, own_agent="s1") == ask_jobs(REGIONS)


def test_address_for_probes_names_no_job() -> None:
    respond = without_details(responder(lambda: app_state_with_jobs(REGIONS), lambda: NOW, PROBE_ROUTES))

    response = asyncio.run(ask(respond, get("/health/jobs")))

    assert response.status_code == 503
    assert json.loads(response.body) == {"verdict": "jobs", "ok": False, "reason": "given_up"}
