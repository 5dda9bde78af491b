"""The rules on a real promtool: every alert fires once and on time, whatever happens to those who see its incident."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain

import pytest
import yaml

from nomad_exporter.output.metrics.formats import Format
from nomad_exporter.web.self_metrics import SelfMetrics
from nomad_sim.alerts import RULE_FILES, production_rules
from tests.support.profiles import share
from tests.support.real_tools import require_tool
from tests.support.rule_cases import CASES, CRITICAL, HOLDS, STATE, WARNING, Case, down, flat, healthy
from tests.support.rule_tests import (
    START,
    Firing,
    RuleTest,
    Segment,
    Series,
    begun,
    changed,
    cluster,
    ended,
    firing_alerts,
    interrupted,
    labelled,
    problem,
)
from tools.catalogue import FAMILY_NAMES
from tools.rules import FILES, RULES, link_runbooks, load_alerts, load_groups, load_job_alerts, load_rules

FIRST, SECOND = "e1:9441", "e2:9441"

NOT_SCRAPED: Firing = {("NomadExporterDown", CRITICAL): 1}

SETTLED = 15.0
"""Minutes after which no alert is kept any more."""


def incident(case: Case, instance: str = FIRST) -> Series:
    return changed(healthy(instance, case.length), *case.changes)


# Each alert.


def on_time(case: Case, series: Series) -> RuleTest:
    """Return a test with two failed scrapes: before the alert, and while it fires."""
    before, later = round((START + case.fires) / 2), case.fires + 2
    firing = dict.fromkeys((case.fires, later, later + 1), case.firing)
    lost = interrupted(series if case.is_about_newest_scrape else interrupted(series, before), later)
    return RuleTest("fires on time, whatever scrape fails", lost, {case.silent: case.sooner, **firing})


def twice(case: Case, series: Series) -> RuleTest:
    """Return a test with a pair of exporters: each may have tickets of its own, but the job has one page."""
    firing = {
        alert: 2 if case.is_about_exporter and alert[1] == WARNING else number for alert, number in case.firing.items()
    }
    return RuleTest(
        "fires once for a pair", series | incident(case, SECOND), {case.silent: case.sooner, case.fires: firing}
    )


def exporter_vanishes(case: Case, series: Series) -> RuleTest:
    held = {} if case.is_about_exporter else case.firing
    vanished = ended(series, case.fires + 1)
    return RuleTest("outlasts its exporter", vanished, {case.fires + SETTLED: held | NOT_SCRAPED})


def rollout(case: Case, series: Series) -> RuleTest:
    """Return a test in which a new Pod has the same address, as behind a Service or on the network of the host."""
    handover = round((START + case.fires) / 2)
    old = labelled(ended(series, handover + 1), 'pod="p-1"')
    new = labelled(begun(series, handover), 'pod="p-2"')
    return RuleTest("is not delayed by a rollout", old | new, {case.fires: case.firing})


def agent_is_removed(case: Case, series: Series) -> RuleTest:
    return RuleTest("ends with its agent", ended(series, case.fires + 1, "agent="), {case.fires + SETTLED: {}})


TICKETS: Mapping[str, Firing] = {
    "NomadConflictingViews": {("NomadExportersDisagree", WARNING): 1},
    "NomadAllPollsFailing": {("NomadPollFailing", WARNING): 1},
}
"""What is left of an alert if another exporter sees no fault."""


def has_better_view(case: Case, series: Series) -> RuleTest:
    both, at = series | healthy(SECOND, case.length), case.fires
    return RuleTest("is prevented by a better view", both, {at: {}, at + 12: TICKETS.get(case.alert, {})})


def situations(case: Case) -> Iterator[RuleTest]:
    """Yield the tests of an alert."""
    yield _named(case, on_time)
    if case.fires > 60:  # Hours of series take seconds.
        return
    applies = {
        twice: True,
        exporter_vanishes: True,
        rollout: not case.is_about_exporter and case.alert != "NomadLeaderFlapping",
        agent_is_removed: "agent=" in str(case.changes),
        has_better_view: case.has_better_view,
    }
    yield from (_named(case, situation) for situation, is_true in applies.items() if is_true)


def _named(case: Case, situation: Callable[[Case, Series], RuleTest]) -> RuleTest:
    test = situation(case, incident(case))
    return replace(test, name=f"{case.name} {test.name}")


# Whole clusters.


CASES_BY_NAME = {case.name: case for case in CASES}

SMALL = changed(
    healthy(),
    flat("failure_tolerance", 0),
    flat("voters_expected", 1),
    flat("nomad_cluster_voters.*health=.healthy", 1),
    start=0,
)

UNKNOWN = changed(
    healthy(),
    flat("failure_tolerance", None),
    flat("has_leader", 0),
    flat("leader_reachable", None),
    flat("nomad_cluster_voters.*healthy", 0),
    flat("nomad_cluster_voters.*unknown", 3),
    flat("nomad_cluster_servers.*state=.ready", 0),
    flat("nomad_cluster_servers.*not_ready", 3),
    flat("poll_failing.*s2.*unauthorized", 1),
)

RESTARTED_IN_TOTAL_LOSS = changed(
    healthy(),
    flat("failure_tolerance", None),
    flat("nomad_cluster_voters", None),
    flat("has_leader", 0),
    flat("leader_reachable", None),
    flat("nomad_cluster_servers.*state=.ready", 0),
    flat("nomad_cluster_servers.*not_live", 3),
    start=0,
)
"""Without a Raft configuration, the tolerance is absent."""

DEAD_SERVER_AND_WRONG_CERTIFICATE = changed(
    healthy(),
    flat("failure_tolerance", None),
    flat("has_leader", 0),
    flat("leader_reachable", None),
    flat("nomad_cluster_servers.*state=.ready", 0),
    flat("nomad_cluster_servers.*not_ready", 2),
    flat("nomad_cluster_servers.*not_live", 1),
)

DOWN, BETWEEN = 3.0, 1.0
"""Minutes that a server is down in a rolling restart, and until the next one is."""


def dips(low: float, high: float) -> Sequence[Segment]:
    """Return a value that is ``low`` while any of three servers is down."""
    return [(low, DOWN), (high, BETWEEN)] * 3 + [(high, 60)]


def one_dip(number: int) -> Sequence[Segment]:
    """Return 0 while the server with this number, from 0, is down, and else 1."""
    return [(1, number * (DOWN + BETWEEN)), (0, DOWN), (1, 60)]


def renamed(series: Series, own_name: str, label: str) -> Series:
    """Return the series with another label ``agent`` for a client, whose agent and node still have ``own_name``."""
    labels = f'job="nomad",instance="e1:9441",nomad_cluster="prod",nomad_region="global",agent="{label}"'
    others = {key.replace(f'agent="{own_name}"', f'agent="{label}"'): values for key, values in series.items()}
    return {**others, f'nomad_node_name_info{{{labels},member="{own_name}"}}': [(1, 60)]}


def rolling_restart() -> Series:
    """Return the series of three servers that restart within ten minutes, the leader last."""
    until_last = 2 * (DOWN + BETWEEN)
    return changed(
        healthy(),
        ("failure_tolerance", dips(0, 1)),
        ("nomad_cluster_voters.*health=.healthy", dips(2, 3)),
        (r"nomad_agent_members\{.*global.*alive", dips(2, 3)),
        *((f"nomad_agent_(live|ready|up).*agent=.{name}", one_dip(at)) for at, name in enumerate(("s2", "s3", "s1"))),
        ("has_leader", [(1, until_last), (0, 1), (1, 60)]),
        ("leader_changes_total", [(0, until_last), (1, 60)]),
    )


def time_outs() -> Series:
    """Return the series if two agents each have a failed poll every four minutes: one of them always had one."""
    rare: list[Segment] = [(1, 1), ("stale", 0), (None, 3)] * 10
    return changed(healthy(), ("poll_failing.*s2", rare), ("poll_failing.*c1", [(None, 2), *rare]))


def exporter_restart() -> Series:
    """Return the series of a dead agent, of which a restarted exporter has no evidence for a moment."""
    blip: Sequence[Segment] = [(0, 20), (1, 1), (0, 60)]
    confirmed: Sequence[Segment] = [(1, 20), ("stale", 0), (None, 4), (1, 60)]
    return changed(
        healthy(),
        ("nomad_agent_live.*agent=.s3", blip),
        ("http_requests_total", [(9, 20), (1, 60)]),
        flat("nomad_agent_ready.*agent=.s3", 0),
        ("nomad_problem.*agent=.s3.*agent_silent", confirmed),
    )


def name_becomes_known() -> Series:
    """Return a series of c1 with its node ID as ``member``, which ends while a server does not respond."""
    labels = 'job="nomad",instance="e1:9441",nomad_cluster="prod",nomad_region="global",agent="c1",role="client"'
    return {f'nomad_agent_info{{{labels},member="0a1b2c3d"}}': [(1, START + 2), ("stale", 0)]}


ANOTHER_REGION = {
    key.replace('region="global"', 'region="us"'): value
    for key, value in incident(CASES_BY_NAME["NomadAgentNotLive warning"], SECOND).items()
}

DISAGREES = changed(healthy(SECOND), flat(STATE + ".quorum_lost", 1), flat(STATE + ".ok", 0))

SCRAPES_FAIL = changed(ended(healthy(), START, "^(?!up)"), flat("^up", 0))

QUORUM_LOST, NOT_LIVE = (CASES_BY_NAME[name] for name in ("NomadQuorumLost critical", "NomadAgentNotLive warning"))
STALLED = CASES_BY_NAME["NomadExporterStalled critical"]
ALL_POLLS = CASES_BY_NAME["NomadAllPollsFailing critical"]

ONE_AGENT_REJECTS = (flat("last_success.*agent=.c1", 60 * START), flat("poll_failing.*agent=.c1.*health", 1))
C1_IS_ALONE_IN_A_REGION = {
    key.replace('"global"', '"us"') if 'agent="c1"' in key else key: values for key, values in healthy().items()
}

S1_RECURS = flat("nomad_problem.*recurring", 1)


def outage(instance: str, minutes: float) -> Series:
    """Return the series of a quorum that is lost for five minutes, and whose problem lasts for ``minutes``."""
    region = f'job="nomad",instance="{instance}",nomad_cluster="prod",nomad_region="global"'
    lost = {problem(region, "quorum_lost"): [(None, START), (1, minutes), ("stale", 0)]}
    return changed(healthy(instance), ("failure_tolerance", [(-1, 5), (1, 60)])) | lost


WHOLE = [
    RuleTest("lost quorum ends with the series of its problem", outage(FIRST, 7), {11: QUORUM_LOST.firing, 12: {}}),
    RuleTest(
        "exporter that stays cut off does not keep a lost quorum",
        outage(FIRST, 7) | outage(SECOND, 60),
        {11: QUORUM_LOST.firing, 12: {}},
    ),
    RuleTest("healthy cluster raises nothing", healthy(), {2: {}, 5: {}, 40: {}}),
    RuleTest("healthy cluster and a pair raise nothing", healthy() | healthy(SECOND), {2: {}, 5: {}, 40: {}}),
    RuleTest("one server needs no tolerance", SMALL, {40: {}}),
    RuleTest("unknown state pages nobody", UNKNOWN, {30: {("NomadPollFailing", WARNING): 1}}),
    RuleTest(
        "total loss pages after a restart of the exporter",
        RESTARTED_IN_TOTAL_LOSS,
        {1: {("NomadQuorumLost", CRITICAL): 1}, 8: {(f"Nomad{x}", CRITICAL): 1 for x in ("QuorumLost", "NoLeader")}},
    ),
    RuleTest("dead server and wrong certificate are no lost leader", DEAD_SERVER_AND_WRONG_CERTIFICATE, {30: {}}),
    RuleTest("rolling restart raises nothing", rolling_restart(), {minute: {} for minute in range(5, 40)}),
    RuleTest("single time-outs raise nothing", time_outs(), {minute: {} for minute in range(5, 40)}),
    RuleTest(
        "restart of the exporter resolves nothing",
        exporter_restart(),
        {minute: {("NomadAgentNotLive", WARNING): 1} for minute in range(16, 40)},
    ),
    RuleTest(
        "dead server that discovery has dropped is missed until its voter is replaced",
        changed(
            ended(incident(NOT_LIVE), START + 2, "agent=.s3"),
            ("nomad_cluster_voters.*health=.healthy", [(2, 14), (3, 60)]),
        ),
        {**dict.fromkeys(range(6, 19), NOT_LIVE.firing), 20: {}},
    ),
    RuleTest(
        "start of Prometheus raises nothing",
        begun(changed(healthy(), flat("leader_(changes|losses)_total", 50), start=0), 10),
        {12: {}, 20: {}, 40: {}},
    ),
    RuleTest(
        "two clusters are two alerts", incident(QUORUM_LOST) | cluster("dev"), {QUORUM_LOST.fires: QUORUM_LOST.firing}
    ),
    RuleTest(
        "two incidents are two alerts",
        incident(QUORUM_LOST) | changed(cluster("dev"), *QUORUM_LOST.changes),
        {QUORUM_LOST.fires: dict.fromkeys(QUORUM_LOST.firing, 2)},
    ),
    RuleTest(
        "one exporter of a pair is a ticket",
        SCRAPES_FAIL | healthy(SECOND),
        {14: {}, 17: {("NomadExporterDown", WARNING): 1}},
    ),
    RuleTest(
        "last exporter pages",
        SCRAPES_FAIL,
        {9: {}, 12: NOT_SCRAPED, 17: {**NOT_SCRAPED, ("NomadExporterDown", WARNING): 1}},
    ),
    RuleTest("vanished exporter pages", ended(healthy(), START), {9: {}, 12: NOT_SCRAPED, 60: NOT_SCRAPED}),
    RuleTest("removed exporter of a pair is not missed", ended(healthy(), START) | healthy(SECOND), {40: {}}),
    RuleTest(
        "stalled exporter of a pair is a ticket",
        incident(STALLED) | healthy(SECOND, STALLED.length),
        {STALLED.fires: {(STALLED.alert, WARNING): 1}},
    ),
    RuleTest(
        "stalled polls of one agent are a warning",
        changed(healthy(), ("agent=.s2.*live.*reason=.ok", [("stale", 0)]), flat("agent=.s2.*exporter_stalled", 1)),
        {STALLED.fires: {(STALLED.alert, WARNING): 1}},
    ),
    RuleTest(
        "stalled search for problems is a warning",
        changed(healthy(), flat("nomad_problem.*problems_unknown", 1)),
        {START + 1: {}, START + 3: {(STALLED.alert, WARNING): 1}},
    ),
    RuleTest(
        "jobs token near its end is a warning",
        changed(healthy(), flat("nomad_problem.*jobs_token_expiring", 1)),
        {START + 2: {("NomadExporterTokenExpiring", WARNING): 1}},
    ),
    RuleTest(
        "elections that restarts explain raise nothing",
        changed(healthy(), CASES_BY_NAME["NomadLeaderFlapping warning"].changes[0]),
        {15: {}, 20: {}},
    ),
    RuleTest(
        "agent that keeps failing is one alert for a pair, although it responds at the moment",
        changed(healthy() | healthy(SECOND), S1_RECURS),
        {START + 1: NOT_LIVE.firing, 30: NOT_LIVE.firing},
    ),
    RuleTest(
        "new exporter gets ten minutes to see that an agent keeps failing",
        ended(changed(healthy(), S1_RECURS), 15) | begun(healthy(SECOND), 16),
        {14: NOT_LIVE.firing, 24: NOT_LIVE.firing, 28: {}},
    ),
    RuleTest(
        "agent that keeps failing for only one exporter of a pair raises nothing",
        changed(healthy(), S1_RECURS) | healthy(SECOND),
        {START + 1: {}, 30: {}},
    ),
    RuleTest(
        "one agent that rejects its polls is only a warning",
        changed(healthy(), *ONE_AGENT_REJECTS),
        {ALL_POLLS.fires: {}, 20: {("NomadPollFailing", WARNING): 1}},
    ),
    RuleTest(
        "region that rejects all polls is critical although another region answers",
        changed(C1_IS_ALONE_IN_A_REGION, *ONE_AGENT_REJECTS),
        {ALL_POLLS.fires: ALL_POLLS.firing},
    ),
    RuleTest(
        "all polls of a new exporter fail while its predecessor is still remembered",
        ended(healthy(SECOND), START) | incident(ALL_POLLS),
        {START + 1: ALL_POLLS.firing},
    ),
    RuleTest(
        "client whose name becomes known stops no rule",
        incident(NOT_LIVE) | name_becomes_known(),
        {START + 3: NOT_LIVE.firing},
    ),
    RuleTest(
        "agent that never responded is a ticket",
        changed(healthy(), flat("nomad_agent_info.*agent=.s3", None), *NOT_LIVE.changes, start=0),
        {NOT_LIVE.fires: NOT_LIVE.firing},
    ),
    RuleTest(
        "two regions have one name",
        incident(NOT_LIVE) | ANOTHER_REGION,
        {NOT_LIVE.fires: dict.fromkeys(NOT_LIVE.firing, 2)},
    ),
    RuleTest(
        "dead client with the name of a server is one alert",
        changed(renamed(healthy(), "c1", "c1-0a1b2c3d"), *down("1"), flat("nomad_agent_live.*agent=.c1", 0)),
        {20: {("NomadNodeDown", WARNING): 1}},
    ),
    RuleTest(
        "client of several regions that only the exporter does not reach is unreachable",
        changed(renamed(healthy(), "c1", "c1.global"), flat("nomad_agent_live.*agent=.c1", 0)),
        {20: {("NomadClientsUnreachable", WARNING): 1}},
    ),
    RuleTest(
        "silent client among 20,000 is not unreachable while its last heartbeat may be valid",
        changed(healthy(), flat("nomad_cluster_nodes.*true", 20_000), flat("nomad_agent_live.*agent=.c1", 0)),
        {START + 14: {}, START + 18: {("NomadClientsUnreachable", WARNING): 1}},
    ),
    RuleTest(
        "exporters that disagree are a ticket",
        healthy() | DISAGREES,
        {14: {}, 17: {("NomadExportersDisagree", WARNING): 1}},
    ),
]

SITUATIONS = [(case, list(situations(case))) for case in CASES]

TESTS = {test.name: test for test in (*chain.from_iterable(tests for _, tests in SITUATIONS), *WHOLE)}

FURTHER = {test.name for case, (_, *others) in SITUATIONS if case.severity != CRITICAL for test in others}
"""The tests of warnings and notes, apart from the test that each fires on time."""


pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.mark.parametrize("name", share(TESTS, full=FURTHER))
def test_alert(complaints: Mapping[str, Sequence[str]], name: str) -> None:
    assert complaints[name] == []


@pytest.mark.parametrize(("agent", "minutes_away"), [("s3", 55), ("c1", 12)])
def test_agent_that_died_while_its_exporter_was_away_keeps_its_region(tmp_path, agent, minutes_away):
    back = START + minutes_away
    before = ended(healthy(), START)
    dead = (flat(f"nomad_agent_info.*agent=.{agent}", None), (f"nomad_agent_live.*agent=.{agent}", [(0, 120)]))
    labels = f'job="nomad",instance="{SECOND}",nomad_cluster="prod",nomad_region="unknown",agent="{agent}"'
    silent = {problem(labels, "agent_silent"): [(1, 120)]}
    after = begun(changed(healthy(SECOND), *dead, start=0) | silent, back)

    alerts = firing_alerts(before | after, ["NomadAgentNotLive", "NomadClientsUnreachable"], back + 20, tmp_path)

    assert [labels["nomad_region"] for labels, _ in alerts] == ["global"]


@pytest.mark.parametrize("failing", [["discovery"], ["poll"], ["discovery", "poll"]], ids=" and ".join)
def test_connection_limit_is_one_warning_that_names_the_limit(tmp_path, failing):
    labels = f'job="nomad",instance="{FIRST}",nomad_cluster="prod",reason="connection_limit"'
    names = {
        "discovery": f'nomad_exporter_discovery_failing{{{labels},nomad_region="global"}}',
        "poll": f'nomad_exporter_poll_failing{{{labels},agent="s1",source="health"}}',
    }
    mostly = [(1, 4), (None, 1)] * 4
    series = healthy() | {names[each]: mostly for each in failing}

    [(_, texts)] = firing_alerts(series, ["NomadPollFailing", "NomadDiscoveryFailing"], 15, tmp_path)

    assert "http_max_conns_per_client" in texts["summary"]


@pytest.mark.parametrize(("is_locked_out", "pages"), [(True, 0), (False, 2)])
def test_last_scrape_before_a_lockout_pages_nobody(tmp_path, is_locked_out, pages):
    series = changed(
        healthy(),
        ("nomad_cluster_has_leader", [(0, 1), ("stale", 0)]),
        ("nomad_cluster_failure_tolerance", [(-1, 1), ("stale", 0)]),
        flat(STATE + ".ok", 0),
    )
    about = f'job="nomad",instance="{FIRST}",nomad_cluster="prod"'
    series = {name: values for name, values in series.items() if 'state="unknown"' not in name}
    series[f'nomad_cluster_state{{{about},nomad_region="global",state="unknown"}}'] = [(0, START + 1), (1, 10)]
    if is_locked_out:
        series[f'nomad_exporter_poll_failing{{{about},agent="s1",reason="connection_limit"}}'] = [(1, START + 10)]

    assert len(firing_alerts(series, ["NomadQuorumLost", "NomadNoLeader"], START + 3, tmp_path)) == pages


def test_any_region_stays_text_in_a_command(tmp_path):
    region = "it's $HOME"
    case = CASES_BY_NAME["NomadLeaderContactLost warning"]
    series = {key.replace('"global"', f'"{region}"'): values for key, values in incident(case).items()}

    [(_, texts)] = firing_alerts(series, [case.alert], case.fires, tmp_path)

    command = re.search(r"`(nomad .*)`", texts["description"])[1]
    assert shlex.split(command) == ["nomad", "operator", "raft", "list-peers", "-region", region]


@pytest.mark.parametrize(("region", "name"), [("east", "east"), ("west", "east/west")])
def test_summary_has_one_name_if_cluster_and_region_are_equal(tmp_path, region, name):
    case = CASES_BY_NAME["NomadLeaderContactLost warning"]
    series = {
        re.sub(r'nomad_cluster="\w+"', 'nomad_cluster="east"', key).replace('"global"', f'"{region}"'): values
        for key, values in incident(case).items()
    }

    [(_, texts)] = firing_alerts(series, [case.alert], case.fires, tmp_path)

    assert f" of {name} " in texts["summary"]


# The files.


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_no_text_joins_cluster_and_region_without_comparing_them(file) -> None:
    assert "nomad_cluster }}/" not in file.read_text()


def test_promtool_finds_no_fault() -> None:
    done = subprocess.run(
        [require_tool("promtool"), "check", "rules", "--lint=all", "--lint-fatal", *FILES],
        capture_output=True,
        text=True,
    )

    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_no_group_exceeds_the_default_limit_of_mimir(file) -> None:
    sizes = {group["name"]: len(group["rules"]) for group in yaml.safe_load(file.read_text())["groups"]}

    assert {name: size for name, size in sizes.items() if size > 20} == {}


def test_restart_of_prometheus_outlasts_no_wait() -> None:
    """Prometheus restores only waits of ten minutes or more, and Alertmanager keeps an alert for four minutes."""
    assert {alert: minutes for alert, minutes in HOLDS.items() if 2 < minutes < 10} == {}


def test_causes_are_evaluated_together_with_their_effects() -> None:
    """Alertmanager could otherwise send a group in the moment between the end of the cause and that of its effects."""
    causes = {"NomadNodeDown", "NomadNodeDisconnected", "NomadDriverUnhealthy", "NomadSchedulingStalled"}
    causes |= {"NomadNodeFailing", "NomadDependencyFailing"}
    effects = {"NomadJobDown", "NomadJobNotStarting", "NomadJobDegraded", "NomadJobUnplaceable"}

    groups = {
        group["name"] for group in load_groups() for rule in group["rules"] if rule.get("alert") in causes | effects
    }

    assert len(groups) == 1


def test_every_alert_is_marked_as_ours() -> None:
    assert {alert["labels"].get("alert_source") for alert in load_alerts()} == {"nomad-exporter"}


def test_demo_reads_every_rule_file() -> None:
    assert [*map(production_rules, RULE_FILES)] == [file.read_text() for file in FILES]


@pytest.mark.parametrize("address", ["https://wiki.example.org/nomad?a=1&b=\\1", "docs/runbooks.md"])
@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_runbooks_can_be_served_anywhere(address, file) -> None:
    once = link_runbooks(file.read_text(), "https://first.example.org")
    groups = yaml.safe_load(link_runbooks(once, address))["groups"]
    texts = [rule["annotations"] for group in groups for rule in group["rules"] if "alert" in rule]
    links = [each["runbook_url"] for each in texts]

    assert links == [f"{address}#{alert['alert'].lower()}" for alert in load_alerts([file])]
    assert all(each["exporter_url"].endswith('label "instance" }}{{ end }}') for each in texts)


def test_every_alert_has_a_case() -> None:
    about_jobs = load_job_alerts()
    about_exporters = {
        ("NomadClientsNotPolled", WARNING),
        ("NomadExporterDown", CRITICAL),
        ("NomadExporterDown", WARNING),
        ("NomadExporterStalled", WARNING),
        ("NomadExportersDisagree", WARNING),
    }

    assert {(case.alert, case.severity) for case in CASES} | about_exporters == {
        (alert["alert"], alert["labels"]["severity"]) for alert in load_alerts([RULES]) if alert not in about_jobs
    }


def test_rules_use_only_metrics_of_the_exporter() -> None:
    own = set(re.findall(r"^# TYPE (\w+)", SelfMetrics().page(Format.TEXT).decode(), re.MULTILINE))
    used = {name for rule in load_rules([RULES]) for name in re.findall(r"\bnomad_\w+", rule["expr"])}

    assert used - {"nomad_cluster", "nomad_fault", "nomad_region", "nomad_namespace", "nomad_job"} <= FAMILY_NAMES | own


def test_every_alert_has_its_texts() -> None:
    for alert in load_alerts():
        assert {"summary", "description", "runbook_url"} == alert["annotations"].keys()


def test_every_command_about_a_region_names_that_region():
    about_no_region = ("server members", "server force-leave", "node status -self", "acl token self")
    quoted_region = r"-region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'"

    for alert in load_alerts():
        _, *commands = alert["annotations"]["description"].split("`nomad ")
        for command in commands:
            assert command.startswith(about_no_region) or quoted_region in command, alert["alert"]
