"""The routes and inhibit rules for Alertmanager: one fault is one notification, and hides no other fault."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Iterator, Sequence
from operator import itemgetter
from pathlib import Path

import pytest
import yaml

from tests.support.alertmanager import CONFIG, TEMPLATE, Alertmanager, Labels, receiver_of, running_alertmanager
from tests.support.real_tools import require_tool
from tests.support.waiting import eventually, eventually_equal
from tools.rules import SHARED_BY_JOBS, load_alerts, load_job_alerts

DOCS = CONFIG.parents[1] / "docs"
GUIDE = (DOCS / "guide/alerts.md").read_text()
REFERENCE = (DOCS / "reference/prometheus.md").read_text()
CLUSTER = {"nomad_cluster": "prod", "nomad_region": "eu"}
OURS = 'alert_source="nomad-exporter"'


@pytest.fixture(scope="module")
def config(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return our configuration with the documented route for the team shop, at the place that its comment shows."""
    [documented] = re.findall(r"```yaml\n(- matchers: \[meta_team.*?)```", GUIDE, re.DOTALL)
    text = CONFIG.read_text()
    for line in documented.splitlines():
        assert text.count(f"# {line}\n") == 1
        text = text.replace(f"# {line}\n", f"{line}\n")
    file = tmp_path_factory.mktemp("alertmanager") / CONFIG.name
    file.write_text(text.replace("\nreceivers:\n", "\nreceivers:\n  - name: shop\n"))
    return file


@pytest.fixture(scope="module")
def alertmanager(config: Path) -> Iterator[Alertmanager]:
    with running_alertmanager(config.parent, config) as started:
        yield started


@pytest.fixture
def scope(request: pytest.FixtureRequest) -> Labels:
    """Return a label that keeps the alerts of one test apart from those of the others."""
    return {"cluster": re.sub(r"\W", "_", request.node.name)}


def alert(name: str, severity: str = "warning", **labels: str) -> Labels:
    """Return an alert from an exporter about the region prod/eu. An empty value removes a label."""
    everything = {"alertname": name, "severity": severity, "alert_source": "nomad-exporter", "job": "nomad", **CLUSTER}
    return {label: value for label, value in (everything | labels).items() if value}


def of_servers(name: str, severity: str = "warning", **labels: str) -> Labels:
    return alert(name, severity, nomad_fault="servers", **labels)


def of_server(name: str, server: str = "s1") -> Labels:
    return of_servers(name, agent=server, member=server)


def of_clients(name: str, severity: str = "warning", **labels: str) -> Labels:
    return alert(name, severity, nomad_fault="clients", **labels)


def of_job(name: str, severity: str = "warning", **labels: str) -> Labels:
    """Return an alert about a fault of the job shop/web itself, unless ``labels`` say otherwise."""
    return alert(name, severity, **{"nomad_fault": "job", "nomad_namespace": "shop", "nomad_job": "web", **labels})


def from_telemetry(name: str, severity: str = "warning", **labels: str) -> Labels:
    return of_job(name, severity, job="", nomad_fault="", **labels)


def foreign(labels: Labels) -> Labels:
    """Return an alert of somebody else's rule, with the same name and labels as ours."""
    return {label: value for label, value in labels.items() if label != "alert_source"}


NO_LEADER = of_servers("NomadNoLeader", "critical")
NO_QUORUM = of_servers("NomadQuorumLost", "critical")
DEAD_SERVER = of_server("NomadAgentNotLive")
FAILED_SERVER = of_servers("NomadServerFailed", member="s1")
NO_TOLERANCE = of_servers("NomadNoFailureTolerance")
MOST_CLIENTS = of_clients("NomadClientsNotReady", "critical")
SOME_CLIENTS = of_clients("NomadClientsNotReady")
NODE_DOWN = of_clients("NomadNodeDown", agent="c1")
DISCONNECTED = of_clients("NomadNodeDisconnected", agent="c1")
SILENT_CLIENT = of_clients("NomadAgentNotLive", agent="c1", member="c1")
STALLED = alert("NomadSchedulingStalled", nomad_fault="scheduler")
WAITING_EVALUATIONS = alert("NomadEvaluationsWaiting", job="")
NO_EXPORTER = alert("NomadExporterDown", "critical", nomad_cluster="", nomad_region="")
UNREAD = alert("NomadJobsUnread")
JOB_DOWN = of_job("NomadJobDown")
CRITICAL_JOB_DOWN = of_job("NomadJobDown", "critical")
OUT_OF_MEMORY = from_telemetry("NomadTaskOutOfMemory", task_group="api", task="app")
RESTARTING = {**OUT_OF_MEMORY, "alertname": "NomadTaskRestarting"}

INHIBITED = {
    "critical alert, warning": (MOST_CLIENTS, SOME_CLIENTS),
    "every poll, one reason": (alert("NomadAllPollsFailing", "critical"), alert("NomadPollFailing", reason="proxy")),
    "every poll, unread jobs": (alert("NomadAllPollsFailing", "critical"), UNREAD),
    "no exporter, one exporter": (NO_EXPORTER, {**NO_EXPORTER, "severity": "warning", "instance": "e1"}),
    "no quorum, no leader": (NO_QUORUM, NO_LEADER),
    "no leader, queued allocations": (NO_LEADER, from_telemetry("NomadAllocationsQueued")),
    "stalled scheduling, waiting evaluations": (STALLED, WAITING_EVALUATIONS),
    "out of memory, restarts": (OUT_OF_MEMORY, RESTARTING),
}

KEPT = {
    "one failing poll, unread jobs": (alert("NomadPollFailing", reason="tls"), UNREAD),
    "no exporter, held alert": (NO_EXPORTER, SILENT_CLIENT),
    "no quorum, dead server": (NO_QUORUM, DEAD_SERVER),
    "no quorum, dead client": (NO_QUORUM, NODE_DOWN),
    "no quorum, silent client": (NO_QUORUM, SILENT_CLIENT),
    "no quorum, unreachable clients": (NO_QUORUM, alert("NomadClientsUnreachable")),
    "no leader, expired certificate": (NO_LEADER, alert("NomadCertificateExpiring", "critical", agent="s1")),
    "no leader, failing allocations": (NO_LEADER, from_telemetry("NomadAllocationsFailing")),
    "dead server, another failed": (DEAD_SERVER, {**FAILED_SERVER, "member": "s2"}),
    "dead server, another lags": (DEAD_SERVER, of_server("NomadApplyLag", "s2")),
    "dead server, hanging leader": (DEAD_SERVER, of_servers("NomadLeaderHangs", "critical")),
    "silent client, no tolerance": (SILENT_CLIENT, NO_TOLERANCE),
    "dead client, most clients": (NODE_DOWN, MOST_CLIENTS),
    "most clients, dead server": (MOST_CLIENTS, DEAD_SERVER),
    "dead client, another disconnected": (NODE_DOWN, {**DISCONNECTED, "agent": "c2"}),
    "out of memory, restarts of another task": (OUT_OF_MEMORY, {**RESTARTING, "task": "proxy"}),
    "certificate of another agent": (
        alert("NomadCertificateExpiring", "critical", agent="s1"),
        alert("NomadCertificateExpiring", agent="s2"),
    ),
    "certificate of a namesake": (
        alert("NomadCertificateExpiring", "critical", agent="ubuntu", member="c1"),
        alert("NomadCertificateExpiring", agent="ubuntu", member="c2"),
    ),
    "critical job, another job": (CRITICAL_JOB_DOWN, of_job("NomadJobDown", nomad_job="cart")),
    "critical job, another namespace": (CRITICAL_JOB_DOWN, of_job("NomadJobDown", nomad_namespace="dev")),
    "job down, another job degraded": (JOB_DOWN, of_job("NomadJobDegraded", nomad_job="cart")),
    "job down, more severe alert": (JOB_DOWN, of_job("NomadJobDegraded", "critical")),
    "job down, another fault": (of_job("NomadJobDown", nomad_fault="clients"), of_job("NomadDeploymentFailed")),
}

ABOUT_A_JOB = [
    (rule["alert"], rule["labels"]["severity"])
    for rule in load_job_alerts()
    if rule["alert"] not in ("NomadJobsUnread", "NomadJobsIncomplete", "NomadNoRoomForLoss", *SHARED_BY_JOBS)
]
"""The name and the severity of each alert about the state of one job."""


def assert_sent(alertmanager: Alertmanager, scope: Labels, kept: Sequence[Labels], inhibited: Sequence[Labels]) -> None:
    """Let alerts fire in a scope of their own, and assert which of them Alertmanager inhibits."""
    alertmanager.send([{**scope, **labels} for labels in (*kept, *inhibited)])

    def is_right() -> bool:
        active = alertmanager.active()
        are_kept = all({**scope, **labels} in active for labels in kept)
        return are_kept and not any({**scope, **labels} in active for labels in inhibited)

    # Alertmanager learns of a cause a moment after it has accepted the alerts.
    eventually(is_right)


@pytest.mark.parametrize(("cause", "effect"), INHIBITED.values(), ids=INHIBITED)
def test_cause_inhibits_its_effect_only_in_its_own_cluster(
    alertmanager: Alertmanager, scope: Labels, cause: Labels, effect: Labels
) -> None:
    others = [foreign(effect), {**effect, "cluster": f"beside {scope['cluster']}"}]
    others += [{**effect, label: "other"} for label in CLUSTER if label in cause]

    assert_sent(alertmanager, scope, kept=[cause, *others], inhibited=[effect])


@pytest.mark.parametrize(("first", "second"), KEPT.values(), ids=KEPT)
def test_alerts_about_different_things_are_both_sent(
    alertmanager: Alertmanager, scope: Labels, first: Labels, second: Labels
) -> None:
    assert_sent(alertmanager, scope, kept=[first, second], inhibited=[])


@pytest.mark.parametrize("cause", [NO_QUORUM, NO_LEADER, NODE_DOWN, STALLED], ids=lambda cause: cause["alertname"])
def test_no_cause_inhibits_the_state_of_a_job(alertmanager: Alertmanager, scope: Labels, cause: Labels) -> None:
    fault = cause["nomad_fault"]
    jobs = [of_job(name, severity, nomad_job=name + severity, nomad_fault=fault) for name, severity in ABOUT_A_JOB]

    assert_sent(alertmanager, scope, kept=[cause, *jobs], inhibited=[])


GUESSES = (
    "NomadAllocationsQueued",
    "NomadAllocationsPending",
    "NomadAllocationsFailing",
    "NomadTaskRestarting",
    "NomadTaskOutOfMemory",
)

FAULTS_OF_A_JOB = [(name, severity) for name, severity in ABOUT_A_JOB if name != "NomadDeploymentAwaitsPromotion"]


@pytest.mark.parametrize(("name", "severity"), FAULTS_OF_A_JOB)
def test_state_of_a_job_inhibits_the_guesses_about_that_job_unless_they_are_more_severe(
    alertmanager: Alertmanager, scope: Labels, name: str, severity: str
) -> None:
    inhibited = [from_telemetry(guess) for guess in GUESSES]
    others = [{**inhibited[0], label: "other"} for label in ("nomad_job", "nomad_namespace", "nomad_region")]
    kept = [of_job(name, severity, meta_team="shop"), *others]
    critical_guess = from_telemetry("NomadTaskRestarting", "critical", task="db")
    if severity == "critical":
        inhibited.append(critical_guess)
    else:
        kept.append(critical_guess)

    assert_sent(alertmanager, scope, kept, inhibited)


def test_alert_without_labels_inhibits_nothing(alertmanager: Alertmanager, scope: Labels) -> None:
    """A label that is missing on both sides counts as equal."""
    missing = {"job": "", "nomad_cluster": "", "nomad_region": ""}
    kept = [alert(name, "critical", **missing) for name in ("NomadQuorumLost", "NomadNoLeader")]

    assert_sent(alertmanager, scope, kept, inhibited=[])


def twenty_jobs(fault: str) -> list[Labels]:
    """Return the alerts of jobs that share a fault. Four are critical, and one of those and two others have a team."""
    labels = [("critical", "")] * 3 + [("critical", "shop")] + [("warning", "shop")] * 2 + [("warning", "")] * 14
    names = ("NomadJobDown", "NomadJobDegraded", "NomadJobUnplaceable")
    return [
        of_job(names[number % 3], severity, nomad_job=f"job-{number}", nomad_fault=fault, meta_team=team)
        for number, (severity, team) in enumerate(labels)
    ]


BROKEN_DRIVER = alert("NomadDriverUnhealthy", nomad_fault="drivers", driver="docker")
SEALED_VAULT = alert("NomadDependencyFailing", nomad_fault="vault")
SLOW_SYMPTOMS = [NO_TOLERANCE, of_servers("NomadVotersMissing"), of_servers("NomadServersNotConverging")]
FOR_PAGER_AND_TEAM = [("pager", 4), ("shop", 3)]

NOTIFICATIONS = {
    "dead client": ([NODE_DOWN, *twenty_jobs("clients")], [*FOR_PAGER_AND_TEAM, ("tickets", 15)]),
    "broken driver": ([BROKEN_DRIVER, *twenty_jobs("drivers")], [*FOR_PAGER_AND_TEAM, ("tickets", 15)]),
    "paused scheduler": ([STALLED, *twenty_jobs("scheduler")], [*FOR_PAGER_AND_TEAM, ("tickets", 15)]),
    "sealed Vault": ([SEALED_VAULT, *twenty_jobs("vault")], [*FOR_PAGER_AND_TEAM, ("tickets", 15)]),
    "sealed Vault and dead registry": (
        [
            SEALED_VAULT,
            alert("NomadDependencyFailing", nomad_fault="registry"),
            {**JOB_DOWN, "nomad_fault": "registry"},
        ],
        [("tickets", 1), ("tickets", 2)],
    ),
    "full cluster": (twenty_jobs("capacity"), [*FOR_PAGER_AND_TEAM, ("tickets", 14)]),
    "dead server": ([DEAD_SERVER], [("tickets", 1)]),
    "server that has left": (SLOW_SYMPTOMS, [("tickets", 3)]),
    "lost quorum": (
        [NO_QUORUM, NO_LEADER, DEAD_SERVER, of_server("NomadAgentNotLive", "s2")],
        [("pager", 1), ("tickets", 2)],
    ),
    "most clients": (
        [MOST_CLIENTS, NODE_DOWN, of_job("NomadJobDown", "critical", nomad_fault="clients")],
        [("pager", 2), ("tickets", 1)],
    ),
    "job and its telemetry": ([JOB_DOWN, OUT_OF_MEMORY], [("tickets", 1)]),
    "full cluster, seen only in the telemetry": (
        [from_telemetry("NomadAllocationsQueued", nomad_job=job) for job in "abc"],
        [("tickets", 3)],
    ),
    "two jobs": ([JOB_DOWN, of_job("NomadJobDown", nomad_job="cart")], [("tickets", 1)] * 2),
    "two jobs of a team": (
        [of_job("NomadJobDown", nomad_job=job, meta_team="shop") for job in "ab"],
        [("shop", 1)] * 2,
    ),
    "dead client and dead server": ([NODE_DOWN, DEAD_SERVER], [("tickets", 1)] * 2),
    "two regions": ([NODE_DOWN, {**NODE_DOWN, "nomad_region": "us"}], [("tickets", 1)] * 2),
    "two certificates and a disk": (
        [*(alert("NomadCertificateExpiring", agent=agent) for agent in "ab"), alert("NomadNodeDiskLow", job="")],
        [("tickets", 1), ("tickets", 2)],
    ),
    "no exporter": ([NO_EXPORTER], [("pager", 1)]),
    "note about a job": ([from_telemetry("NomadTaskRestarting", "info")], [("nobody", 1)]),
}
"""The alerts of an incident, and the receiver and the number of alerts of each notification."""


@pytest.mark.parametrize(("alerts", "expected"), NOTIFICATIONS.values(), ids=NOTIFICATIONS)
def test_fault_is_one_notification_for_each_receiver(
    alertmanager: Alertmanager, scope: Labels, alerts: Sequence[Labels], expected: Sequence[tuple[str, int]]
) -> None:
    alertmanager.send([{**scope, **labels} for labels in alerts])

    def notifications() -> list[tuple[str, int]]:
        return sorted((receiver, len(members)) for receiver, members in alertmanager.groups(scope["cluster"]))

    eventually_equal(notifications, expected)


@pytest.mark.parametrize(("matcher", "wait"), [('nomad_job!=""', "5s"), ('nomad_fault=~"servers|clients', "20s")])
def test_first_warning_is_early_and_later_messages_outwait_the_resends_of_prometheus(matcher: str, wait: str) -> None:
    [ours] = yaml.safe_load(CONFIG.read_text())["route"]["routes"]
    [route] = [route for route in ours["routes"] if route.get("matchers", [""])[0].startswith(matcher)]

    for receiver in route["routes"]:
        inherited = ours | route | receiver
        assert (inherited["group_wait"], inherited["group_interval"]) == (wait, "90s")


def test_routes_and_inhibit_rules_match_only_our_alerts() -> None:
    config = yaml.safe_load(CONFIG.read_text())
    lists = [route["matchers"] for route in config["route"]["routes"]]
    lists += [rule[side] for rule in config["inhibit_rules"] for side in ("source_matchers", "target_matchers")]

    assert [matchers for matchers in lists if OURS not in matchers] == []


@pytest.mark.parametrize(
    ("page", "command"),
    [
        ("guide/getting-started.md", "alert add"),
        ("reference/prometheus.md", "--config.file=alertmanager.yml"),
    ],
)
def test_documented_test_alert_reaches_the_pager(page: str, command: str) -> None:
    [words] = re.findall(rf"amtool .*{command} ([^`\n]+)", (DOCS / page).read_text())

    assert receiver_of(dict(word.split("=") for word in words.split())) == "pager"


def test_documented_silence_covers_one_job_and_nothing_else(alertmanager: Alertmanager, scope: Labels) -> None:
    [command] = re.findall(r"^amtool \S+ (silence add .*?)\n```", GUIDE, re.DOTALL | re.MULTILINE)
    arguments = shlex.split(command.replace("\\\n", ""))
    payments = {**scope, "nomad_cluster": "production", "nomad_job": "payments"}
    down = of_job("NomadJobDown", "critical", **payments)
    about_the_job = [down, OUT_OF_MEMORY | payments | {"nomad_region": "us"}]
    about_others = [
        down | {"nomad_job": "payments-v2"},
        down | {"nomad_namespace": "default"},
        down | {"nomad_cluster": "staging"},
        NODE_DOWN | scope | {"nomad_cluster": "production"},
        foreign(down),
    ]

    subprocess.run([require_tool("amtool"), f"--alertmanager.url={alertmanager.url}", *arguments], check=True)
    alertmanager.send([*about_the_job, *about_others])

    def silenced() -> list[Labels]:
        return sorted(alertmanager.silenced(), key=itemgetter("alertname"))

    eventually_equal(silenced, about_the_job)


def test_documented_grouping_makes_a_fault_one_notification_with_other_routes(tmp_path: Path, scope: Labels) -> None:
    [line] = re.findall(r"^ *(group_by: .*)$", GUIDE, re.MULTILINE)
    route = {"receiver": "all", **yaml.safe_load(line)}
    file = tmp_path / "own.yml"
    file.write_text(yaml.safe_dump({"route": route, "receivers": [{"name": "all"}]}))
    alerts = [NO_QUORUM, DEAD_SERVER, NODE_DOWN, *twenty_jobs("clients")]

    with running_alertmanager(tmp_path, file) as own:
        own.send([{**scope, **labels} for labels in alerts])

        eventually_equal(lambda: sorted(len(members) for _, members in own.groups(scope["cluster"])), [2, 21])


def test_inhibit_rules_are_few_enough_to_merge() -> None:
    assert len(yaml.safe_load(CONFIG.read_text())["inhibit_rules"]) <= 8


def test_amtool_accepts_the_files() -> None:
    done = subprocess.run([require_tool("amtool"), "check-config", CONFIG], capture_output=True, text=True)

    assert (done.returncode, done.stderr) == (0, "")
    assert yaml.safe_load(CONFIG.read_text())["templates"] == [TEMPLATE.name]


def test_configuration_and_manual_name_only_existing_alerts() -> None:
    named = set(re.findall(r"Nomad[A-Z]\w+", CONFIG.read_text() + GUIDE + REFERENCE))
    named.remove("NomadTestCritical")  # The reader loads this rule to test a notification.

    assert named <= {alert["alert"] for alert in load_alerts()}
