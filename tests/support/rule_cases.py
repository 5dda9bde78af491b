"""The table of incidents as series: what each changes, and which alert must fire when."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from tests.support.rule_tests import START, Change, Firing, Segment, Series, cluster, problem
from tools.rules import load_alerts

LENGTH = 60.0
"""Minutes from the alert to the end of a test."""

_MINUTES = {"s": 1 / 60, "m": 1, "h": 60}

HOLDS = {
    (alert["alert"], alert["labels"]["severity"]): int(alert["for"][:-1]) * _MINUTES[alert["for"][-1]]
    for alert in load_alerts()
}
"""The ``for`` of each alert in minutes."""


@dataclass(frozen=True)
class Case:
    """An alert, and what its incident changes from the minute ``START`` on.

    ``delay`` is the number of minutes until the expression of the alert holds. ``others`` are further alerts of the
    same incident that fire with this alert, and ``sooner`` are those that fire before it. With ``has_better_view``, an
    exporter that sees no fault prevents the alert. With ``is_about_newest_scrape``, a failed one delays it.
    """

    alert: str
    severity: str
    changes: Sequence[Change]
    delay: float = 0
    others: Firing = field(default_factory=dict)
    sooner: Firing = field(default_factory=dict)
    has_better_view: bool = False
    is_about_exporter: bool = False
    is_about_newest_scrape: bool = False

    @property
    def name(self) -> str:
        return f"{self.alert} {self.severity}"

    @property
    def silent(self) -> float:
        """The last minute without the alert."""
        return START + self.delay + HOLDS[self.alert, self.severity] - 1

    @property
    def fires(self) -> float:
        """A minute in which the alert is firing."""
        return self.silent + 2

    @property
    def firing(self) -> Firing:
        """The alerts that are firing at ``fires``."""
        return {(self.alert, self.severity): 1, **self.sooner, **self.others}

    @property
    def length(self) -> float:
        """The minutes of all series."""
        return self.fires + LENGTH


def flat(pattern: str, value: float | None) -> Change:
    """Return the change of series to one value."""
    return pattern, [(value, LENGTH)]


CRITICAL, WARNING, INFO = "critical", "warning", "info"

STATE = r"nomad_cluster_state\{.*state="


def not_ready(server: str, reason: str) -> list[Change]:
    """Return the changes of a server that is not ready for a reason."""
    return [
        (rf"verdict_reason.*agent=.{server}.*ready.*reason=.ok", [("stale", 0)]),
        (rf"verdict_reason.*agent=.{server}.*ready.*{reason}", [(1, LENGTH)]),
        flat(f"nomad_agent_ready.*agent=.{server}", 0),
        flat(f"nomad_problem.*agent=.{server}.*agent_not_ready.*{reason}", 1),
    ]


def down(clients: str, condition: str = "lost") -> list[Change]:
    """Return the changes if the servers see some of the four clients, such as ``12`` for c1 and c2, as down."""
    return [
        flat(f"node_status.*agent=.c[{clients}].*down", 1),
        flat(f"node_status.*agent=.c[{clients}].*ready", 0),
        flat(f"node_condition.*agent=.c[{clients}].*{condition}", 1),
        flat(f"nomad_problem.*agent=.c[{clients}].*node_{condition}", 1),
        flat("nomad_cluster_nodes.*ready.*true", 4 - len(clients)),
    ]


def elections(number: int) -> Sequence[Segment]:
    """Return a counter that rises once a minute."""
    return [("0+1", number), (number, LENGTH)]


CASES = [
    Case("NomadQuorumLost", CRITICAL, [flat("nomad_cluster_failure_tolerance", -1)], delay=1, has_better_view=True),
    Case(
        "NomadNoLeader",
        CRITICAL,
        [flat("nomad_cluster_has_leader", 0), flat("nomad_agent_leader_reachable", 0)],
        has_better_view=True,
    ),
    Case("NomadLeaderHangs", CRITICAL, [flat(STATE + ".no_leader", 1), flat(STATE + ".ok", 0)]),
    Case("NomadTwoLeaders", CRITICAL, [flat(r"nomad_agent_leader\{.*agent=.s2", 1)], is_about_newest_scrape=True),
    Case(
        "NomadLeaderFlapping",
        WARNING,
        [(r"leader_changes_total.*agent=.s[12]", elections(5)), flat("nomad_problem.*leader_flapping", 1)],
        delay=4,
    ),
    Case("NomadNoFailureTolerance", WARNING, [flat("nomad_cluster_failure_tolerance", 0)], has_better_view=True),
    Case(
        "NomadVotersMissing",
        WARNING,
        [flat("nomad_cluster_voters.*healthy", 0), flat("nomad_cluster_voters.*health=.healthy", 2)],
    ),
    Case(
        "NomadConflictingViews",
        WARNING,
        [flat(STATE + ".conflicting", 1), flat(STATE + ".ok", 0)],
        has_better_view=True,
    ),
    Case(
        "NomadServerFailed",
        WARNING,
        [flat("nomad_agent_member_status.*agent=.s[12].*s3.*failed", 1), flat("status.*agent=.s[12].*s3.*alive", 0)],
    ),
    Case("NomadServersNotConverging", WARNING, [flat(r"nomad_agent_members\{.*agent=.s3", 2)]),
    Case(
        "NomadRegionLost",
        WARNING,
        [flat("nomad_agent_members.*west.*alive", 0), flat("nomad_agent_members.*west.*failed", 3)],
        delay=3,
    ),
    Case(
        "NomadVersionSkew",
        INFO,
        [
            (r"nomad_agent_info.*agent=.c1.*2\.0\.5", [("stale", 0)]),
            (r"nomad_agent_info.*agent=.c1.*1\.10\.5", [(1, 400)]),
        ],
    ),
    Case("NomadClientsNotReady", WARNING, down("12"), sooner={("NomadNodeDown", WARNING): 2}),
    Case("NomadClientsNotReady", CRITICAL, down("123"), others={("NomadNodeDown", WARNING): 3}),
    Case("NomadNodeDown", WARNING, down("1")),
    Case("NomadNodeDisconnected", WARNING, down("1", "disconnected")),
    Case(
        "NomadClientsIneligible",
        WARNING,
        [("nomad_cluster_nodes.*true", [(1, 200)]), ("nomad_cluster_nodes.*false", [(3, 200)])],
    ),
    Case("NomadClientsUnreachable", WARNING, [flat("nomad_agent_live.*agent=.c1", 0)], delay=8, has_better_view=True),
    Case("NomadNodeFailing", WARNING, [flat("nomad_problem.*agent=.c1.*node_failing", 1)]),
    Case("NomadDriverUnhealthy", WARNING, [flat("nomad_problem.*agent=.c1.*driver_unhealthy", 1)]),
    Case(
        "NomadAgentNotLive",
        WARNING,
        [flat("nomad_agent_live.*agent=.s3", 0), flat("nomad_problem.*agent=.s3.*agent_silent", 1)],
        has_better_view=True,
    ),
    Case("NomadLeaderContactLost", WARNING, not_ready("s2", "leader_contact_lost"), has_better_view=True),
    Case("NomadApplyLag", WARNING, not_ready("s2", "raft_apply_lag"), has_better_view=True),
    Case("NomadGossipUnhealthy", WARNING, [flat("serf_health_score.*agent=.s2", 2)]),
    Case("NomadGossipEncryptionOff", WARNING, [flat("serf_encrypted.*agent=.s2", 0)]),
    Case("NomadAclOff", WARNING, [flat("acl_enabled.*agent=.s2", 0)]),
    Case("NomadCertificateExpiring", WARNING, [flat("nomad_agent_certificate_expiry.*agent=.s2", 6 * 86400)]),
    Case(
        "NomadCertificateExpiring",
        CRITICAL,
        [flat("nomad_agent_certificate_expiry.*agent=.s2", 1)],
        others={("NomadCertificateExpiring", WARNING): 1},
    ),
    Case(
        "NomadAllPollsFailing",
        CRITICAL,
        [flat("last_success", 60 * START), (r"poll_failing.*source=.health", [(1, LENGTH)])],
        delay=1,
        has_better_view=True,
    ),
    Case("NomadExporterTokenExpiring", WARNING, [flat("token_expiry", 2 * 86400)]),
    Case("NomadExporterCertificateExpiring", WARNING, [flat("client_certificate_expiry", 6 * 86400)]),
    Case(
        "NomadExporterCertificateExpiring",
        CRITICAL,
        [flat("client_certificate_expiry", 1)],
        others={("NomadExporterCertificateExpiring", WARNING): 1},
    ),
    Case(
        "NomadExporterStalled",
        CRITICAL,
        [
            (r"verdict_reason.*verdict=.live.*reason=.ok", [("stale", 0)]),
            (r"verdict_reason.*verdict=.live.*exporter_stalled", [(1, LENGTH)]),
        ],
        delay=3,
        others={("NomadExporterStalled", WARNING): 1},
        is_about_exporter=True,
    ),
    Case("NomadPollFailing", WARNING, [(r"poll_failing.*unauthorized", [(1, LENGTH)])], delay=4),
    Case("NomadDiscoveryFailing", CRITICAL, [("discovery_agents", [(0, LENGTH)])]),
    Case("NomadDiscoveryFailing", WARNING, [("discovery_failing", [(1, LENGTH)])]),
    Case("NomadSeedsDown", WARNING, [("answering_seeds", [(0, LENGTH)])]),
    Case("NomadAgentsRefused", WARNING, [("refused_agents", [(1, LENGTH)])]),
    Case("NomadExporterReloadFailed", WARNING, [flat("last_reload_successful", 0)], is_about_exporter=True),
]

_AGENTS = ("s1", "s2", "s3", "c1", "c2", "c3", "c4")


def _about(agent: str) -> str:
    return f'ABOUT,nomad_region="global",agent="{agent}"'


ABSENT_AT_FIRST = (
    *(f'nomad_node_condition{{ABOUT,nomad_region="global",agent="c{number}",condition="lost"}}' for number in "123"),
    'nomad_node_condition{ABOUT,nomad_region="global",agent="c1",condition="disconnected"}',
    'nomad_cluster_nodes{ABOUT,nomad_region="global",status="ready",eligible="false"}',
    'nomad_exporter_discovery_agents{TARGET,nomad_cluster="lab",nomad_region="unknown",state="polled"}',
    'nomad_exporter_discovery_failing{ABOUT,nomad_region="global",reason="refused"}',
    'nomad_exporter_discovery_answering_seeds{ABOUT,nomad_region="global"}',
    'nomad_exporter_discovery_refused_agents{ABOUT,nomad_region="global",reason="not_allowed"}',
    'nomad_agent_info{ABOUT,agent="c1",member="c1",nomad_region="global",role="client",version="1.10.5"}',
    'nomad_agent_verdict_reason{ABOUT,agent="s2",verdict="ready",reason="leader_contact_lost"}',
    'nomad_agent_verdict_reason{ABOUT,agent="s2",verdict="ready",reason="raft_apply_lag"}',
    *(
        f'nomad_agent_verdict_reason{{ABOUT,agent="{agent}",verdict="live",reason="exporter_stalled"}}'
        for agent in _AGENTS
    ),
    'nomad_exporter_poll_failing{ABOUT,agent="s2",source="self",reason="unauthorized"}',
    'nomad_exporter_poll_failing{ABOUT,agent="c1",source="self",reason="unauthorized"}',
    *(f'nomad_exporter_poll_failing{{ABOUT,agent="{agent}",source="health",reason="proxy"}}' for agent in _AGENTS),
    *(problem(_about(f"c{number}"), "node_lost") for number in "123"),
    problem('ABOUT,nomad_region="global"', "leader_flapping"),
    problem(_about("c1"), "node_disconnected"),
    problem(_about("c1"), "node_failing"),
    problem(_about("c1"), "driver_unhealthy", driver="docker"),
    problem(_about("s2"), "agent_not_ready", member="s2", cause="leader_contact_lost"),
    problem(_about("s2"), "agent_not_ready", member="s2", cause="raft_apply_lag"),
    problem(_about("s3"), "agent_silent", member="s3"),
    problem(_about("s1"), "agent_silent", member="s1", cause="recurring", nomad_fault="servers"),
    problem('ABOUT,nomad_region="global"', "jobs_token_expiring"),
    problem('ABOUT,nomad_region="unknown"', "problems_unknown"),
)
"""Series that only appear during an incident."""


def healthy(instance: str = "e1:9441", minutes: float = 2 * LENGTH) -> Series:
    """Return the series of an exporter that sees no fault."""
    target = f'job="nomad",instance="{instance}"'
    about = f'{target},nomad_cluster="prod"'
    absent: Series = {
        key.replace("ABOUT", about).replace("TARGET", target): [(None, minutes)] for key in ABSENT_AT_FIRST
    }
    return {**cluster(instance=instance, minutes=minutes), **absent}
