"""The documents agree with the code: generated parts, links, flags, metrics, queries and examples."""

from __future__ import annotations

import json
import re
import subprocess
import textwrap
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS
from nomad_exporter.agents.judge.report import check_state
from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.poller import poll
from nomad_exporter.agents.store import Store
from nomad_exporter.agents.transitions import PROOFS
from nomad_exporter.base.clock import Instant
from nomad_exporter.cli import entry
from nomad_exporter.cli.init.prometheus import LABEL_VALUE_LENGTH_LIMIT
from nomad_exporter.config.model import Config
from nomad_exporter.nomad import failures
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import FAILURE_REASONS, FailureReason
from nomad_exporter.nomad.models import MEMBER_STATUSES
from nomad_exporter.nomad.sources import SELF, Reply
from nomad_exporter.output.metrics.family import Lifetime
from nomad_exporter.output.metrics.formats import Format
from nomad_exporter.output.reports.report import Report, to_dict
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support import fleets
from tests.support.answers import FakeTransport
from tests.support.event_kinds import event_names
from tests.support.markdown import links, prose
from tests.support.pages import page_of
from tests.support.queries import JOINS, QUERIES
from tests.support.real_tools import require_tool
from tests.support.rendering import own_page
from tests.support.scraping import lines_of
from tools.catalogue import FAMILIES
from tools.docs.generate import CHART, DOCS, PARTS, regenerate, served_runbooks

ROOT = DOCS.parent
DOCUMENTS = [ROOT / f"{name}.md" for name in ("README", "CONTRIBUTING", "SECURITY", "CHANGELOG")] + sorted(
    [*DOCS.rglob("*.md"), CHART / "README.md", ROOT / "grafana/README.md", ROOT / "tools/bench/README.md"]
)
TEXTS = {path.relative_to(ROOT).as_posix(): path.read_text() for path in DOCUMENTS if path.exists()}
ARCHITECTURE = TEXTS["docs/development/architecture.md"]
FIRST_SCREEN_LINES = 20

NAMED_BY_RELEASES = ("runbooks.md", "troubleshooting.md")
"""The pages that installed rules and messages refer to, relative to ``docs/``."""

NFPM = (ROOT / "deploy/packages/nfpm.yaml").read_text()
PACKAGED = re.findall(r"src: ([\w.]+), dst: /usr/share/doc/nomad-exporter/\1\b", NFPM)
"""The files and folders of a checkout that the deb and the rpm install as their manual."""

each_document = pytest.mark.parametrize("document", TEXTS)


def blocks(document: str, language: str) -> list[str]:
    """Return the code blocks of a document in one language."""
    return re.findall(rf"^```{language}\n(.*?)^```$", TEXTS[document], re.DOTALL | re.MULTILINE)


def slugs(text: str) -> Iterator[str]:
    """Yield the anchors of the headings, as GitHub makes them."""
    seen: dict[str, int] = {}
    for heading in re.findall(r"^#{1,6} (.+)$", prose(text), re.MULTILINE):
        plain = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading).strip().lower()
        slug = re.sub(r"[^\w\- ]", "", plain).replace(" ", "-")
        number = seen[slug] = seen.get(slug, -1) + 1
        yield f"{slug}-{number}" if number else slug


def is_valid_link(document: str, link: str) -> bool:
    path, _, anchor = link.partition("#")
    target = ((ROOT / document).parent / path).resolve() if path else ROOT / document
    if not target.exists():
        return False
    if not anchor:
        return True
    text = target.read_text()
    return anchor in slugs(text) or f'<a id="{anchor}">' in text


@pytest.mark.parametrize("page", PARTS)
def test_generated_parts_are_up_to_date(page: str) -> None:
    text = (DOCS / page).read_text()

    assert regenerate(page, text) == text, "run make docs"


def test_served_runbooks_are_up_to_date() -> None:
    expected = served_runbooks()

    assert {path: path.read_text() for path in expected} == expected, "run make docs"


@each_document
def test_links_and_anchors_exist(document: str) -> None:
    assert [link for link in links(TEXTS[document]) if not is_valid_link(document, link)] == []


@each_document
def test_links_stay_within_the_files_that_the_deb_and_the_rpm_have(document: str) -> None:
    paths = {link.partition("#")[0] for link in links(TEXTS[document])} - {""}
    targets = {((ROOT / document).parent / path).resolve().relative_to(ROOT) for path in paths}

    assert {target for target in targets if target.parts[0] not in PACKAGED} == set(), "name the file without a link"


@each_document
def test_named_tools_and_tests_exist(document: str) -> None:
    paths = re.findall(r"`((?:tests|tools)/[\w./]*)`", TEXTS[document])

    assert [path for path in paths if not (ROOT / path).exists()] == []


def test_slugs_follow_github() -> None:
    text = "# A `code`, and: [more](x.md)\n```\n# no heading\n```\n## `poll_error`\n## Twice\n## Twice\n"

    assert list(slugs(text)) == ["a-code-and-more", "poll_error", "twice", "twice-1"]


def test_broken_anchor_is_found() -> None:
    assert is_valid_link("docs/reference/health.md", "../troubleshooting.md#unresponsive")
    assert not is_valid_link("docs/reference/health.md", "../troubleshooting.md#not-a-heading")
    assert not is_valid_link("docs/reference/health.md", "no-such-page.md")


def test_every_reason_has_an_anchor() -> None:
    assert {*FAILURE_REASONS, *VERDICT_REASONS} <= set(slugs(TEXTS["docs/troubleshooting.md"]))


def test_index_leads_to_every_page() -> None:
    listed = {(DOCS / link.partition("#")[0]).resolve() for link in links(TEXTS["docs/README.md"])}
    unlisted = set(DOCS.rglob("*.md")) - listed

    assert unlisted == {DOCS / "README.md"}


@pytest.mark.parametrize("link", NAMED_BY_RELEASES)
def test_page_that_a_release_names_stays(link: str) -> None:
    assert is_valid_link("docs/README.md", link)


@pytest.mark.parametrize("text", ["(docs/guide/getting-started.md)", "make demo", "make test"])
def test_first_screen_of_the_readme_gets_a_user_started(text: str) -> None:
    assert text in "".join(TEXTS["README.md"].splitlines()[:FIRST_SCREEN_LINES])


def test_installations_with_pip_take_the_tested_versions():
    commands = re.findall(r"\bpip install [^`\n]*", "\n".join(TEXTS.values()))

    assert commands
    assert [command for command in commands if "constraints.txt" not in command] == []


@each_document
def test_settings_exist(document: str) -> None:
    # tests/system/test_init.py checks the flags of these programs against the programs themselves.
    text = re.sub(r"^(amtool --|echo 'ARGS=).*", "", TEXTS[document], flags=re.MULTILINE)
    flags = set(re.findall(r"--[a-z]++\.[a-z]+(?:[.-][a-z]+)*", text))

    assert flags <= options(), "no such flag"


ABOUT_COMMANDS = {
    "health": TEXTS["docs/reference/health.md"],
    "probes": TEXTS["docs/guide/probes.md"],
    "init": TEXTS["docs/guide/alerts.md"].partition("\n## Change the alerts\n")[2],
    "demo": TEXTS["CONTRIBUTING.md"].partition("\n## The demo\n")[2].partition("\n## ")[0],
}


@pytest.mark.parametrize("name", ABOUT_COMMANDS)
def test_options_of_commands_exist(name: str) -> None:
    text = re.sub(r"`kubectl [^`]*`", "", ABOUT_COMMANDS[name])
    flags = set(re.findall(r"(?<![\w-])--[a-z]+(?:[.-][a-z]+)*", text))

    assert flags
    assert flags <= options()


def test_shown_rule_is_a_shipped_one():
    [rule] = [block for block in blocks("docs/reference/prometheus.md", "yaml") if "nomad:alerts:due" in block]

    assert textwrap.indent(rule, " " * 6) in (ROOT / "prometheus/nomad.rules.yml").read_text()


def test_service_for_consul_has_a_name_that_nomad_does_not_register() -> None:
    # Nomad's own instance passes its check without servers, so Consul would go on offering the client.
    [name] = re.findall(r'^service \{\n +name = "(.+)"', TEXTS["docs/guide/probes.md"], re.MULTILINE)

    assert name not in ("nomad", "nomad-client")


def test_introduction_token_lasts_as_long_as_the_runbook_says() -> None:
    # Nomad silently shortens the token to max_identity_ttl, which is 30 minutes by default.
    runbooks = TEXTS["docs/runbooks.md"]
    [minutes] = re.findall(r"nomad node intro create -ttl=(\d+)m", runbooks)

    assert int(minutes) <= 30
    assert f"within {minutes} minutes, before the token expires" in runbooks


def options() -> set[str]:
    """Return the options of all commands."""
    commands = [entry.command(), *(lazy.load() for lazy in entry.COMMANDS.values())]
    return {option for command in commands for parameter in command.params for option in parameter.opts}


@each_document
def test_metrics_exist(document: str) -> None:
    own = re.findall(r"^# TYPE (\S+)", own_page(SelfMetrics()), re.MULTILINE)
    of_nomad = {"nomad_agent_tls_ca_expiration_seconds", "nomad_agent_tls_cert_expiration_seconds"}
    known = {family.name for family in FAMILIES} | set(own) | of_nomad
    named = set(re.findall(r"\bnomad_(?:agent|cluster|exporter)_[a-z0-9_]+", TEXTS[document]))
    prefixes = {name for name in named if name.endswith("_")}

    assert named - prefixes <= known
    assert {prefix for prefix in prefixes if not any(name.startswith(prefix) for name in known)} == set()


def test_claims_of_the_moment_are_documented() -> None:
    [row] = [
        line for line in TEXTS["docs/reference/metrics.md"].splitlines() if line.startswith("| claims of the moment")
    ]
    prefixes = tuple(name.removesuffix("…") for name in re.findall(r"`(nomad_[a-z_]+…?)`", row))
    claims = {family.name for family in FAMILIES if family.lifetime in (Lifetime.MOMENT, Lifetime.TERM)}

    assert {name for name in claims if not name.startswith(prefixes)} == set()
    assert {prefix for prefix in prefixes if not any(name.startswith(prefix) for name in claims)} == set()


def test_what_each_poll_failure_proves_is_documented() -> None:
    assert {reason for reason in FailureReason if f"`{reason}`" not in failures.__doc__} == set()


def test_value_arrives_on_the_page() -> None:
    at = Instant(0.0, 0.0)
    agent = Agent("s1", Address("http", "10.0.0.1", 4646))
    store = Store([agent], render_agent)
    [raft] = blocks("docs/development/architecture.md", "json")
    transport = FakeTransport({SELF.path: Reply(200, f'{{"stats": {{"nomad": {{}}, {raft}}}}}'.encode())})
    store.record(agent, poll(SELF, transport, lambda: at, 1.0))
    lines = lines_of(page_of(store.entries(), at, 45.0, Format.TEXT))

    assert re.findall(r"```\n(nomad_agent.*?)\n```", ARCHITECTURE)[0] in lines


def test_modules_of_the_architecture_exist() -> None:
    modules = set(re.findall(r"`([a-z_]+(?:/[a-z_]+)*(?:\.py|/))`", ARCHITECTURE))

    assert len(modules) > 10
    assert {
        name for name in modules if not any((ROOT / base / name).exists() for base in (".", "nomad_exporter"))
    } == set()


def test_verdict_example_is_real() -> None:
    [example] = map(json.loads, blocks("docs/reference/health.md", "json"))
    answers = {number: fleets.self_answer(number, fleets.raft(1, 2, 3), leader=3) for number in (1, 2, 3)}
    fleet = {f"s{number}": fleets.polled_server(number, answers[number], fleets.gossip(1, 2, 3)) for number in answers}
    verdict = fleets.quorum({**fleet, "s1": fleets.dead(fleet["s1"])}, example["agent"])
    labels = {"agent": example["agent"]}
    report = Report(
        example["agent"],
        check_state(verdict, is_proven=True),
        verdict.reason,
        verdict.message,
        verdict.remedy,
        labels=labels,
        details=example["details"],
        ages=example["ages"],
    )

    assert example == {"verdict": "quorum", **to_dict(report)}


def test_restart_proofs_are_documented() -> None:
    [sentence] = re.findall(r"The log field `proof` (.+)", TEXTS["docs/reference/metrics.md"])

    assert re.findall(r"`(\w+)`", sentence) == ["refused", *PROOFS]


def test_log_events_are_documented() -> None:
    table = TEXTS["docs/reference/metrics.md"].partition("| `event` |")[2].partition("\n\n")[0]
    events = {event for row in table.splitlines() for event in re.findall(r"`(\w+[a-z])`", row.split("|")[1])}

    assert events | {f"member_{status}" for status in MEMBER_STATUSES} == event_names()


def test_queries_are_valid(tmp_path: Path) -> None:
    rules = [{"record": "query", "expr": query} for query in (QUERIES | JOINS).values()]

    assert len(rules) > 5
    file = tmp_path / "rules.yml"
    file.write_text(json.dumps({"groups": [{"name": str(i), "rules": [rule]} for i, rule in enumerate(rules)]}))
    subprocess.run([require_tool("promtool"), "check", "rules", file], check=True, capture_output=True)


def test_example_fleet_is_valid(monkeypatch: pytest.MonkeyPatch) -> None:
    configs: list[Config] = []

    def run(config: Config, *_: object) -> int:
        configs.append(config)
        return 0

    monkeypatch.setattr("nomad_exporter.app.process.run", run)
    entry.command().main(["--config.file", str(ROOT / "examples/fleet.yml")], standalone_mode=False)

    assert [agent.name for agent in configs[0].agents] == ["server-1", "server-2", "client-1", "lab"]
    assert {agent.tls.server_name for agent in configs[0].agents} == {"server.global.nomad", "client.global.nomad"}
    assert configs[0].agents[3].credentials.token_file is None


def test_recovery_guide_is_a_link() -> None:
    text = (ROOT / "docs/troubleshooting.md").read_text()

    assert "outage recovery guide (<https://developer.hashicorp.com/nomad/docs/manage/outage-recovery>)" in text


def shown_scrape_jobs() -> list[dict[str, object]]:
    texts = [block for document in TEXTS for block in blocks(document, "yaml") if "scrape_configs:" in block]
    texts.append((ROOT / "examples/prometheus.yml").read_text())
    return [job for text in texts for job in yaml.safe_load(text)["scrape_configs"]]


def test_each_scrape_job_of_the_exporter_has_its_own_limit_for_labels() -> None:
    limits = {job.get("label_value_length_limit") for job in shown_scrape_jobs() if job.get("honor_labels")}

    assert limits == {LABEL_VALUE_LENGTH_LIMIT}


def test_only_the_scrape_jobs_of_the_exporter_honor_its_labels() -> None:
    jobs = shown_scrape_jobs()

    assert {job["job_name"] for job in jobs if job.get("honor_labels")} == {"nomad", "nomad-nodes"}
    assert all("http_sd_configs" in job for job in jobs if not job.get("honor_labels"))
