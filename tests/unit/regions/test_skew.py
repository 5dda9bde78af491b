"""The skew that the header Date shows."""

from email.utils import formatdate

import pytest

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.poller import poll
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.regions.skew import find_skew
from tests.support.answers import START, FakeClock, FakeTransport, agent

NOW = START + 10


def date(seconds):
    return formatdate(START.wall + seconds, usegmt=True).encode()


def polled(header, *, takes=0.01, status=200):
    """Return an agent whose poll began at ``START``."""
    clock = FakeClock()
    reply = Reply(status, b'{"client":{"ok":true,"message":"ok"}}', {b"date": header} if header else {})
    store = Store([agent()], render_agent)
    store.record(agent(), poll(HEALTH, FakeTransport({f"{HEALTH.path}?stale": reply}, clock, takes), clock, 10.0))
    return store.get(agent().name).snapshot


@pytest.mark.parametrize(
    ("clocks", "previous", "skew"),
    [
        ([300], 0, 300),
        ([-300], 0, -300),
        ([1], 0, 0),
        ([299], 300, 300),
        ([301], 300, 300),
        ([305], 300, 305),
        ([-1], 300, 0),
        ([300, 0, 0], 300, 0),
        ([0, 300, 300], 0, 300),
        ([300, 0], 0, 0),
        ([-300, 0], 0, 0),
    ],
)
def test_skew_changes_only_if_most_agents_contradict_it(clocks, previous, skew):
    assert find_skew([polled(date(seconds)) for seconds in clocks], NOW, previous) == skew


@pytest.mark.parametrize("dated_after", [0, 9])
def test_slow_answer_shows_no_skew(dated_after):
    assert find_skew([polled(date(dated_after), takes=9)], NOW) == 0


def test_step_of_the_wall_clock_counts_before_the_next_poll():
    assert find_skew([polled(date(0))], NOW.skewed(300)) == -300


@pytest.mark.parametrize(
    "header",
    [
        None,
        b"soon",
        b"\xff" * 29,
        b"Thu, 01 Jan 1970 00:00:00 GMT",
        b"Fri, 31 Dec 9999 23:59:59 GMT",
        b"Mon, 31 Feb 2027 00:00:00 GMT",
        b"Fri, 01 Jan 2027 00:00:00 XYZ",
    ],
)
def test_own_clock_counts_without_a_plausible_date(header):
    assert find_skew([polled(header)], NOW, previous=300) == 0


def test_date_of_a_gateways_error_does_not_count():
    assert find_skew([polled(date(300), status=502)], NOW) == 0
