"""Which copy of a job ``check deployment`` is about, with ``NOMAD_NAMESPACE`` and ``NOMAD_REGION``."""

import pytest

from nomad_exporter.cli.check.jobs.hints import Place, other_places
from nomad_exporter.cluster.jobs.report.selection import select_jobs
from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import DENIED, json_reply
from tests.unit.cli.check.pipeline import Pipeline

PROD = {"NOMAD_NAMESPACE": "prod"}
EU = {"NOMAD_REGION": "eu"}

COPY = json_reply([{"ID": "api", "Namespace": "prod"}])
NO_COPY = json_reply([])
LIST = "/v1/jobs?namespace=prod"
VERSIONS = "/versions?namespace=prod"

YES = ("OK", "ok", True)
DOUBT = ("UNKNOWN", "ambiguous_job", True)
DOUBT_FOR_NOW = ("UNKNOWN", "ambiguous_job", False)


def in_us(environment, replies, **selected):
    """Return a pipeline whose token lacks ``agent:read``, and whose job is in the region ``us``."""
    pipeline = Pipeline(environment=environment, **selected)
    pipeline.nomad.deny_all_but_jobs()
    pipeline.server.versions["api"][0]["Region"] = "us"
    pipeline.server.faults = replies
    return pipeline


CASES = {
    "same place": ({"NOMAD_NAMESPACE": "default", "NOMAD_REGION": "us"}, {"prefix=api": COPY}, YES),
    "no place": ({"NOMAD_NAMESPACE": "*", "NOMAD_REGION": "global"}, {"prefix=api": COPY}, YES),
    "no copy": (PROD | EU, {"prefix=api": NO_COPY}, YES),
    "no copy without list-jobs": (PROD, {LIST: DENIED, VERSIONS: Reply(404, b"job versions not found")}, YES),
    "copy without list-jobs": (PROD, {LIST: DENIED, VERSIONS: json_reply({})}, DOUBT),
    "denied": (PROD, {LIST: DENIED, VERSIONS: DENIED}, DOUBT),
    "404 of a proxy": (PROD, {LIST: DENIED, VERSIONS: Reply(404, b"Not Found")}, DOUBT_FOR_NOW),
    "copy in the region": (EU, {"region=eu": COPY}, DOUBT),
    "region cut off": (EU, {"region=eu": Reply(500, b"No path to region")}, DOUBT_FOR_NOW),
}


@pytest.mark.parametrize("name", CASES)
def test_yes_needs_proof_that_the_variables_point_to_no_other_copy(name):
    environment, replies, answer = CASES[name]
    assert in_us(environment, replies).ask() == answer


def test_job_file_may_override_either_variable():
    places = other_places(Place("default", "us"), Place("prod", "eu"), select_jobs(job="api"))
    assert places == [("prod", "eu"), ("prod", "us"), ("default", "eu"), ("*", "eu")]


def test_doubt_names_the_options_that_settle_it():
    report, _ = in_us(PROD | EU, {"prefix=api": COPY}).wait()

    assert "NOMAD_NAMESPACE=prod and NOMAD_REGION=eu" in report.message
    assert "set --nomad.address to an agent of that region and add --namespace prod" in report.remedy.advice
    assert "add --namespace default --region us" in report.remedy.advice
    assert in_us(PROD | EU, {"prefix=api": COPY}, namespace="default", region="us").ask() == YES


def test_yes_names_its_region_without_agent_read():
    report, _ = in_us({}, {}).wait()

    assert "in namespace default of region us" in report.message
    assert report.labels["nomad_region"] == "us"


def test_copy_in_another_region_than_the_selected_one_is_no_answer():
    assert in_us({}, {}, region="eu").ask() == ("UNKNOWN", "unknown_region", False)


def test_unknown_job_may_be_in_the_region_of_the_variable():
    report, _ = in_us(EU, {}, job="new").wait()
    assert report.remedy.advice.startswith("NOMAD_REGION is eu")
