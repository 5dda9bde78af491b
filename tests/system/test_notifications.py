"""What Alertmanager sends to Slack with our template, alone and after the documented merge into a stock file."""

from __future__ import annotations

import contextlib
import html
import re
import shutil
import subprocess
import textwrap
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.support.alertmanager import (
    CONFIG,
    TEMPLATE,
    Alertmanager,
    Slack,
    receiver_of,
    running_alertmanager,
    running_slack,
)
from tests.support.real_tools import require_file, require_tool, skip_or_fail
from tests.support.waiting import eventually, eventually_equal

DOCS = CONFIG.parents[1] / "docs"
MANUAL = (DOCS / "guide/alerts.md").read_text()

Alert = dict[str, Any]


def documented_receivers(page: str) -> list[dict[str, Any]]:
    """Return the receivers of the page's example with Slack."""
    blocks = re.findall(r"```yaml\n(receivers:\n.+?)```", (DOCS / page).read_text(), re.DOTALL)
    [block] = [block for block in blocks if "slack_configs" in block]
    return yaml.safe_load(block)["receivers"]


[SLACK_CONFIG] = documented_receivers("guide/getting-started.md")[0]["slack_configs"]


@contextlib.contextmanager
def notifying(folder: Path, text: str, slack: Slack) -> Iterator[Alertmanager]:
    """Run a configuration almost without waits, and replace all its receivers by ones that send to the mock."""
    config = yaml.safe_load(re.sub(r"(group_wait|group_interval): \w+", r"\1: 100ms", text))
    config["route"].update(group_wait="100ms", group_interval="100ms")
    for receiver in config["receivers"]:
        name = receiver["name"]
        options = SLACK_CONFIG if name in ("pager", "tickets") else {}
        receiver.clear()
        receiver.update(name=name, slack_configs=[{**options, "api_url": slack.url}])
    file = folder / "to-mock.yml"
    file.write_text(yaml.safe_dump(config))
    with running_alertmanager(folder, file) as started:
        yield started


@pytest.fixture
def slack() -> Iterator[Slack]:
    with running_slack() as started:
        yield started


@pytest.fixture
def alertmanager(tmp_path: Path, slack: Slack) -> Iterator[Alertmanager]:
    shutil.copy(TEMPLATE, tmp_path)
    with notifying(tmp_path, CONFIG.read_text(), slack) as started:
        yield started


def minutes_ago(minutes: int) -> str:
    return (datetime.now(UTC) - timedelta(minutes=minutes)).isoformat()


def alert(name: str, summary: str, age: int = 5, **labels: str) -> Alert:
    """Return a warning about prod/eu that has fired for ``age`` minutes."""
    common = {"alert_source": "nomad-exporter", "severity": "warning", "nomad_cluster": "prod", "nomad_region": "eu"}
    annotations = {"summary": summary, "description": f"Advice for {name}.", "runbook_url": f"http://r/#{name}"}
    annotations["exporter_url"] = "http://e"
    return {"labels": {"alertname": name, **common, **labels}, "annotations": annotations, "startsAt": minutes_ago(age)}


def dead_client(name: str, age: int = 5) -> Alert:
    return alert("NomadNodeDown", f"Client {name} is down.", age, agent=name, nomad_fault="clients")


def job_down(job: str, fault: str, age: int = 5, **labels: str) -> Alert:
    labels = {"nomad_namespace": "shop", "nomad_job": job, "nomad_fault": fault, **labels}
    return alert("NomadJobDown", f"Job shop/{job} is down.", age, **labels)


def ended(firing: Alert) -> Alert:
    return {**firing, "endsAt": minutes_ago(0)}


def over(firing: Alert) -> Alert:
    """Return an alert that still fires, although its problem has ended."""
    summary = firing["annotations"]["summary"]
    return annotated(firing, summary=f" Ended: {summary[:1].lower()}{summary[1:]}")


def annotated(firing: Alert, **annotations: str) -> Alert:
    return {**firing, "annotations": firing["annotations"] | annotations}


def test_new_fault_is_not_called_partly_over_beside_an_earlier_fault(alertmanager: Alertmanager, slack: Slack) -> None:
    earlier = {**job_down("a", "clients", age=9), "endsAt": minutes_ago(5)}
    alertmanager.post([dead_client("c1", age=1)])
    slack.wait_for("[WARNING] Client c1 is down")

    alertmanager.post([earlier])

    eventually_equal(lambda: [message["title"] for message in slack.messages], ["[WARNING] Client c1 is down"] * 2)


def test_all_clear_names_the_job_that_was_repaired_last(alertmanager: Alertmanager, slack: Slack) -> None:
    first, last = job_down("a", "capacity", age=9), job_down("b", "capacity")
    alertmanager.post([last])
    slack.wait_for("[WARNING] Job shop/b is down")

    alertmanager.post([{**first, "endsAt": minutes_ago(3)}, ended(last)])

    eventually(lambda: slack.messages[-1]["title"].startswith("[ENDED] Job shop/b "))


def test_dead_client_is_the_title_and_comes_before_its_jobs(alertmanager: Alertmanager, slack: Slack) -> None:
    alertmanager.post([*(job_down(job, "clients", age=1) for job in "abc"), dead_client("c1")])

    message = slack.wait_for("[WARNING] Client c1 is down (and alerts for 3 jobs)")

    assert message["fallback"] == message["title"]
    assert not message.get("title_link")
    assert message["text"].splitlines() == [
        "NomadNodeDown: Client c1 is down.",
        "Status: http://e/?region=eu&cluster=prod&agent=c1",
        "Runbook: http://r/#NomadNodeDown",
        "Advice for NomadNodeDown.",
        "",
        "NomadJobDown: Job shop/a is down.",
        "Runbook: http://r/#NomadJobDown",
        "Advice for NomadJobDown.",
        "",
        "NomadJobDown: Job shop/b is down.",
        "NomadJobDown: Job shop/c is down.",
    ]


OF_TELEMETRY = alert("NomadTaskSlow", "A task is slow.", age=1, nomad_namespace="shop", nomad_job="web")

TITLES = {
    "[WARNING] 12 jobs of prod/eu find no client with free resources": [
        job_down(f"job-{number}", "capacity") for number in range(12)
    ],
    "[WARNING] 2 jobs of eu find no client with free resources": [
        job_down(job, "capacity", nomad_cluster="eu") for job in "ab"
    ],
    "[ENDING] “job shop/web is down in eu” is no longer reported": [over(job_down("web", "job", nomad_cluster="eu"))],
    "[ENDING] “job shop/web is down in prod” is no longer reported": [
        over(job_down("web", "job", nomad_region="unknown"))
    ],
    "[ENDING] “server s1 does not respond in prod/eu” is no longer reported": [
        over(alert("NomadAgentNotLive", "s1 does not respond.", agent="s1", member="s1.eu", nomad_fault="servers"))
    ],
    "[ENDING] “work waits for the scheduler of prod/eu” is no longer reported": [
        over(alert("NomadSchedulingStalled", "Work waits for the scheduler of prod/eu, again and again."))
    ],
    "[ENDING] “job a&b&c&d…” is no longer reported": [over(alert("NomadJobDown", "Job a&b&c&d&e is down."))],
    "[WARNING] Job shop/big is down": [job_down("big", "capacity")],
    "[WARNING] Client c2 is down (and 2 more)": [dead_client("c1"), dead_client("c2", 1), dead_client("c3")],
    "[WARNING] Partly over. Still open: Client c2 is down (and 1 more, and alerts for 1 job)": [
        dead_client("c1"),
        dead_client("c2", 1),
        job_down("web", "clients"),
        job_down("web", "clients", alertname="NomadPeriodicJobFailed"),
        over(job_down("repaired", "clients")),
    ],
    "[WARNING] Job shop/b is down (and 1 more)": [job_down("a", "clients"), job_down("b", "clients", age=1)],
    "[WARNING] Job shop/web is down (and 1 more)": [job_down("web", "job"), OF_TELEMETRY],
    "[CRITICAL berlin] Job shop/web is down": [job_down("web", "clients", severity="critical", cluster="berlin")],
    "[WARNING] Server s1.eu does not respond: no other server may stop": [
        alert("NomadAgentNotLive", " Server s1.eu does not respond: no other server may stop. It came back twice. ")
    ],
    "[WARNING] Partly over. Still open: Job shop/web is down": [over(dead_client("c1")), job_down("web", "clients")],
    "[WARNING] Partly over. Still open: 2 jobs of prod/eu find no client with free resources": [
        over(job_down("a", "capacity")),
        *(job_down(job, "capacity") for job in "bc"),
    ],
    "[WARNING] Job shop/worse is down": [
        over(job_down("worse", "job", alertname="NomadJobDegraded")),
        job_down("worse", "job"),
    ],
    "[ENDING] “client c1 is down in prod/eu” is no longer reported (and alerts for 1 job)": [
        over(dead_client("c1")),
        over(job_down("web", "clients")),
    ],
    "[ENDING] “cluster prod/eu has no quorum” is no longer reported": [
        over(alert("NomadNoLeader", "Cluster prod/eu has no leader.", age=1, nomad_fault="servers", job="other")),
        over(alert("NomadQuorumLost", "Cluster prod/eu has no quorum.", nomad_fault="servers")),
    ],
    f"[WARNING] Job web is down in prod: {'x' * 60}": [
        alert("NomadJobDown", f"Job default/web is down in prod/global: {'x' * 60}.")
    ],
    "[FIRING] DiskFull": [{"labels": {"alertname": "DiskFull"}}],
}


@pytest.mark.parametrize("title", TITLES)
def test_title_names_the_problem(alertmanager: Alertmanager, slack: Slack, title: str) -> None:
    alertmanager.post(TITLES[title])

    slack.wait_for(title)


def test_ended_alert_neither_reassures_nor_repeats_its_summary(alertmanager: Alertmanager, slack: Slack) -> None:
    client, job = dead_client("c1"), job_down("web", "clients")
    alertmanager.post([client, job])
    slack.wait_for("[WARNING] Client c1 is down (and alerts for 1 job)")

    alertmanager.post([ended(client)])
    partly = slack.wait_for("[WARNING] Partly over. Still open: Job shop/web is down")
    alertmanager.post([ended(job)])
    wholly = slack.wait_for("[ENDED] Job shop/web in prod/eu: “job down” is no longer reported")

    assert partly["text"].endswith("\n\nClient c1 in prod/eu: “node down” is no longer reported.\n")
    assert wholly["text"].splitlines() == [
        "Job shop/web in prod/eu: “job down” is no longer reported.",
        "Status: http://e/?region=eu&cluster=prod&namespace=shop&job=web",
    ]


def test_all_clear_quotes_and_counts_each_job_once(alertmanager: Alertmanager, slack: Slack) -> None:
    names = ("NomadJobDown", "NomadJobDegraded")
    jobs = [job_down(f"job-{number}", "clients", alertname=name) for number in range(20) for name in names]
    alertmanager.post([over(each) for each in (dead_client("c1"), *jobs)])

    message = slack.wait_for("[ENDING] “client c1 is down in prod/eu” is no longer reported (and alerts for 20 jobs)")

    listed = re.findall(r"^“job shop/(.+) is down in prod/eu” is no longer reported\.$", message["text"], re.MULTILINE)
    assert len(set(listed)) == len(listed) == 14
    assert "\nThe same holds for 6 more.\n" in message["text"]


def test_all_clear_about_an_exporter_says_that_it_may_be_missing(alertmanager: Alertmanager, slack: Slack) -> None:
    down = alert("NomadExporterDown", "No exporter.", job="nomad", nomad_cluster="", nomad_region="")
    alertmanager.post([down])
    warning = slack.wait_for("[WARNING] No exporter")

    alertmanager.post([ended(down)])
    all_clear = slack.wait_for("[ENDED] Scrape job nomad: “exporter down” is no longer reported")

    assert "still missing" not in warning["text"]
    assert "After a day, this alert can also end although the exporter is still missing." in all_clear["text"]


def held(firing: Alert, last_words: str = "") -> Alert:
    """Return an alert that no exporter has judged for hours."""
    summary = f"{firing['annotations']['summary']} An exporter last saw this 2h 59m 45s ago.{last_words}"
    return annotated(firing, summary=summary)


def lost_exporter(hours: int) -> Alert:
    return alert("NomadExporterDown", "No exporter.", 60 * hours - 5, job="nomad", nomad_cluster="", nomad_region="")


NOBODY_CAN_TELL = " Nobody can tell any more whether this is over."
EXPORTER_UNKNOWN = (
    "[UNKNOWN] Scrape job nomad: “exporter down” has ended, but nobody can tell from that whether it is over"
)
QUOTED = "[ENDED] “client c1 is down in prod/eu” is no longer reported"

LAST_TITLES = {
    "hold has run out": (
        held(dead_client("c1"), NOBODY_CAN_TELL),
        "[UNKNOWN] Client c1 in prod/eu: nobody can tell any more whether “node down” is over",
    ),
    "successor has judged": (
        held(dead_client("c1")),
        "[ENDED] Client c1 in prod/eu: “node down” is no longer reported",
    ),
    "end was seen long ago": (held(over(dead_client("c1"))), QUOTED),
    "end was seen before the hold": (held(over(dead_client("c1")), NOBODY_CAN_TELL), QUOTED),
    "removed exporter": (lost_exporter(25), EXPORTER_UNKNOWN),
    "target that Consul has reaped": (lost_exporter(72), EXPORTER_UNKNOWN),
    "exporter within a day": (lost_exporter(23), "[ENDED] Scrape job nomad: “exporter down” is no longer reported"),
}


@pytest.mark.parametrize(("firing", "title"), LAST_TITLES.values(), ids=LAST_TITLES)
def test_only_an_end_on_evidence_is_an_all_clear(
    alertmanager: Alertmanager, slack: Slack, firing: Alert, title: str
) -> None:
    alertmanager.post([firing])
    eventually(lambda: slack.messages)

    alertmanager.post([ended(firing)])

    assert slack.wait_for(title)["text"].startswith(title.partition("] ")[2])


def test_hold_that_runs_out_is_no_partial_repair(alertmanager: Alertmanager, slack: Slack) -> None:
    job = held(job_down("web", "clients"), NOBODY_CAN_TELL)
    alertmanager.post([dead_client("c1"), job])
    slack.wait_for("[WARNING] Client c1 is down (and alerts for 1 job)")
    slack.messages.clear()  # Alertmanager may have sent the client's alert before it had taken in the job's.

    alertmanager.post([ended(job)])

    assert "nobody can tell any more" in slack.wait_for("[WARNING] Client c1 is down")["text"]


WEB = job_down("web", "job")

FIRST_LINKS = {
    "http://e/?region=eu&cluster=prod&namespace=shop&job=a%2Fb%26c%23%2B%20%C3%A9": [job_down("a/b&c#+ é", "job")],
    "http://e/?region=eu&cluster=prod&agent=newest": [dead_client("c1"), dead_client("newest", age=1)],
    "http://e/": [alert("NomadQuorumLost", "No quorum.")],
    "https://proxy/nomad/?region=eu&cluster=prod&namespace=shop&job=web": [
        annotated(WEB, exporter_url="", runbook_url="https://proxy/nomad/runbooks#NomadJobDown")
    ],
    "http://wiki/jobs": [annotated(WEB, exporter_url="", runbook_url="http://wiki/jobs")],
}


@pytest.mark.parametrize("link", FIRST_LINKS)
def test_first_link_is_about_the_subject_of_the_title(alertmanager: Alertmanager, slack: Slack, link: str) -> None:
    alertmanager.post(FIRST_LINKS[link])

    eventually_equal(lambda: [re.search(r"http\S+", message["text"])[0] for message in slack.messages[-1:]], [link])


@pytest.mark.parametrize("end", [ended, lambda job: ended(over(job))], ids=["named", "quoted"])
@pytest.mark.parametrize("filler", ["y", "&", "é"])
def test_text_is_bounded_and_counts_what_it_leaves_out(alertmanager, slack, filler, end) -> None:
    texts = dict.fromkeys(["summary", "description", "runbook_url"], filler * 5000)
    jobs = [annotated(job_down(f"{number}{filler * 200}", "capacity"), **texts) for number in range(100)]
    alertmanager.post(jobs)
    text = slack.wait_for("[WARNING] 100 jobs of prod/eu find no client with free resources")["text"]
    alertmanager.post([end(job) for job in jobs[:50]])
    eventually(lambda: "Still open: 50 jobs" in slack.messages[-1]["title"])
    alertmanager.post([end(job) for job in jobs[50:]])
    eventually(lambda: slack.messages[-1]["title"].startswith("[ENDED]"))

    assert text.endswith(f"Alertmanager lists {100 - text.count('NomadJobDown')} more.\n")
    assert max(len(html.escape(message["text"])) for message in slack.messages) < 3500
    assert max(len(message["title"]) for message in slack.messages) <= 256
    assert " is no longer reported" in slack.messages[-1]["title"]


def test_name_of_a_job_stays_text(alertmanager: Alertmanager, slack: Slack) -> None:
    job = job_down("<!channel>\r\n<http://e|{{ .Status }}> %s $1 é", "job")
    shown = "shop/‹!channel> ‹http://e|{{ .Status }}> %s $1 é"

    alertmanager.post([job])
    slack.wait_for(f"[WARNING] Job {shown} is down")
    alertmanager.post([ended(job)])
    slack.wait_for(f"[ENDED] Job {shown} in prod/eu: “job down” is no longer reported")
    alertmanager.post([over(job)])
    slack.wait_for(f"[ENDING] “job {shown} is down in prod/eu” is no longer reported")

    for message in slack.messages:
        assert "<" not in message["text"] + message["fallback"]
        assert "text" not in message["mrkdwn_in"]


def test_all_examples_of_a_receiver_agree_and_are_valid(tmp_path: Path) -> None:
    receivers = documented_receivers("guide/alerts.md")
    comment = "\n".join(re.findall(r"^#(    +(?:[a-z_]+:|- api_url).*)", CONFIG.read_text(), re.MULTILINE))
    file = tmp_path / CONFIG.name
    file.write_text(yaml.safe_dump(yaml.safe_load(CONFIG.read_text()) | {"receivers": receivers}))

    assert receivers[0]["slack_configs"] == yaml.safe_load(comment)["slack_configs"] == [SLACK_CONFIG]
    subprocess.run([require_tool("amtool"), "check-config", file], check=True)


DEBIAN_FILE = Path("/etc/prometheus/alertmanager.yml")

LIKE_UPSTREAM = """\
route:
  receiver: chat
  group_by: [alertname]
  group_wait: 30s
  group_interval: 5m
receivers:
  - name: chat
inhibit_rules:
  - source_matchers: [severity="critical"]
    target_matchers: [severity="warning"]
    equal: [alertname, dev, instance]
"""
"""A file with the inhibit rule that comes in Alertmanager's own archive."""


def entries(text: str, key: str) -> str:
    """Return the lines below the first occurrence of a key, which is given with its indentation."""
    return textwrap.dedent(re.search(rf"^{key}:\n((?:(?: .*)?\n)+)", text, re.MULTILINE)[1])


def paste(text: str, key: str, pasted: str) -> str:
    """Return the text with entries at the top of a list, indented like the entries beside them."""
    found = re.search(rf"^{key}: *\n(?: *#.*\n)*( *)-", text, re.MULTILINE)
    if found:
        return text[: found.start(1)] + textwrap.indent(pasted, found[1]) + text[found.start(1) :]
    new_list = f"{key}:\n{textwrap.indent(pasted, '    ')}"
    if key == "  routes":
        return text.replace("route:\n", f"route:\n{new_list}")
    return new_list + text


def exclude_our_alerts(own: str) -> str:
    """Return the text with the documented matchers in its inhibit rule."""
    for key, matcher in re.findall(r"^   (\w+_matchers): \[(.+)\]$", MANUAL, re.MULTILINE):
        if f"{key}: [" in own:
            own = own.replace(f"{key}: [", f"{key}: [{matcher}, ")
        else:
            own = re.sub(r"^( +)equal:", rf"\1{key}: [{matcher}]\n\g<0>", own, flags=re.MULTILINE)
    return own


def merge(own: str, folder: Path) -> str:
    """Follow the steps of the manual as with a text editor, and return the merged text."""
    ours = CONFIG.read_text()
    shutil.copy(TEMPLATE, folder)
    own = paste(own, "templates", f"- {TEMPLATE.name}\n")
    own = paste(own, "  routes", entries(ours, "  routes"))
    own = exclude_our_alerts(own)
    own = paste(own, "inhibit_rules", entries(ours, "inhibit_rules"))
    return paste(own, "receivers", entries(ours, "receivers"))


@pytest.fixture(params=["Debian", "upstream"])
def stock(request: pytest.FixtureRequest) -> str:
    if request.param == "upstream":
        return LIKE_UPSTREAM
    text = require_file(DEBIAN_FILE).read_text()
    if "team-X-mails" not in text:
        skip_or_fail(f"{DEBIAN_FILE} is not Debian's stock file")
    return text


def test_after_the_merge_a_critical_job_hides_no_other_job(tmp_path: Path, slack: Slack, stock: str) -> None:
    file = tmp_path / CONFIG.name
    file.write_text(merge(stock, tmp_path))
    subprocess.run([require_tool("amtool"), "check-config", file], check=True)
    critical, ordinary = job_down("checkout", "job", severity="critical"), job_down("wiki", "job")
    own_critical = {"labels": {"alertname": "NomadJobDown", "severity": "critical"}}

    with notifying(tmp_path, file.read_text(), slack) as alertmanager:
        alertmanager.post([critical, own_critical])
        slack.wait_for("[CRITICAL] Job shop/checkout is down")
        alertmanager.post([ordinary])
        slack.wait_for("[WARNING] Job shop/wiki is down")

    assert [receiver_of(job["labels"], file) for job in (critical, ordinary)] == ["pager", "tickets"]


OWN_ALERTS = [
    {"alertname": "NomadJobDown", "severity": "warning", "nomad_job": "wiki"},
    {"alertname": "NomadQuorumLost", "severity": "critical", "job": "agents", "nomad_cluster": "prod"},
    {"alertname": "NomadNoLeader", "severity": "critical", "job": "agents", "nomad_cluster": "prod"},
    {"alertname": "NomadJobLost", "severity": "info"},
    {"alertname": "DiskFull", "severity": "critical", "service": "files"},
]
INHIBITED_BY_STOCK_RULE = {"alertname": "DiskFull", "severity": "warning", "service": "files"}


def notifications_of_own_alerts(folder: Path, config: str) -> list[tuple[str, str]]:
    """Return the receiver and the title of each notification of foreign alerts, while one of ours is critical."""
    folder.mkdir(exist_ok=True)
    with running_slack() as slack, notifying(folder, config, slack) as alertmanager:
        if TEMPLATE.name in config:
            alertmanager.post([job_down("checkout", "job", severity="critical")])
            slack.wait_for("[CRITICAL] Job shop/checkout is down")
            slack.messages.clear()
        alertmanager.send([*OWN_ALERTS, INHIBITED_BY_STOCK_RULE])
        eventually_equal(alertmanager.inhibited, [INHIBITED_BY_STOCK_RULE])
        eventually(lambda: len(slack.messages) >= len(OWN_ALERTS))
        return sorted((message["title_link"].partition("receiver=")[2], message["title"]) for message in slack.messages)


def test_merge_does_not_change_the_notifications_of_other_alerts(tmp_path: Path, stock: str) -> None:
    before = notifications_of_own_alerts(tmp_path / "before", stock)

    assert notifications_of_own_alerts(tmp_path, merge(stock, tmp_path)) == before
