"""``init``: its files, its scrape jobs, its warnings and the commands that it prints."""

from __future__ import annotations

import errno
import json
import os
import re
import shlex
import sys
from pathlib import Path
from types import SimpleNamespace

import click
import pytest
import trustme
import yaml

from nomad_exporter.base import durations
from nomad_exporter.cli.entry import command
from nomad_exporter.cli.errors import ERRORS
from nomad_exporter.nomad.agent import Credentials
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.output.metrics.formats import MAX_LABEL_BYTES
from tests.support.job_files import assert_survives_outage
from tests.support.sentences import NOT_ASKED
from tests.support.web_files import HASH, write_credentials
from tests.unit.cli.init.runs import (
    ALERTMANAGER,
    JOB,
    PLAIN_SEED,
    REFUSED,
    TLS_SEED,
    TOKEN,
    alerts_file,
    config_file,
    written,
)
from tools.dashboards.generate import files as dashboard_files
from tools.rules import FILES

WITH_ACLS = Reply(403, b"Permission denied")
WITHOUT_ACLS = Reply(200, b'{"config": {"ACL": {"Enabled": false}}, "stats": {"nomad": {}}}')
GUIDE = Path(__file__).parents[4] / "docs/guide"
IN_BACKGROUND = [">", "exporter.log", "2>&1", "&"]


def replies(*regions, agent_self=WITH_ACLS):
    return {"/v1/regions": Reply(200, json.dumps(regions).encode()), "/v1/agent/self": agent_self}


def scrape_jobs():
    config = yaml.safe_load(Path("setup/prometheus/prometheus.yml").read_text())
    return {job["job_name"]: job for job in config["scrape_configs"]}


def agent_jobs():
    """Return the query of /sd, the TLS server name and the filters of each scrape job for agents."""
    return {
        name: (
            job["http_sd_configs"][0]["url"].partition("/sd")[2],
            job.get("tls_config", {}).get("server_name"),
            *(f"{rule['action']} {rule['regex']}" for rule in job["relabel_configs"] if "action" in rule),
        )
        for name, job in scrape_jobs().items()
        if name != "nomad"
    }


def split_commands(script):
    """Return the words of each command in a shell script, with the working directory in place of ``$PWD``."""
    lines = [line for line in script.splitlines() if line and not line.startswith("#")]
    return [[word.replace("$PWD", str(Path.cwd())) for word in shlex.split(line)] for line in lines]


def commands(output):
    """Return the words of each printed command."""
    return split_commands(output.out[output.out.index("# Next steps") :])


def printed_steps(output):
    """Return the heading and the commands of each printed step."""
    steps = re.findall(r"^# (\d\. .*)\n((?:.+\n)+)", output.out, re.MULTILINE)
    return [(heading, split_commands(script)) for heading, script in steps]


def documented_commands(page, heading):
    """Return the words of each command in one section of the guide."""
    [section] = re.findall(rf"^## {heading}\n(.*?)^## ", (GUIDE / page).read_text(), re.MULTILINE | re.DOTALL)
    script = "".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL))
    return split_commands(script.replace("\\\n", ""))


# Scrape jobs.


def test_cluster_without_tls_has_one_job_for_all_regions(init, nomad):
    nomad.replies = replies("eu", "us")

    output = init(*PLAIN_SEED)

    assert agent_jobs() == {"nomad-agents": ("", None)}
    assert "has the regions eu, us" in output.err


def test_cluster_with_tls_has_a_job_for_each_region_and_role(init, nomad):
    nomad.replies = replies("us", "e.u")

    init(*TLS_SEED)

    assert agent_jobs() == {
        "nomad-servers-e.u": ("?role=server", "server.e.u.nomad", r"keep e\.u"),
        "nomad-clients-e.u": ("?role=client", "client.e.u.nomad", r"keep e\.u"),
        "nomad-servers-us": ("?role=server", "server.us.nomad", "keep us"),
        "nomad-clients-us": ("?role=client", "client.us.nomad", "keep us"),
    }


def test_region_that_nomad_names_needs_no_warning(init, nomad):
    nomad.replies = replies("eu")

    assert init(*TLS_SEED).err == ""
    assert agent_jobs()["nomad-clients"] == ("?role=client", "client.eu.nomad")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("server_name", "region", "of_clients"),
    [
        ("localhost", "global", "client.global.nomad"),
        ("server.eu.nomad", "eu", "client.eu.nomad"),
        ("nomad.example.org", "global", "nomad.example.org"),
    ],
)
def test_region_of_an_unreachable_cluster_is_assumed_aloud(init, server_name, region, of_clients):
    output = init(*TLS_SEED, "--nomad.server-name", server_name)

    assert agent_jobs()["nomad-clients"] == ("?role=client", of_clients)
    assert f"{NOT_ASKED} (refused" in output.err
    assert f"no region but {region}." in output.err


@pytest.mark.ci
@pytest.mark.parametrize("regions", [[], [""], ["a\nb: c"], [1], map(str, range(101))])
def test_wrong_list_of_regions_is_a_failure(init, nomad, regions):
    nomad.replies = replies(*regions)

    assert NOT_ASKED in init(*TLS_SEED).err
    assert list(agent_jobs()) == ["nomad-servers", "nomad-clients"]


def test_each_agent_of_a_mixed_fleet_is_in_one_job(init):
    init(
        config_file(
            discover=[{"address": "https://10.0.0.1:4646", "cluster": "a&b", "region": "eu"}],
            agents=[
                {"name": "odd", "address": "https://10.0.0.2:5646", "cluster": "a&b", "server_name": "own"},
                {"name": "plain", "address": "http://10.0.0.3:4646", "cluster": "a&b"},
                {"name": "lab", "address": "http://10.1.0.1:4646", "cluster": "lab"},
            ],
        )
    )

    assert agent_jobs() == {
        "a&b/nomad-servers": ("?cluster=a%26b&role=server", "server.eu.nomad", "drop odd|plain"),
        "a&b/nomad-clients": ("?cluster=a%26b&role=client", "client.eu.nomad", "drop odd|plain"),
        "a&b/nomad-agents-1": ("?cluster=a%26b", "own", "keep odd"),
        "a&b/nomad-agents-2": ("?cluster=a%26b", None, "keep plain"),
        "lab/nomad-agents": ("?cluster=lab", None),
    }


def test_seed_with_a_name_is_scraped_like_the_discovered_agents(init):
    init(*TLS_SEED, "--nomad.agent-name=me")

    assert list(agent_jobs()) == ["nomad-servers", "nomad-clients"]


def test_local_agent_is_verified_by_the_host_that_the_exporter_uses(init):
    output = init("--nomad.address=https://localhost:4646")

    assert agent_jobs() == {"nomad-agents": ("", "localhost")}
    assert "monitor only one agent" in output.out


@pytest.mark.parametrize("address", ["https://10.0.0.1:4646", "unix:///run/nomad.sock"])
def test_tls_files_are_named_by_absolute_paths(init, address):
    write_credentials(Path(), trustme.CA())
    files = ["--nomad.ca-file=ca.pem", "--nomad.cert-file=server.crt", "--nomad.key-file=server.key"]

    init("--nomad.discover", "--nomad.address", address, *files)

    assert scrape_jobs()["nomad-servers"]["tls_config"] == {
        "ca_file": f"{Path.cwd()}/ca.pem",
        "cert_file": f"{Path.cwd()}/server.crt",
        "key_file": f"{Path.cwd()}/server.key",
        "server_name": "server.global.nomad",
    }


def test_directory_of_cas_is_left_to_the_user(init):
    Path("cas").mkdir()
    trustme.CA().cert_pem.write_to_path("cas/ca.pem")

    assert "Add ca_file" in init(*TLS_SEED, "--nomad.ca-path=cas").err


# The exporter as a target.


@pytest.mark.ci
@pytest.mark.parametrize(
    ("flags", "target"),
    [
        ([], "localhost:9441"),
        (["--web.listen-address=[::]:1"], "[::1]:1"),
        (["--web.listen-address=unix:a", "--web.listen-address=10.0.0.9:2"], "10.0.0.9:2"),
        (["--web.systemd-socket", "--exporter-address=example.org:3"], "example.org:3"),
    ],
)
def test_address_of_the_exporter(init, flags, target):
    init(*flags)

    assert scrape_jobs()["nomad"]["static_configs"] == [{"targets": [target]}]
    assert scrape_jobs()["nomad-agents"]["http_sd_configs"] == [{"url": f"http://{target}/sd"}]


def test_protected_exporter_keeps_its_password_from_the_agents(init):
    write_credentials(Path(), trustme.CA())
    web = {"tls_server_config": {"cert_file": "server.crt", "key_file": "server.key"}, "basic_auth_users": {"u": HASH}}
    Path("web.yml").write_text(json.dumps(web))

    output = init("--web.config.file=web.yml", "--web.route-prefix=/x", "--web.telemetry-path=/m")

    exporter, agents = scrape_jobs().values()
    password = {"username": "u", "password_file": "exporter-password"}
    assert (exporter["scheme"], exporter["metrics_path"], exporter["basic_auth"]) == ("https", "/x/m", password)
    assert agents["http_sd_configs"] == [{"url": "https://localhost:9441/x/sd", "basic_auth": password}]
    assert "basic_auth" not in agents
    assert "prometheus/exporter-password" in output.err
    assert ["curl", "-sS", "--user", "u", "https://localhost:9441/x/"] in commands(output)
    assert "add tls_config" in output.err
    links = re.findall(r"runbook_url: '(.*)#", "".join(written().values()))
    assert {re.sub(r"\{\{.*?\}\}", "", link) for link in links} == {"https:///x/runbooks"}
    assert set(re.findall(r"[\w:/]*\$1[\w/]*/runbooks", "".join(written().values()))) == {"https://$1/x/runbooks"}


@pytest.mark.ci
@pytest.mark.parametrize(("flags", "prefix"), [((), "/nomad"), (("--web.route-prefix=/",), "")])
def test_people_get_the_external_url_and_prometheus_the_address(init, flags, prefix):
    url = "https://example.org/nomad"

    output = init(*PLAIN_SEED, "--web.external-url=https://user:hunter2@example.org/nomad/", *flags)

    everything = "".join(written().values())
    links = re.findall(r"(?:runbook|exporter)_url: '(.*)'", everything)
    assert {re.sub(r"\{\{.*?\}\}|#\w+", "", link) for link in links} == {f"{url}/runbooks"}
    assert f"runbook_url: '{url}/runbooks#NomadQuorumLost'" in everything
    assert f'"query": "{url}/runbooks"' in everything
    assert f" {url}/\n" in output.out
    assert "hunter2" not in everything + output.out + output.err
    assert scrape_jobs()["nomad"]["metrics_path"] == f"{prefix}/metrics"
    assert scrape_jobs()["nomad-agents"]["http_sd_configs"] == [{"url": f"http://localhost:9441{prefix}/sd"}]
    assert f'route_prefix: "{prefix or "/"}"' in job_configuration()


def test_update_moves_the_links_to_another_external_url_without_an_alerts_file(init):
    init("--web.external-url=https://old.example.org")

    init("--web.external-url=https://new.example.org", "--update")

    assert set(re.findall(r"(old|new)\.example\.org", "".join(written().values()))) == {"new"}


def test_intervals_allow_the_documented_delays_of_alerts(init):
    init()

    config = yaml.safe_load(Path("setup/prometheus/prometheus.yml").read_text())
    assert all(durations.seconds(config["global"][key]) <= 30 for key in ("scrape_interval", "evaluation_interval"))


# The exporter's Nomad job.


def job_configuration():
    return JOB.read_text().partition("<<-YAML\n")[2].partition("YAML\n")[0]


def job_commands(output):
    return re.findall(r"^#   (nomad .*)", output.out, re.MULTILINE)


def test_job_has_the_settings_and_listens_where_prometheus_scrapes(init, nomad, monkeypatch):
    nomad.replies = replies("global", agent_self=WITHOUT_ACLS)
    monkeypatch.setenv("NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW", "10.0.0.0/16 fd00::/8")
    file = config_file(poll={"interval": "90s"}, web={"external_url": "https://example.org/x"})

    init(
        *PLAIN_SEED,
        file,
        "--nomad.cluster=007",
        "--no-poll.jobs",
        "--verdict.failure-threshold=5",
        "--exporter-address=a:81",
    )

    assert yaml.safe_load(job_configuration()) == {
        "discover": [{"address": "http://10.0.0.1:4646", "cluster": "007", "allow": ["10.0.0.0/16", "fd00::/8"]}],
        "poll": {"interval": "1m30s", "jobs": False},
        "verdict": {"failure_threshold": 5},
        "web": {"listen_address": [":81"], "external_url": "https://example.org/x", "route_prefix": "/x"},
    }
    assert "static = 81 " in JOB.read_text()
    assert '"/x/-/healthy"' in JOB.read_text()
    assert "nomadVar" not in JOB.read_text()
    assert "attr.nomad.version" not in JOB.read_text()


def test_job_gets_each_file_from_the_printed_variable(init):
    write_credentials(Path(), trustme.CA())
    Path("my token").write_text(TOKEN)
    tls = ["--nomad.ca-file=ca.pem", "--nomad.cert-file=server.crt", "--nomad.key-file=server.key"]
    consul = ["--consul.address=http://a:1", "--consul.token-file=my token"]

    put, _ = job_commands(init(*TLS_SEED, *tls, *consul, "--nomad.token-file=my token"))

    items = dict(word.split("=@") for word in shlex.split(put)[5:])
    assert items == {
        "token": "my token",
        "jobs_token": "nomad-jobs-token",
        "ca": "ca.pem",
        "cert": "server.crt",
        "key": "server.key",
        "consul_token": "my token",
    }
    assert set(re.findall(r'"secrets/(\w+)"\n.*{{ \.\1 }}', JOB.read_text())) == set(items)
    assert set(re.findall(r'_file: "\.\./secrets/(\w+)"', job_configuration())) == set(items)
    assert TOKEN not in JOB.read_text()


def test_job_leaves_out_the_tls_files_of_a_cluster_without_tls(init, monkeypatch):
    monkeypatch.setenv("NOMAD_CACERT", TOKEN)

    assert TOKEN not in init(*PLAIN_SEED).out
    assert "ca_file" not in job_configuration()


def test_odd_name_stays_text_in_the_job(init):
    name = '%{if} $${ {{ "a" \\ @name #: é'

    init(*TLS_SEED, "--nomad.server-name", name)

    assert "{" not in job_configuration()
    assert yaml.safe_load(job_configuration())["discover"][0]["server_name"] == name


@pytest.mark.parametrize(
    ("name", "expected"),
    [("server.eu.nomad", 'client.{{ env "NOMAD_REGION" }}.nomad'), ("own.example", '"own.example"')],
)
def test_job_asks_its_own_client_instead_of_a_loopback_address(init, name, expected):
    init("--nomad.discover", "--nomad.address=https://localhost:14646", "--nomad.server-name", name)

    advertised = '{{ or (env "attr.unique.advertise.address") (env "attr.nomad.advertise.address") }}'
    assert f'address: "https://{advertised}"' in job_configuration()
    assert f"server_name: {expected}\n" in job_configuration()


@pytest.mark.ci
@pytest.mark.parametrize(("address", "is_local"), [("localhost:1", True), ("[::1]:1", True), ("10.0.0.5:1", False)])
def test_steps_say_that_a_loopback_address_finds_no_job_elsewhere(init, address, is_local):
    assert ("same machine" in init(*PLAIN_SEED, "--exporter-address", address).out) is is_local


def test_job_requires_the_network_that_its_tokens_lack(init):
    _, run = job_commands(init(*PLAIN_SEED))

    assert "-var network=" in run
    assert "var.network" in job_configuration()


def test_job_with_secrets_reads_them_once_and_says_what_an_older_nomad_needs(init):
    steps = init(*PLAIN_SEED).out

    assert "nomadVar" in JOB.read_text()
    assert_survives_outage(JOB.read_text())
    assert steps.index("the top of the job's file") < steps.index("nomad job run -var client")


def test_commands_for_the_job_are_those_of_the_guide(init):
    guide = (GUIDE / "nomad-job.md").read_text()

    put, run = job_commands(init(*PLAIN_SEED, "--nomad.discover-allow=10.0.0.0/16"))

    assert put in guide
    assert run.replace("CLIENT", "client-1").replace("IMAGE", "registry.example.org/nomad-exporter:VERSION") in guide


@pytest.mark.ci
@pytest.mark.parametrize(
    ("variable", "value", "reason"),
    [
        ("NOMAD_EXPORTER_NOMAD_DISCOVER", "false", "needs --nomad.discover"),
        ("NOMAD_EXPORTER_CONFIG_FILE", "exporter.yml", "lists the agents"),
        ("NOMAD_HTTP_AUTH", f"u:{TOKEN}", "NOMAD_HTTP_AUTH"),
        ("NOMAD_EXPORTER_NOMAD_PROXY", f"http://u:{TOKEN}@b:1", "a password in NOMAD_EXPORTER_NOMAD_PROXY"),
        ("NOMAD_EXPORTER_NOMAD_AGENT_NAME", "s1", "NOMAD_EXPORTER_NOMAD_AGENT_NAME"),
        ("NOMAD_EXPORTER_CONSUL_ADDRESS", "unix:///consul.sock", "--consul.address"),
        ("NOMAD_EXPORTER_WEB_LISTEN_ADDRESS", "127.0.0.1:9441", "--web.listen-address"),
    ],
)
def test_no_job_is_written_that_would_lack_a_setting(init, monkeypatch, variable, value, reason):
    config_file(discover=[{"address": "http://10.0.0.1:4646"}])
    monkeypatch.setenv("NOMAD_EXPORTER_NOMAD_DISCOVER", "true")
    monkeypatch.setenv(variable, value)

    output = init("--nomad.address=https://10.0.0.1:4646")

    assert re.search(f"no Nomad job .*{reason}", output.out)
    assert not JOB.exists()


def test_update_keeps_an_edited_job(init):
    init(*PLAIN_SEED)
    JOB.write_text("mine")

    init(*PLAIN_SEED, "--update")

    assert JOB.read_text() == "mine"


# Rules and dashboards.


def test_rules_and_dashboards_are_those_of_the_project_with_the_provisioned_data_source(init):
    init()

    texts = {path.name: text for path, text in written().items()}
    [source] = yaml.safe_load(Path("setup/grafana/provisioning/datasources/nomad-exporter.yml").read_text())[
        "datasources"
    ]
    assert [path.name for path in FILES if texts[path.name] != path.read_text()] == []
    for path in dashboard_files():
        expected = json.loads(path.read_text())
        expected["templating"]["list"][0]["current"] = {"text": source["name"], "value": source["name"]}
        assert json.loads(texts[path.name]) == expected


@pytest.mark.ci
def test_dashboards_link_to_the_runbooks_of_the_user(init):
    address = 'https://wiki.example.org/"$1"?a=\\'

    init(alerts_file(runbooks=address))

    boards = [json.loads(text) for path, text in written().items() if path.suffix == ".json"]
    variables = [each for board in boards for each in board["templating"]["list"] if each["name"] == "runbooks"]
    assert {(each["type"], each["query"], each["current"]["value"]) for each in variables} == {
        ("textbox", address, address)
    }


@pytest.mark.ci
@pytest.mark.parametrize("changes", [{}, {"runbooks": "http://[::1]/a"}])
def test_files_of_prometheus_and_alertmanager_fit_into_a_template_of_nomad(init, changes):
    # The first two are the delimiters that docs/guide/nomad-job.md recommends. HCL reads the others in a heredoc.
    syntax = ("[[", "]]", "${", "%{")

    init(*TLS_SEED, "--exporter-address=[::1]:1", alerts_file(**changes))

    texts = {path.name: text for path, text in written().items() if path.parent.name in ("prometheus", "alertmanager")}
    assert [(name, mark) for name, text in texts.items() for mark in syntax if mark in text] == []


@pytest.mark.ci
def test_odd_name_of_a_class_is_saved_and_reaches_the_job(init):
    init(*TLS_SEED, "--verdict.ephemeral-classes=m5.large, spot", "--verdict.ephemeral-classes=007")
    JOB.unlink()

    init()

    assert 'ephemeral_classes: ["m5.large, spot", "007"]' in JOB.read_text()


# Secrets and wrong settings.


def test_no_secret_is_written_or_printed(init, monkeypatch):
    monkeypatch.setenv("NOMAD_TOKEN", TOKEN)
    Path("token").write_text(TOKEN)

    output = init(
        f"--nomad.address=http://u:{TOKEN}@a:1", f"--nomad.proxy=http://u:{TOKEN}@b:1", "--nomad.token-file=token"
    )

    assert TOKEN not in "".join([*output, *written().values()])


def test_no_token_is_sent(init, nomad, monkeypatch):
    monkeypatch.setenv("NOMAD_TOKEN", TOKEN)
    nomad.replies = replies("global")

    init(*TLS_SEED, "--nomad.token-file=a", "--nomad.jobs-token-file=b")

    assert [agent.credentials for agent in nomad.asked] == [Credentials()] * 3


@pytest.mark.parametrize(
    ("flag", "message"),
    [
        (f"--nomad.token-file={TOKEN}", "--nomad.token-file must be the path of a file"),
        (f"--nomad.ca-file={TOKEN}", "No such file"),
        (f"--consul.token-file={TOKEN}", "--consul.token-file must be the path of a file"),
        (f"--consul.address=https://a:1 --consul.ca-file={TOKEN}", "--consul.ca-file must be the path of a PEM file"),
        ("--exporter-address=http://a:1", "--exporter-address must be a host and a port"),
        ("--alerts-file=missing.yml", "--alerts-file missing.yml: No such file"),
        ("--web.listen-address=unix:a", "--exporter-address is required"),
        ("--web.systemd-socket", "--exporter-address is required"),
    ],
)
def test_wrong_setting_writes_nothing(init, flag, message):
    with pytest.raises(ERRORS, match=message) as raised:
        init(*TLS_SEED, *flag.split())

    assert TOKEN not in str(raised.value)
    assert not Path("setup").exists()


# Existing files.


def test_second_run_keeps_changes_and_creates_what_is_missing(init):
    init()
    expected = {**written(), ALERTMANAGER: "mine"}
    ALERTMANAGER.write_text("mine")
    Path("setup/nomad/policy.hcl").unlink()

    output = init()

    assert written() == expected
    assert re.findall(r"^(?:kept|created|replaced) .*", output.out, re.MULTILINE) == [
        f"kept      {ALERTMANAGER}",
        "created   setup/nomad/policy.hcl",
    ]


def test_no_warning_advises_to_delete_the_receivers(init, nomad):
    nomad.replies = replies("global")
    init(*TLS_SEED)
    ALERTMANAGER.write_text("mine")
    JOB.write_text("mine")

    warnings = init().err

    assert "were kept: nomad/exporter.nomad.hcl. " in warnings
    assert "--force" not in warnings


def test_update_replaces_only_the_files_that_need_no_edits(init):
    changes = alerts_file(alerts={"NomadVersionSkew": {"enabled": False}})
    rules = Path("setup/prometheus/nomad.rules.yml")
    outdated = [rules, Path("setup/grafana/dashboards/nomad-fleet.json"), ALERTMANAGER.with_name("nomad-exporter.tmpl")]
    edited = [ALERTMANAGER, Path("setup/prometheus/prometheus.yml"), Path("setup/nomad/policy.hcl")]
    init(changes)
    expected = written() | dict.fromkeys(edited, "old")
    for path in (*outdated, *edited):
        path.write_text("old")

    assert "nomad.rules.yml. To replace them, add --update." in init(changes).err
    assert "add --update" not in init(changes, "--update").err
    assert written() == expected
    assert "alert: NomadVersionSkew" not in rules.read_text()


@pytest.mark.ci
def test_update_without_the_alerts_file_writes_nothing(init):
    init(alerts_file(alerts={"NomadJobDown": {"enabled": False}}))
    Path("setup/init.yml").write_text("version: 1")
    Path("setup/grafana/dashboards/nomad-fleet.json").write_text("old")
    before = written()

    with pytest.raises(ERRORS, match="--update requires --alerts-file, because the rules in setup have changes"):
        init("--update")

    assert written() == before


@pytest.mark.ci
@pytest.mark.parametrize("flag", [f"--alerts-file={os.devnull}", "--force"])
def test_changes_to_the_alerts_can_be_discarded(init, flag):
    init(alerts_file(alerts={"NomadVersionSkew": {"enabled": False}}))

    init("--update", flag)

    assert "alert: NomadVersionSkew" in Path("setup/prometheus/nomad.rules.yml").read_text()
    assert "replaced  " not in init("--update").out


def test_force_replaces_a_file_and_keeps_its_mode(init):
    init()
    expected = written()
    ALERTMANAGER.write_text("mine")
    ALERTMANAGER.chmod(0o600)

    assert f"replaced  {ALERTMANAGER}" in init("--force").out
    assert written() == expected
    assert ALERTMANAGER.stat().st_mode & 0o777 == 0o600


@pytest.mark.ci
def test_force_keeps_the_file_of_a_running_alertmanager(init):
    init(f"--alertmanager-file={ALERTMANAGER}")
    ALERTMANAGER.write_text("mine")

    assert f"kept      {ALERTMANAGER}" in init("--force").out
    assert ALERTMANAGER.read_text() == "mine"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_update_keeps_the_owner_and_the_group_through_which_prometheus_reads(init):
    rules = Path("setup/prometheus/nomad.rules.yml")
    init()
    rules.write_text("old")
    os.chown(rules, 1, 2)

    assert f"replaced  {rules}" in init("--update").out
    assert (rules.stat().st_uid, rules.stat().st_gid) == (1, 2)


@pytest.mark.parametrize(("flags", "is_kept"), [([], True), (["--force"], False)])
def test_nothing_is_written_through_a_link(init, tmp_path, flags, is_kept):
    ALERTMANAGER.parent.mkdir(parents=True)
    ALERTMANAGER.symlink_to(tmp_path / "elsewhere")

    output = init(*flags)

    assert ALERTMANAGER.is_symlink() is is_kept
    assert (f"{ALERTMANAGER} was a link" in output.err) is not is_kept
    assert not (tmp_path / "elsewhere").exists()


def test_full_disk_damages_no_file(init, monkeypatch):
    def write_half(path, _):
        path.write_text("half")
        raise OSError(errno.ENOSPC, "No space left on device")

    ALERTMANAGER.parent.mkdir(parents=True)
    ALERTMANAGER.write_text("mine")
    monkeypatch.setattr(Path, "write_bytes", write_half)

    with pytest.raises(click.ClickException, match=f"cannot write {ALERTMANAGER}: No space left"):
        init("--force")

    assert written() == {ALERTMANAGER: "mine"}


# The next commands.


CREATE_TOKENS = """\
export NOMAD_TOKEN=YOUR_MANAGEMENT_TOKEN
nomad acl policy apply nomad-exporter setup/nomad/policy.hcl
(umask 077; nomad acl token create -name nomad-exporter -policy nomad-exporter \
| awk '/^Secret ID/ {print $4}' > nomad-token)
nomad acl policy apply nomad-exporter-jobs setup/nomad/jobs-policy.hcl
(umask 077; nomad acl token create -name nomad-exporter-jobs -policy nomad-exporter-jobs \
| awk '/^Secret ID/ {print $4}' > nomad-jobs-token)
export NOMAD_EXPORTER_NOMAD_TOKEN_FILE="$PWD/nomad-token"
export NOMAD_EXPORTER_NOMAD_JOBS_TOKEN_FILE="$PWD/nomad-jobs-token"
"""
ALLOW_NETWORK = "export NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW=10.0.0.0/16"
START_EXPORTER = "nomad-exporter --nomad.cluster production --nomad.discover > exporter.log 2>&1 &"
START_PROMETHEUS = """\
promtool check config setup/prometheus/prometheus.yml
prometheus --config.file=setup/prometheus/prometheus.yml --storage.tsdb.path=setup/prometheus/data \
> prometheus.log 2>&1 &
sleep 30
"""
START_ALERTMANAGER = """\
amtool check-config setup/alertmanager/alertmanager.yml
alertmanager --config.file=setup/alertmanager/alertmanager.yml --storage.path=setup/alertmanager/data \
--cluster.listen-address= > alertmanager.log 2>&1 &
sleep 5
"""
START_GRAFANA = """\
GF_PATHS_PROVISIONING="$PWD/setup/grafana/provisioning" /path/to/grafana/bin/grafana server \
--homepath /path/to/grafana > grafana.log 2>&1 &
"""


@pytest.mark.parametrize(
    ("scheme", "agent_self", "tokens"),
    [
        ("http", WITHOUT_ACLS, ""),
        ("https", WITH_ACLS, CREATE_TOKENS),
        ("http", WITH_ACLS, CREATE_TOKENS + ALLOW_NETWORK),
    ],
    ids=["no ACLs", "ACLs and TLS", "ACLs without TLS"],
)
def test_steps_by_hand_continue_the_guide_and_have_its_checks(init, nomad, monkeypatch, scheme, agent_self, tokens):
    nomad.replies = replies("global", agent_self=agent_self)
    monkeypatch.setenv("NOMAD_ADDR", f"{scheme}://10.0.0.1:4646")
    [[_, _, directory, *flags]] = documented_commands("install.md", "By hand")
    *_, send_test_alert, list_rules, query = documented_commands("getting-started.md", "6. Reload and test")

    output = init(*flags, directory=directory)

    assert printed_steps(output) == [
        ("3. Create the tokens", split_commands(tokens)),
        ("4. Start the exporter", split_commands(START_EXPORTER)),
        ("5. Read the status page", split_commands("sleep 10\ncurl -sS http://localhost:9441/")),
        ("6. Start Prometheus", [*split_commands(START_PROMETHEUS), list_rules, query]),
        ("7. Start Alertmanager", [*split_commands(START_ALERTMANAGER), send_test_alert]),
        ("8. Open the dashboards", split_commands(START_GRAFANA)),
        ("9. Break something", documented_commands("getting-started.md", "8. Break something")),
    ]


def test_steps_for_running_services_name_the_files_and_leave_the_commands_to_the_guide(init):
    output = init("--alertmanager-file=running.yml").out
    steps = output[output.index("\n# ") :]
    headings = re.findall(r"^#+ (.+)", "".join(page.read_text() for page in GUIDE.glob("*.md")), re.MULTILINE)

    assert split_commands(steps) == []
    assert f"Merge {ALERTMANAGER.absolute()} into running.yml" in steps
    assert set(re.findall(r'"(.+?)"', steps)) == {"Getting started", "Alerts", "Load the alerts"} <= set(headings)


def test_steps_name_no_page_of_the_manual_because_pip_installs_none(init):
    assert ".md" not in init(*PLAIN_SEED).out


def test_update_does_not_warn_of_the_files_that_it_leaves_alone(init):
    init("--nomad.cluster", "production")

    assert init("--update").err == ""


def test_update_asks_for_a_merge_until_the_running_file_has_our_changed_routes(init):
    running = Path("running.yml")
    saved = Path("setup/init.yml")
    init("--alertmanager-file=running.yml")
    outdated = ALERTMANAGER.read_text().replace("group_interval: 90s", "group_interval: 20s")
    running.write_text(outdated)
    saved.write_text(re.sub(r"routes: .*", "routes: older", saved.read_text()))

    assert "+   group_interval: 90s" in init("--update").err
    assert "+   group_interval: 90s" in init("--update").err
    assert running.read_text() == outdated
    running.write_text(ALERTMANAGER.read_text())
    assert "routes" not in init("--update").err
    running.write_text(outdated)
    assert "have not changed, but" in init("--update").err


@pytest.mark.ci
@pytest.mark.parametrize("first_flags", [[], ["--alertmanager-file=running.yml"]])
def test_routes_count_as_merged_only_when_the_running_file_has_shown_them(init, first_flags):
    Path("running.yml").write_text("route: {receiver: mine}")
    init(*first_flags)

    assert "\n+ - matchers: [alert_source=" in init("--update", "--alertmanager-file=running.yml").err


def test_update_names_a_new_rule_file(init):
    init()
    Path("setup/prometheus/nomad-jobs.rules.yml").unlink()

    assert re.findall(r"(\S+) is new", init("--update").out) == ["setup/prometheus/nomad-jobs.rules.yml"]


@pytest.mark.ci
def test_change_with_a_side_effect_is_made_with_a_warning(init):
    output = init(alerts_file(alerts={"NomadNodeDown": {"severity": "Critical"}}))

    assert "alerts.yml: NomadNodeDown: " in output.err
    assert "severity: Critical" in Path("setup/prometheus/nomad.rules.yml").read_text()


def test_update_prints_no_steps_of_a_new_installation(init):
    init()

    output = init("--update")

    assert printed_steps(output) == []
    assert "reload Prometheus.\n# Reload Alertmanager when no alert is open" in output.out


def test_no_job_is_broken_unless_jobs_are_read(init):
    assert printed_steps(init())[-1] == ("9. Break something", [])


def test_cluster_without_acls_starts_with_the_exporter_and_its_flags(init, nomad):
    nomad.replies = replies("global", agent_self=WITHOUT_ACLS)
    flags = ["--nomad.ca-file", "a@b", "--nomad.discover", "--nomad.discover-filter", 'Name == "$a"', "--no-poll.jobs"]

    output = init("--force", *flags, "--exporter-address=a:1")

    assert commands(output)[0] == ["nomad-exporter", *flags, *IN_BACKGROUND]


def test_each_cluster_gets_another_token_file(init, nomad):
    nomad.replies = replies("global")
    file_names = {"../east": "nomad-token-..%2Feast", "default": "nomad-token-default", "west": "nomad-token-west"}
    agents = [
        {"name": "s1", "address": f"http://10.0.{number}.1:4646", "cluster": cluster}
        for number, cluster in enumerate(file_names)
    ]

    output = init(config_file(agents=agents))

    written = [words[-1].removesuffix(")") for words in commands(output) if "create" in words]
    assert written == [str(Path.cwd() / name) for name in file_names.values()]
    assert "The cluster west has ACLs" in output.out
    assert "edit the configuration file." in output.out
    assert f"Set the token_file of west to {Path.cwd()}/nomad-token-west" in output.out


def test_cluster_with_acls_gets_two_tokens_of_its_own(init, nomad, monkeypatch):
    monkeypatch.setenv("NOMAD_TOKEN", TOKEN)
    nomad.replies = replies("global")

    output = init("--nomad.discover")

    _, apply, create, apply_for_jobs, create_for_jobs, *exports, start = commands(output)[:9]
    assert apply == ["nomad", "acl", "policy", "apply", "nomad-exporter", "setup/nomad/policy.hcl"]
    assert create[-2:] == [">", "nomad-token)"]
    assert apply_for_jobs[-2:] == ["nomad-exporter-jobs", "setup/nomad/jobs-policy.hcl"]
    assert create_for_jobs[-2:] == [">", "nomad-jobs-token)"]
    assert exports == [
        ["export", f"NOMAD_EXPORTER_NOMAD_TOKEN_FILE={Path.cwd()}/nomad-token"],
        ["export", f"NOMAD_EXPORTER_NOMAD_JOBS_TOKEN_FILE={Path.cwd()}/nomad-jobs-token"],
        ["export", "NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW=10.0.0.0/16"],
    ]
    assert start == ["nomad-exporter", "--nomad.discover", *IN_BACKGROUND]
    assert "The cluster default has ACLs" in output.out


@pytest.mark.parametrize("flags", [(), ("--nomad.discover", "--no-poll.jobs")])
def test_no_jobs_token_is_suggested_unless_jobs_are_read(init, nomad, flags):
    nomad.replies = replies("global")

    assert "jobs-token" not in init(*flags).out


def test_jobs_token_of_a_cluster_in_the_file_is_named_by_its_key(init, nomad):
    nomad.replies = replies("global")
    seed = {"address": "http://10.0.0.1:4646", "cluster": "west", "token_file": "a", "allow": ["10.0.0.0/24"]}

    output = init(config_file(discover=[seed]))

    assert f"Set the jobs_token_file of west to {Path.cwd()}/nomad-jobs-token-west" in output.out
    assert "Set the token_file" not in output.out


def test_acls_are_not_claimed_without_an_answer(init, nomad):
    nomad.replies = replies("global", agent_self=REFUSED)

    output = init(*TLS_SEED)

    assert "If the cluster default has ACLs" in output.out
    assert "DISCOVER_ALLOW" not in output.out


def test_no_command_replaces_an_existing_token(init):
    Path("old").write_text(TOKEN)

    output = init("--nomad.token-file=old", "--nomad.jobs-token-file=new")

    assert re.findall(r"-policy (\S+) .* > (\w+)", output.out) == [("nomad-exporter-jobs", "new")]


def test_odd_directory_stays_text(init):
    directory = "it's $HOME; #: é"

    output = init(directory=directory)

    assert commands(output)[1][-1] == f"{directory}/nomad/policy.hcl"
    provisioning = yaml.safe_load(Path(directory, "grafana/provisioning/dashboards/nomad-exporter.yml").read_bytes())
    assert provisioning["providers"][0]["options"]["path"] == f"{Path.cwd()}/it's $$HOME; #: é/grafana/dashboards"


def test_failure_comes_before_all_other_output(capfd, monkeypatch):
    monkeypatch.setattr("sys.stderr", sys.stdout)

    command().main(["init", "setup", *PLAIN_SEED], standalone_mode=False)

    first, *_, last = capfd.readouterr().out.splitlines()
    assert NOT_ASKED in first
    assert "run init again with --force" in last
    assert "including the receivers" in last


def test_switch_that_is_off_stays_off_in_the_printed_command(init):
    assert " --nomad.skip-verify=false " in init(*TLS_SEED, "--nomad.skip-verify=false").out


def test_seed_without_nomads_name_in_its_certificate_is_scraped_with_its_own_name(init, monkeypatch):
    def transport(agent, *_):
        wrong_name = Failure(FailureReason.TLS, "mismatch", mistake=Mistake.WRONG_NAME)
        answers = {} if agent.tls.server_name else replies("global")
        return SimpleNamespace(get=lambda path, *_, **__: answers.get(path, wrong_name), close=lambda: None)

    monkeypatch.setattr("nomad_exporter.cli.init.survey.Transport", transport)

    init("--nomad.discover", "--nomad.address=https://nomad:4646")

    assert agent_jobs() == {
        "nomad-servers": ("?role=server", "server.global.nomad", "drop nomad:4646"),
        "nomad-clients": ("?role=client", "client.global.nomad", "drop nomad:4646"),
        "nomad-seed-1": ("", None, "keep nomad:4646"),
    }


def test_ca_path_that_names_a_file_is_used_like_a_ca_file(init, nomad, monkeypatch):
    trustme.CA().cert_pem.write_to_path("ca.pem")
    monkeypatch.setenv("NOMAD_CAPATH", "ca.pem")
    nomad.replies = replies("global")

    output = init(*TLS_SEED)

    assert scrape_jobs()["nomad-servers"]["tls_config"]["ca_file"] == str(Path("ca.pem").absolute())
    assert "ca_path=@ca.pem" in output.out
    assert output.err == ""


def test_scrape_job_of_the_exporter_accepts_its_longest_label(init):
    init()

    assert scrape_jobs()["nomad"]["label_value_length_limit"] >= MAX_LABEL_BYTES


def test_only_the_scrape_job_of_the_exporter_honors_its_labels(init):
    init()

    honors = {name: job.get("honor_labels", False) for name, job in scrape_jobs().items()}
    assert honors == {"nomad": True, "nomad-agents": False}
