"""The settings of discovery, and the exporter and ``check`` with them, on a simulated cluster in process."""

from __future__ import annotations

import re
from dataclasses import replace
from functools import partial

import pytest

from nomad_exporter.agents.judge.quorum.texts import AWAIT_DISCOVERY
from nomad_exporter.app.exporter import Exporter
from nomad_exporter.cli import entry
from nomad_exporter.cli.errors import ERRORS
from nomad_exporter.nomad.sources import Reply
from tests.support.commands import load_by_command
from tests.support.discovery import Watcher
from tests.support.pages import NOW, get, handle
from tests.support.schedules import recorded_log
from tests.support.sentences import NO_ADDRESS
from tests.support.waiting import eventually, eventually_equal

ADDRESS = "http://127.0.1.1:4646"
FLAGS = ("--nomad.discover", f"--nomad.address={ADDRESS}")


def main(*arguments):
    return entry.command().main([*arguments], standalone_mode=False)


@pytest.fixture
def load(tmp_path):
    """Return a function from flags, or from the text of a file, to the configuration."""

    def load(*flags, file=""):
        (tmp_path / "fleet.yml").write_text(file)
        return load_by_command(*flags, *([f"--config.file={tmp_path / 'fleet.yml'}"] if file else []))

    return load


@pytest.fixture
def watcher(monkeypatch):
    """Return a watcher whose cluster answers all requests of all transports."""
    watcher = Watcher().run()
    monkeypatch.setattr(
        "nomad_exporter.nomad.client.transport.Transport.get",
        lambda own, *rest, **options: watcher.transport(own.agent).get(*rest, **options),
    )
    return watcher


@pytest.mark.parametrize(
    ("flags", "file", "message"),
    [
        (
            [*FLAGS, "--nomad.token-file=t"],
            "",
            "set --nomad.discover-allow to the network of your agents, such as 127.0.1.0/24",
        ),
        (["--nomad.discover-allow=10.0.0.0/8"], "", "--nomad.discover-allow requires --nomad.discover"),
        ([*FLAGS, "--nomad.discover-allow=10.0.0.1/8"], "", "must be one network"),
        ([*FLAGS, "--nomad.discover-filter=a", "--nomad.discover-servers-only"], "", "cannot be used with"),
        (
            [],
            "discover: [{address: 'https://a:1', skip_verify: true, token: t}]",
            "discover[0].address: has no verified TLS",
        ),
        ([], "discover: [{address: 'http://a:1', token: t}]", "set allow to"),
        ([], "discover: [{cluster: a}]", NO_ADDRESS),
        (["--nomad.discover-allow=10.0.0.0/8"], "discover: [{address: 'http://a:1'}]", "set allow in its entries"),
        (["--nomad.discover-filter=a"], "discover: [{address: 'http://a:1'}]", "set filter in its entries"),
        (["--nomad.discover-servers-only"], "discover: [{address: 'http://a:1'}]", "set servers_only in its entries"),
        ([], "discover: [{address: 'https://a:1', token: a}, {address: 'https://b:1'}]", "must have the token"),
        ([], "discover: []", "must list at least one"),
        ([], "agents: [{address: 'http://a:1', allow: [10.0.0.0/8]}]", "unknown key"),
    ],
)
def test_wrong_setting_is_named(load, flags, file, message):
    with pytest.raises(ERRORS, match=re.escape(message)):
        load(*flags, file=file)


@pytest.mark.parametrize("value", ["", "''", "' '", "~", "null"])
@pytest.mark.parametrize(
    ("key", "file"),
    [
        ("defaults.cluster", "agents: [{address: 'http://a:1'}]\ndefaults:\n  cluster: "),
        ("agents[0].name", "agents:\n- address: http://a:1\n  name: "),
        ("discover[0].filter", "discover:\n- address: http://a:1\n  filter: "),
    ],
    ids=["cluster", "name", "filter"],
)
def test_lost_value_renames_no_series_and_selects_no_client(load, key, file, value):
    with pytest.raises(ERRORS, match=re.escape(f":3: {key}: must have a value")):
        load(file=file + value)


JOBS_TOKEN = "defaults: {jobs_token_file: t}\n"


@pytest.mark.parametrize(
    "file",
    [
        "agents: [{address: 'https://a:1', role: server}, {address: 'https://b:1'}]",
        "agents: [{address: 'https://b:1'}]\ndiscover: [{address: 'https://a:1'}]",
    ],
    ids=["beside an agent", "beside a seed"],
)
def test_listed_agent_without_a_role_gets_no_jobs_token(load, file):
    with pytest.raises(ERRORS, match=r"agents\[\d\].address: needs a role"):
        load(file=JOBS_TOKEN + file)


@pytest.mark.parametrize(
    "file",
    [
        "agents: [{address: 'https://a:1'}]",
        "discover: [{name: a, address: 'https://a:1'}]",
        "agents: [{address: 'https://a:1', role: both}, {address: 'https://b:1', server_name: client.global.nomad}]",
    ],
    ids=["only agent", "seed with a name", "client by its certificate"],
)
def test_role_is_required_only_where_it_protects_the_jobs_token(load, file):
    assert load(file=JOBS_TOKEN + file).agents[0].credentials.jobs_token_file


def test_flags_and_file_mean_the_same(load):
    flags = load(
        *FLAGS,
        "--nomad.agent-name=me",
        "--nomad.discover-allow=10.0.0.0/8",
        "--nomad.discover-allow=::1",
        "--nomad.cluster=a",
    )
    file = load(
        file=f"defaults: {{cluster: a}}\nagents: []\n"
        f"discover: [{{name: me, address: '{ADDRESS}', allow: [10.0.0.0/8, '::1']}}]"
    )

    assert (flags.seeds, flags.agents) == (file.seeds, file.agents)
    assert [agent.name for agent in flags.agents] == ["me"]


def test_listed_agents_differ_by_cluster_or_region(load):
    places = ("cluster: lab", "region: east", "region: west")
    config = load(file="agents:\n" + "".join(f"- {{name: s1, address: '{ADDRESS}', {place}}}\n" for place in places))

    assert [agent.key for agent in config.agents] == [("lab", "s1"), ("default", "s1.east"), ("default", "s1.west")]


def test_limit_of_requests_counts_the_discovered_agents(load, watcher):
    config = load(*FLAGS, "--poll.max-requests-per-second=1")

    assert config.for_fleet(tuple(watcher.discovery.agents)).poll.interval > 2 * config.poll.interval


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        (["ready"], 0, "OK c2 ready"),
        (["quorum", "--agent=s2"], 0, "OK s2 quorum"),
        (["quorum", "--nomad.agent-name=me"], 0, "OK me quorum"),
        (["ready", "--agent=s9"], 3, "No agent is called s9 (known: s1"),
        (["ready", "--nomad.discover-allow=127.0.1.0/30"], 0, "Refused in default (not_allowed): c1"),
        (["quorum", "--nomad.discover-allow=10.0.0.0/8", "--json"], 3, '"reason": "not_discovered"'),
        (["ready", "--cluster=lab"], 3, "--cluster must be one of default"),
    ],
)
def test_check_discovers(watcher, capsys, arguments, code, text):
    assert main("check", *FLAGS, "--timeout=20s", *arguments) == code
    assert text in "".join(capsys.readouterr())


@pytest.mark.ci
@pytest.mark.parametrize(("variable", "value"), [("ALLOW", "10.0.0.0/8"), ("FILTER", "a"), ("SERVERS_ONLY", "true")])
def test_only_check_ignores_a_variable_of_discovery_without_discovery(load, watcher, monkeypatch, variable, value):
    monkeypatch.setenv(f"NOMAD_EXPORTER_NOMAD_DISCOVER_{variable}", value)

    assert main("check", f"--nomad.address={ADDRESS}", "--timeout=20s") == 0
    with pytest.raises(ERRORS, match=f"{variable} requires NOMAD_EXPORTER_NOMAD_DISCOVER"):
        load()


@pytest.mark.ci
@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (["--nomad.discover-allow=10.0.0.0/8"], "--nomad.discover-allow requires --nomad.discover"),
        ([*FLAGS, "quorum", "--json"], '"reason": "not_discovered"'),
        (["--config.file=seeds.yml"], "set allow in its entries"),
    ],
    ids=["flag", "discovery", "seeds"],
)
def test_check_otherwise_heeds_the_allowed_networks(watcher, monkeypatch, tmp_path, capsys, arguments, text):
    monkeypatch.setenv("NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW", "10.0.0.0/8")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "seeds.yml").write_text(f"discover: [{{address: '{ADDRESS}'}}]")

    assert main("check", "--timeout=20s", *arguments) == 3
    assert text in "".join(capsys.readouterr())


@pytest.mark.ci
def test_check_asks_for_the_cluster_of_a_shared_name(watcher, tmp_path, capsys):
    (tmp_path / "f").write_text(
        f"discover: [{{address: '{ADDRESS}', cluster: a}}, {{address: '{ADDRESS}', cluster: b}}]"
    )
    check = partial(main, "check", f"--config.file={tmp_path / 'f'}", "--timeout=20s", "--agent=s1")

    assert (check(), check("--cluster=b")) == (3, 0)
    assert "--agent s1 requires --cluster, one of a, b" in capsys.readouterr().err


def test_exporter_follows_the_cluster_and_reads_its_file_only_at_a_reload(load, watcher):
    flags = (*FLAGS, "--poll.discover-interval=20ms")
    narrower = load(*flags, "--nomad.discover-allow=127.0.1.0/30")
    exporter = Exporter(load(*flags), lambda: narrower)
    watcher.tamper = lambda *_: Reply(403, b"Permission denied")
    with recorded_log("nomad_exporter.discovery.log") as records:
        exporter.start()
        try:
            eventually(lambda: records)
            watcher.tamper = lambda _, reply: reply
            eventually_equal(lambda: handle(exporter.app_state, get("/sd"), NOW).body.count(b"targets"), 5)
            exporter.reload()
            assert [entry.snapshot.is_polled for entry in exporter.app_state.store.entries()] == [True] * 3
        finally:
            exporter.stop()

    messages = [record.getMessage() for record in records]
    assert messages == ["discovery failed", "discovery recovered", "agents found", "agents gone", "agents refused"]


def node_lists(watcher):
    """Return the requests for the whole list of nodes."""
    lists = (path for _, path in watcher.requests if path.startswith("/v1/nodes") and "prefix" not in path)
    return [path for path in lists if "Name%20%3D%3D" not in path]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("names", "clients"), [([], set()), (["--agent=s2"], set()), (["--agent=c1"], {"127.0.1.101"})]
)
def test_check_of_the_quorum_reads_no_list_of_nodes_and_polls_no_other_client(watcher, names, clients):
    watcher.requests.clear()

    assert main("check", *FLAGS, "--timeout=20s", "quorum", *names) == 0
    assert node_lists(watcher) == []
    assert {host for host, _ in watcher.requests} == {"127.0.1.1", "127.0.1.2", "127.0.1.3", *clients}


@pytest.mark.ci
def test_check_finds_a_client_whose_name_has_a_part_of_its_id(watcher):
    watcher.join("s1", "127.0.1.1", http=5656)
    watcher.run()

    assert main("check", *FLAGS, "--timeout=20s", "quorum", "--agent=s1-new-s1") == 0


@pytest.mark.ci
def test_check_says_that_a_client_is_down(watcher, capsys):
    watcher.cluster.drain("c1")
    watcher.run().cluster.kill("c1")
    watcher.run(2)

    assert main("check", *FLAGS, "--timeout=20s", "live", "--agent=c1") == 3
    assert " c1 as down" in capsys.readouterr().out


@pytest.mark.ci
def test_check_names_nodes_that_need_attention_after_its_lines_and_stays_ok(watcher, capsys):
    watcher.cluster.set_eligibility("c1", eligible=False)
    watcher.cluster.stop_docker("c2")
    watcher.run(2)

    assert main("check", *FLAGS, "--timeout=20s") == 0
    *reports, ineligible, driver = capsys.readouterr().out.splitlines()
    assert [line[:3] for line in reports] == ["OK "] * 5
    assert ineligible.startswith("  Note: ineligible nodes in default/global: c1. ")
    assert ineligible.endswith(" nomad node eligibility -enable -region=global id-global-c1")
    assert driver.startswith("  Note: unhealthy drivers in default/global: c2 (docker: Failed to connect")


@pytest.mark.ci
def test_check_calls_a_vanished_client_neither_lost_nor_ready(watcher, capsys):
    watcher.cluster.kill("c1")
    watcher.run(3)

    assert main("check", *FLAGS, "--timeout=20s", "--verdict.ephemeral-pools=default", "--agent=c1") != 0
    assert "lost nodes" not in capsys.readouterr().out


@pytest.mark.ci
@pytest.mark.parametrize("arguments", [["--agent=c2"], ["--json"], ["quorum", "--agent=c1"]])
def test_check_has_no_note_about_a_node_that_it_was_not_asked_about(watcher, capsys, arguments):
    watcher.cluster.set_eligibility("c1", eligible=False)
    watcher.run()

    assert main("check", *FLAGS, "--timeout=20s", *arguments) == 0
    assert "Note" not in capsys.readouterr().out


@pytest.mark.parametrize("selection", [[], ["--agent=s1"]], ids=["cluster", "server"])
def test_check_with_refused_servers_does_not_ask_for_discovery(watcher, capsys, selection):
    assert main("check", "quorum", *FLAGS, "--nomad.discover-allow=127.0.1.1/32", *selection) == 2

    output = capsys.readouterr()
    assert AWAIT_DISCOVERY in output.out
    assert "add its IP address to --nomad.discover-allow" in output.err


def test_check_names_the_way_out_of_too_many_nodes_and_reads_them_once(watcher, capsys, monkeypatch):
    monkeypatch.setattr("nomad_exporter.nodes.read.source.NODES_LIMIT", 1)
    watcher.requests.clear()

    assert main("check", *FLAGS, "--timeout=20s") == 3
    assert "--nomad.discover-servers-only" in capsys.readouterr().out
    assert {host for host, _ in watcher.requests} == {"127.0.1.1"}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("flag", "key", "status"),
    [
        ("--nomad.discover", "agents", 503),
        ("--nomad.discover=false", "agents", 200),
        ("--nomad.discover", "discover", 200),
    ],
)
def test_ignored_discovery_is_a_problem_at_once(load, watcher, flag, key, status):
    config = load(flag, file=f"{key}: [{{name: c1, address: 'http://127.0.1.101:4646'}}]")
    app_state = replace(watcher.app_state, ignored_discovery=config.ignored_discovery)

    assert handle(app_state, get("/health/problems"), watcher.now()).status_code == status


@pytest.mark.ci
def test_check_does_not_take_a_client_for_the_dead_voter_whose_address_it_has(watcher, capsys):
    for name in ("s2.global", "s3.global"):
        watcher.cluster.kill(name)
    watcher.run(2)
    watcher.join("c3", "127.0.1.3")

    assert main("check", *FLAGS, "--timeout=20s", "live", "--agent=s3") == 3
    assert "Another agent answers" in capsys.readouterr().out


@pytest.mark.ci
def test_check_does_not_trust_an_agent_that_rejects_the_token_at_a_dead_voters_address(watcher, monkeypatch, capsys):
    def get(own, path, *rest, **options):
        if own.agent.address.host == "127.0.1.3" and path.startswith("/v1/agent/self"):
            return Reply(403, b"Permission denied")
        return watcher.transport(own.agent).get(path, *rest, **options)

    for name in ("s2.global", "s3.global"):
        watcher.cluster.kill(name)
    watcher.run(2)
    watcher.join("c3", "127.0.1.3")
    monkeypatch.setattr("nomad_exporter.nomad.client.transport.Transport.get", get)

    assert main("check", *FLAGS, "--timeout=20s", "live", "--agent=s3") == 3
    assert "may be of another cluster" in capsys.readouterr().out


@pytest.mark.ci
@pytest.mark.parametrize("status", ["left", "failed"])
def test_check_finds_a_server_without_a_vote_by_its_name(watcher, capsys, status):
    check = partial(main, "check", *FLAGS, "--timeout=20s")
    watcher.cluster.partition("s3.global", watcher.cluster.world.agents)
    watcher.run(2)
    if status == "left":
        watcher.cluster.force_leave("s1.global", "s3.global")
    watcher.run()
    assert (check("live", "--agent=s3"), check("ready", "--agent=s3")) == (0, 2)

    watcher.cluster.kill("s3.global")
    assert (check("live", "--agent=s3"), check("live", "--agent=s3.global")) == (2, 2)
    assert f"The servers report the agent as {status}." in capsys.readouterr().out
    assert check("quorum", "--agent=s3") != 0
    assert check("live") == 2

    watcher.join("c3", "127.0.1.3")
    watcher.run()
    assert check("live", "--agent=s3") == 3, "another agent's answer must not pass for the server"


@pytest.mark.ci
def test_check_of_all_agents_misses_a_server_that_gossip_has_forgotten(watcher, capsys):
    watcher.cluster.kill("s3.global")
    watcher.run(3).cluster.force_leave("s1.global", "s3.global", prune=True)
    watcher.run()

    assert main("check", *FLAGS, "--timeout=20s", "ready") == 2
    assert "Gossip does not list 1 of the missing servers." in capsys.readouterr().out
    assert main("check", *FLAGS, "--timeout=20s", "ready", "--agent=s1") == 0
