"""The recent changes: which events get a row, and how the rows read."""

from __future__ import annotations

from dataclasses import replace

from msgspec import structs

from nomad_exporter.agents.events import AgentChange, ChangedMember, NewLeader, about_agent, poll_event
from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.jobs.events import JobChange, about_job, compare_jobs
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.models import Member, Members
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.output.events.event import DatedEvent, Event, EventKind
from nomad_exporter.output.events.limits import BURST_SECONDS, MAX_EQUAL_LINES, TRUNCATED, BurstCombiner
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.problems.watch import about_cluster, cluster_kind, verdict_event
from nomad_exporter.web.status.recent_changes import MAX_CHANGES, ChangeRow, recent_changes
from nomad_exporter.web.status.words import Names
from tests.support import fleets
from tests.support.answers import agent
from tests.support.pages import NOW, fleet, recorded
from tests.support.region_jobs import REGION, deploying, given_up, key_of, read, service
from tests.support.sentences import GIVEN_UP


def polled(
    second: float, kind: EventKind, name: str = "s1", payload: NewLeader | ChangedMember | None = None
) -> DatedEvent:
    """Return the event of a poll. It has no log fields, so the rows cannot depend on their texts."""
    return DatedEvent(NOW + second, poll_event(agent(name), kind, payload=payload))


def leader_changed(second: float, reporter: str, old_address: str, new_address: str) -> DatedEvent:
    return polled(second, AgentChange.LEADER_CHANGED, reporter, NewLeader(old_address, new_address))


def about(key: AgentKey, dated: DatedEvent) -> DatedEvent:
    """Return the same event about another agent."""
    return DatedEvent(dated.at, replace(dated.event, about=about_agent(key)))


def combined_with_others(dated: DatedEvent) -> DatedEvent:
    """Return what the log keeps of an event that follows many equal events of other agents."""
    combiner = BurstCombiner()
    for number in range(MAX_EQUAL_LINES + 1):
        combiner.admit(about(agent(f"c{number}").key, dated).event, 0.0)
    combiner.admit(dated.event, 0.0)
    [combined] = combiner.expire(BURST_SECONDS)
    return DatedEvent(dated.at, combined)


def names() -> Names:
    """Return the names of a cluster of which two servers are monitored, as a1 and a2."""
    store = fleet("a1", "a2")
    for name, recording in (("a1", "s1-follower"), ("a2", "s2-leader")):
        for source in (SELF, MEMBERS):
            store.record(agent(name), recorded(source, f"2.0.5/healthy/{recording}"))
    return Names(entry.snapshot for entry in store.entries())


def server(number: int) -> Member:
    """Return a recorded server as gossip knows it."""
    answer = recorded(MEMBERS, "2.0.5/healthy/s1-follower").outcome
    assert isinstance(answer, Members)
    return next(member for member in answer.members if member.name.startswith(f"s{number}"))


def rows(*events: DatedEvent) -> list[ChangeRow]:
    """Return the rows of the table, the oldest first."""
    return recent_changes(events, (), names(), NOW + 1000.0)[::-1]


def texts(*events: DatedEvent) -> list[str]:
    return [f"{row.subject} {row.message}" for row in rows(*events)]


def details(*events: DatedEvent) -> list[str]:
    return [row.details for row in rows(*events)]


RESTARTED = polled(36, AgentChange.RESTARTED)


def test_events_that_a_problem_stands_for_get_no_row() -> None:
    log = EventLog(lambda: NOW)
    not_live = verdict_event(agent("s1").key, Verdict(Question.LIVE, VerdictReason.UNRESPONSIVE, "No response."))
    no_leader = Event(cluster_kind(None, ClusterStatus.NO_LEADER), about_cluster(REGION))

    log.add([poll_event(agent("s1"), AgentChange.POLL_FAILED), not_live, no_leader, RESTARTED.event])

    assert texts(*log.recent_events()) == ["s1 restarted"]


def test_new_leader_is_reported_once_and_by_name() -> None:
    addresses = (server(1).address, server(2).address)

    assert texts(leader_changed(0, "a1", *addresses), leader_changed(9, "a2", *addresses)) == [
        "default/global leader changed from a1 to a2"
    ]


def test_page_of_a_server_that_was_away_has_the_leaders_of_the_first_page() -> None:
    first, second, third = (server(number).address for number in (1, 2, 3))
    events = [
        leader_changed(0, "a2", first, third),
        leader_changed(30, "a2", third, second),
        leader_changed(90, "a1", first, second),
    ]

    on_first_page = recent_changes(events, (), names(), NOW + 1000.0)

    assert [row.at.age for row in on_first_page] == ["16m10s", "16m40s"]
    assert recent_changes(events, [agent("a1").key], names(), NOW + 1000.0) == on_first_page
    assert recent_changes(events, [agent("c1").key], names(), NOW + 1000.0) == []


def test_server_that_has_missed_a_leader_names_no_predecessor() -> None:
    first, second, third = (server(number).address for number in (1, 2, 3))

    _, text = texts(leader_changed(0, "a2", first, third), leader_changed(90, "a1", first, second))

    assert text == "default/global leader changed to a2"


def test_only_witness_that_was_away_says_so() -> None:
    late = polled(0, AgentChange.LEADER_CHANGED, "a1", NewLeader(server(1).address, server(2).address, is_late=True))

    assert (texts(late), details(late)) == (["default/global leader changed to a2"], ["seen when a1 was back"])


def test_server_that_is_not_monitored_has_its_name_in_gossip() -> None:
    [text] = texts(leader_changed(0, "a1", server(1).address, server(3).address))

    assert text.startswith("default/global leader changed from a1 to s3.")


def test_member_is_reported_once_and_only_if_it_is_not_monitored() -> None:
    events = [polled(0, AgentChange.MEMBER_FAILED, name, ChangedMember("s9.global", "failed")) for name in ("a1", "a2")]
    monitored = polled(0, AgentChange.MEMBER_FAILED, "a2", ChangedMember(server(1).name, "failed"))

    assert texts(*events, monitored) == ["s9.global failed in gossip"]


def test_equal_events_of_several_agents_are_merged() -> None:
    assert texts(polled(0, AgentChange.AGENT_UP, "c1"), polled(0, AgentChange.AGENT_UP, "c2")) == [
        "c1, c2 first answered"
    ]


def test_combined_event_has_the_number_of_agents() -> None:
    agents = tuple(about_agent(agent(f"c{number}").key) for number in range(1, 41))
    combined = DatedEvent(NOW, replace(RESTARTED.event, combined=agents))

    assert texts(combined) == ["40 agents restarted"]
    assert details(combined) == ["c1, c2, c3, c4, c5, …"]


def test_omitted_events_are_counted() -> None:
    omitted = DatedEvent(NOW, poll_event(agent("s1"), TRUNCATED, {"of": "term", "changes": "7"}))

    assert texts(omitted) == [f"s1 {TRUNCATED.message}"]
    assert details(omitted) == ["of term, changes 7"]


def test_event_of_a_removed_agent_keeps_its_addresses() -> None:
    assert texts(leader_changed(0, "gone", "10.0.0.1:4647", "10.0.0.2:4647")) == [
        "gone leader changed from 10.0.0.1:4647 to 10.0.0.2:4647"
    ]


# Agents of two clusters have the same name.

LAB_S1 = ("lab", "s1")
PROD_S1 = ("prod", "s1")


def namesake_texts(*events: DatedEvent, agents: tuple[AgentKey, ...] = ()) -> list[str]:
    """Return the rows, the oldest first, of a fleet that has an agent s1 in each of two clusters."""
    namesakes = Names(Snapshot(replace(agent("s1"), cluster=name)) for name in ("lab", "prod"))
    newest_first = recent_changes(events, agents, namesakes, NOW + 1000.0)
    return [f"{row.subject} {row.message}" for row in reversed(newest_first)]


def test_page_of_an_agent_has_no_events_of_its_namesake() -> None:
    events = (
        about(LAB_S1, polled(0, AgentChange.RESTARTED)),
        about(PROD_S1, polled(20, AgentChange.RESTARTED)),
        combined_with_others(about(PROD_S1, polled(40, AgentChange.RESTARTED))),
    )

    assert namesake_texts(*events, agents=(LAB_S1,)) == ["lab/s1 restarted"]


# Jobs.

WEST = RegionKey("default", "west")


def changes_between(first: RegionJobs, second: RegionJobs) -> list[tuple[str, str, str]]:
    known, _ = compare_jobs({}, [first])
    _, events = compare_jobs(known, [second])
    log = EventLog(lambda: NOW)
    log.add(events)
    log.flush()
    dated = log.recent_events()
    return [(row.subject, row.message, row.details) for row in recent_changes(dated, (), Names([]), NOW)]


def test_changes_of_jobs_in_words() -> None:
    before = read(*(service(f"shop/{name}") for name in "abcd"))
    after = read(
        given_up("shop/a"), service("shop/b", 0, 0), service("shop/c", is_stopped=True), deploying(name="shop/d")
    )

    assert changes_between(before, after) == [
        ("shop/d", "deployment started", "version 1"),
        ("shop/c", "stopped", ""),
        ("shop/b", "scaled", "group app from 2 to 0"),
        ("shop/a", "down", f"0 of 2 running; {GIVEN_UP}"),
    ]


def test_many_stopped_jobs_take_two_rows() -> None:
    names = [f"a/{number:02}" for number in range(100)]

    rows = changes_between(read(*map(service, names)), read(*(service(name, is_stopped=True) for name in names)))

    assert rows == [
        ("95 jobs", "stopped", "a/05, a/06, a/07, a/08, a/09, …"),
        ("a/00, a/01, a/02, a/03, a/04", "stopped", ""),
    ]


def stop(name: str, second: float = 0.0, region: RegionKey = REGION) -> DatedEvent:
    return DatedEvent(NOW + second, Event(JobChange.STOPPED, about_job(region, key_of(name))))


def test_jobs_do_not_push_out_the_rows_of_agents() -> None:
    restart = DatedEvent(NOW, poll_event(agent("s1"), AgentChange.RESTARTED))
    events = [restart, *(stop(f"a/{number}", 10.0 * number) for number in range(1, 100))]

    rows = recent_changes(events, (), Names([]), NOW + 1000)

    assert [len(rows), rows[0].subject, rows[-1].subject] == [MAX_CHANGES + 1, "a/99", "s1"]
    assert [row.subject for row in recent_changes(events, {("default", "s1")}, Names([]), NOW + 1000)] == ["s1"]


def test_change_names_its_region_only_if_there_are_several() -> None:
    one_region = list(fleets.cluster(3).values())
    two_regions = [*one_region, structs.replace(fleets.cluster(4)["s4"], region=WEST.name)]
    events = [stop("shop/web", region=WEST)]

    assert recent_changes(events, (), Names(one_region), NOW)[0].subject == "shop/web"
    assert recent_changes(events, (), Names(two_regions), NOW)[0].subject == "shop/web in default/west"
