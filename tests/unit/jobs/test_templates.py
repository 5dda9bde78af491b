"""A template that cannot reach the servers or Consul is not at fault. The events are those of Nomad 1.11.3."""

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from tests.support.job_server import JobServer, allocation
from tests.support.task_events import event, task

NO_SERVER = "Template failed: nomad.service(db): Unexpected response code: 500 (Server error authenticating request)"
NO_CONSUL = (
    'Template failed: catalog.services: Get "http://localhost:8500/v1/catalog/services?stale=&wait=300000ms": '
    "dial tcp 127.0.0.1:8500: connect: connection refused"
)
DENIED = "Template failed: nomad.var.block(other/x@default.global): Unexpected response code: 403 (Permission denied)"


def verdict_of(server, seconds_later=0):
    return judge_job(server.read_job("web"), server.now.wall + seconds_later)


@pytest.mark.parametrize("job_type", ["system", "service"])
@pytest.mark.parametrize(
    ("text", "told", "advice"),
    [
        (
            NO_SERVER,
            "task app's template on c1 could not reach Nomad's servers",
            "If the servers were down, leave the template",
        ),
        (NO_CONSUL, "task app's template on c1 could not reach Consul", "Leave the template as it is"),
        (DENIED, "failed on c1", "Correct the template"),
    ],
)
def test_killed_task_names_what_was_away_and_how_to_start_again(job_type, text, told, advice):
    server = JobServer()
    server.put("web", Type=job_type, summary={"Failed": 1})
    killed = task("dead", event("Started", 0), event("Killing", 310, DisplayMessage=text, FailsTask=True), failed=True)
    server.allocations["web"] = [allocation("failed", TaskStates={"app": killed})]

    verdict = verdict_of(server)

    assert verdict.cause == "template_error"
    assert told in verdict.explanation
    assert verdict.remedy_in("global").advice.startswith(advice)
    assert "(nomad job eval " in verdict.remedy_in("global").advice


@pytest.mark.parametrize(
    ("missing", "begins_with_consul"),
    [
        ("kv.block(no/key)", True),
        ("health.service(db|passing)", True),
        ("catalog.services", True),
        ("nomad.var.block(nomad/jobs/web@default.global)", False),
        ("file(/etc/app.conf)", False),
    ],
)
def test_template_that_waits_for_consul_proves_no_outage_but_leads_there_first(missing, begins_with_consul):
    server = JobServer()
    server.put("web", summary={"Starting": 1})
    waiting = task("pending", event("Template", 0, DisplayMessage=f"Missing: {missing}"))
    server.allocations["web"] = [allocation("pending", TaskStates={"app": waiting})]

    verdict = verdict_of(server, seconds_later=600)

    first_sentence = verdict.remedy_in("global").advice.partition(". ")[0]
    assert verdict.cause == "template_waiting"
    assert "because" not in verdict.explanation
    assert ("Consul" in first_sentence) is begins_with_consul
