"""How long ``check jobs`` reads service checks. Counts are the passing, failing and unknown allocations."""

from types import SimpleNamespace

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.jobs.checks import CheckReader
from nomad_exporter.cli.check.jobs.reads import JobsRead
from nomad_exporter.config.jobs import ChecksConfig
from nomad_exporter.jobs.checks.nomad import MAX_REQUESTS
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.statuses import classify_status
from tests.support.answers import REFUSED, self_body
from tests.support.check_server import CheckServer, check
from tests.support.fleets import after_poll
from tests.support.job_server import DENIED

SERVER = Agent("s1", Address("http", "s1", 4646))
WITH_TOKEN = Agent("s1", SERVER.address, Credentials(Secret("token")))
CONSUL = Agent("Consul", Address("http", "consul", 8500))

HIDDEN = Reply(404, b"<html>A proxy does not pass this path on.</html>")
FORBIDDEN = Reply(403, b"<html>Forbidden by a proxy</html>")


@pytest.fixture
def server():
    return CheckServer()


def attempt(server, previous=None, consul=CONSUL, nomad=True, agent=None):
    """Return the read of an attempt with 30 seconds, which follows the ``previous`` read."""

    def sleep(seconds):
        server.now += seconds

    def connect(agent):
        return SimpleNamespace(get=server.ask_consul if agent is CONSUL else server.send)

    server.requests = []
    reader = CheckReader(ChecksConfig(nomad=nomad, consul=consul), connect, lambda: server.now, sleep)
    read = JobsRead(Jobs(), agent or Snapshot(SERVER), JobOptions(has_jobs_token=True), server.now)
    return reader.add_to(read, server.now + 30.0, previous.checks if previous else None)


def read_checks(server):
    """Return the checks that a check with 30 seconds finds, and the seconds that it has waited."""
    began = server.now
    return attempt(server).jobs.checks, server.now.since(began)


def counts(checks):
    [group] = checks.by_job["default", "web"].groups
    return group.passing, group.failing, group.unknown


def test_each_passing_allocation_is_asked_about_once_without_waiting(server):
    allocations = server.run(count=MAX_REQUESTS + 1)
    checks, seconds = read_checks(server)
    assert (counts(checks), seconds) == ((len(allocations), 0, 0), 0.0)
    assert server.asked() == allocations


@pytest.mark.parametrize(("provider", "wait"), [("nomad", 10.0), ("consul", 14.0)])
def test_check_waits_for_the_second_failure(server, provider, wait):
    server.run(provider=provider)[0].fail()
    checks, seconds = read_checks(server)
    assert (counts(checks), seconds) == ((1, 1, 0), wait)


def test_failure_that_does_not_run_again_in_time_is_unknown(server):
    server.run(checks=[check(interval=3600)])[0].fail()
    checks, seconds = read_checks(server)
    assert counts(checks) == (1, 0, 1)
    assert seconds < 30.0
    assert "--timeout" in checks.by_job["default", "web"].failure.remedy


@pytest.mark.parametrize("fault", ["consul", "/v1/allocations"])
def test_failed_read_is_not_repeated(server, fault):
    server.run(provider="consul")
    server.faults[fault] = REFUSED
    checks, seconds = read_checks(server)
    assert seconds == 0.0
    assert not checks.is_current or counts(checks) == (0, 0, 2)


def test_next_attempt_asks_about_each_check_again_without_a_scan(server):
    allocations = server.run()
    first = attempt(server, consul=None)
    allocations[0].fail()
    assert counts(attempt(server, first, consul=None).jobs.checks) == (1, 1, 0)
    assert server.scans() == []


def test_next_attempt_notices_checks_that_are_not_monitored(server):
    first = attempt(server, consul=None)
    server.run(provider="consul")
    assert list(attempt(server, first, consul=None).jobs.checks.omissions) == ["consul"]


def checks_after_lost_poll(server, second_poll, first_poll=REFUSED, agent=SERVER):
    """Return the checks with the default settings, if the first poll of ``self`` has failed."""
    server.faults[SELF.path] = second_poll
    return attempt(server, consul=None, nomad=None, agent=after_poll(Snapshot(agent), SELF, first_poll)).jobs.checks


@pytest.mark.parametrize("first_poll", [REFUSED, classify_status(FORBIDDEN)])
def test_lost_poll_of_self_hides_no_failing_check(server, first_poll):
    server.run()[0].fail()
    without_acls = Reply(200, self_body(config={"ACL": {"Enabled": False}}))
    assert counts(checks_after_lost_poll(server, without_acls, first_poll)) == (1, 1, 0)


@pytest.mark.parametrize(
    ("second_poll", "agent"),
    [
        (REFUSED, SERVER),
        (REFUSED, WITH_TOKEN),
        (HIDDEN, SERVER),
        (HIDDEN, WITH_TOKEN),
        (FORBIDDEN, SERVER),
        (FORBIDDEN, WITH_TOKEN),
    ],
)
def test_checks_are_unknown_while_nothing_shows_acls(server, second_poll, agent):
    server.run()
    checks = checks_after_lost_poll(server, second_poll, agent=agent)
    assert not checks.is_current
    assert "/v1/agent/self: " in str(checks.failure)
    assert "any proxy" in failure_remedy(checks.failure)


def test_checks_are_not_monitored_if_nomads_denial_shows_acls(server):
    server.run()
    checks = checks_after_lost_poll(server, DENIED)
    assert (checks.is_current, list(checks.omissions)) == (True, ["nomad"])


def test_region_without_nomads_checks_needs_no_answer_to_self(server):
    server.run(provider="consul")
    assert checks_after_lost_poll(server, REFUSED).is_current
