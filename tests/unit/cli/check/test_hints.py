"""Which copy of a job ``check deployment`` is about, in a federation and with Nomad's variables."""

import pytest

from nomad_exporter.nomad.reply import Reply
from tests.support.answers import REFUSED
from tests.support.job_server import DENIED, json_reply
from tests.unit.cli.check.pipeline import Pipeline
from tests.unit.cli.check.simulated_nomad import S1

PROD = {"NOMAD_NAMESPACE": "prod"}
EU = {"NOMAD_REGION": "eu"}

COPY = json_reply([{"ID": "api", "Namespace": "prod"}])
NO_COPY = json_reply([])
ONLY_US = json_reply(["us"])
FEDERATION = json_reply(["eu", "us"])
LIST = "/v1/jobs?namespace=prod"
VERSIONS = "/versions?namespace=prod"

YES = ("OK", "ok", True)
DOUBT = ("UNKNOWN", "ambiguous_job", True)
DOUBT_FOR_NOW = ("UNKNOWN", "ambiguous_job", False)


def in_us(environment, replies, regions=ONLY_US, **selected):
    """Return a pipeline whose token lacks ``agent:read``, and whose job is in the region ``us``."""
    pipeline = Pipeline(environment=environment, **selected)
    pipeline.nomad.deny_all_but_jobs()
    pipeline.server.versions["api"][0]["Region"] = "us"
    pipeline.nomad.faults[S1]["/v1/regions"] = regions
    pipeline.server.faults = replies
    return pipeline


CASES = {
    "same place": ({"NOMAD_NAMESPACE": "default", "NOMAD_REGION": "us"}, {"prefix=api": COPY}, YES),
    "no place": ({"NOMAD_NAMESPACE": "*", "NOMAD_REGION": "global"}, {"prefix=api": COPY}, YES),
    "no copy": (PROD, {"prefix=api": NO_COPY}, YES),
    "copy": (PROD, {"prefix=api": COPY}, DOUBT),
    "no copy without list-jobs": (PROD, {LIST: DENIED, VERSIONS: Reply(404, b"job versions not found")}, YES),
    "copy without list-jobs": (PROD, {LIST: DENIED, VERSIONS: json_reply({})}, DOUBT),
    "denied": (PROD, {LIST: DENIED, VERSIONS: DENIED}, DOUBT),
    "404 of a proxy": (PROD, {LIST: DENIED, VERSIONS: Reply(404, b"Not Found")}, DOUBT_FOR_NOW),
    "region that Nomad no longer lists": (EU, {}, DOUBT),
}


@pytest.mark.parametrize("name", CASES)
def test_yes_needs_proof_that_the_variables_point_to_no_other_copy(name):
    environment, replies, answer = CASES[name]
    assert in_us(environment, replies).ask() == answer


def test_doubt_names_the_options_that_settle_it():
    report, _ = in_us(PROD, {"prefix=api": COPY}).wait()

    assert "NOMAD_NAMESPACE=prod" in report.message
    assert "add --namespace prod" in report.remedy.advice
    assert "add --namespace default" in report.remedy.advice
    assert in_us(PROD, {"prefix=api": COPY}, namespace="default").ask() == YES


@pytest.mark.parametrize("environment", [{}, {"NOMAD_REGION": "us"}, EU])
@pytest.mark.parametrize("job", ["api", "only-in-eu"])
def test_federation_requires_the_option(environment, job):
    assert in_us(environment, {}, FEDERATION, job=job).ask() == DOUBT


def test_answer_in_a_federation_names_the_regions_and_the_option():
    report, _ = in_us({}, {}, FEDERATION).wait()

    assert report.message == "The cluster has several regions: eu, us."
    assert report.remedy.advice.startswith("Add --region NAME with the region to which you submit the job")


def test_failed_region_in_gossip_requires_the_option():
    pipeline = Pipeline()
    members = [{"Name": "eu1.eu", "Addr": "10.0.0.9", "Status": "failed", "Tags": {"region": "eu"}}]
    pipeline.nomad.faults[S1] = {"/v1/agent/members": json_reply({"Members": members})}

    assert pipeline.ask() == DOUBT


@pytest.mark.parametrize(
    ("members", "expected"), [(REFUSED, ("UNKNOWN", "unread", False)), (DENIED, YES), (Reply(404, b"<html>"), YES)]
)
def test_lost_poll_of_gossip_gives_no_yes(members, expected):
    pipeline = Pipeline()
    pipeline.nomad.faults[S1] = {"/v1/agent/members": members}

    assert pipeline.ask() == expected


@pytest.mark.parametrize("regions", [DENIED, Reply(500, b"No cluster leader"), json_reply([]), Reply(200, b"<html>")])
def test_unread_list_of_regions_gives_no_yes(regions):
    assert in_us({}, {}, regions).ask() == ("UNKNOWN", "unread", False)


@pytest.mark.parametrize("regions", [FEDERATION, DENIED])
def test_option_settles_the_region(regions):
    assert in_us(EU, {}, regions, region="us").ask() == YES


def test_yes_names_its_region_without_agent_read():
    report, _ = in_us({}, {}).wait()

    assert "in namespace default of region us" in report.message
    assert report.labels["nomad_region"] == "us"


def test_copy_in_another_region_than_the_selected_one_is_no_answer():
    assert in_us({}, {}, region="eu").ask() == ("UNKNOWN", "unknown_region", False)
