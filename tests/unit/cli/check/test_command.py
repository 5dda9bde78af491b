"""The command line of a check: its settings, the agents it polls, its timeout and its errors."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.budget import polling_seconds
from nomad_exporter.cli.check.command import UNKNOWN, command
from nomad_exporter.config import parsers
from nomad_exporter.config.settings import SETTINGS, Setting
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, SELF, Source
from nomad_exporter.output.reports.report import CheckState
from nomad_sim.api.routes import NomadApi
from tests.support.answers import REFUSED, FakeClock
from tests.support.drain_layouts import Cluster
from tests.support.fleets import AT, reading
from tests.support.sentences import INTERNAL_ERROR, NOT_A_DURATION, error_text, ignored_beside_agents
from tests.support.sim_requests import with_clients
from tests.unit.cli.check.simulated_nomad import S1, Nomad, listed


@dataclass(frozen=True)
class Polled:
    """The arguments of one call that polls agents."""

    agents: list[Agent]
    sources: set[Source[Any]]
    seconds: float


@pytest.fixture(autouse=True)
def _clear_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("NOMAD_")]:
        monkeypatch.delenv(name)


@pytest.fixture
def polled(monkeypatch: pytest.MonkeyPatch) -> list[Polled]:
    """Record the calls that poll agents; every agent refuses the connection."""
    calls: list[Polled] = []

    def poll_agents(
        agents: Iterable[Agent], _: Iterable[Agent], sources: Collection[Source[Any]], seconds: float, __: object
    ) -> list[Snapshot]:
        chosen = list(agents)
        calls.append(Polled(chosen, set(sources), seconds))
        return [Snapshot(agent).after(reading(HEALTH, REFUSED)).after(reading(SELF, REFUSED)) for agent in chosen]

    monkeypatch.setattr("nomad_exporter.cli.check.collect.poll_agents", poll_agents)
    monkeypatch.setattr("nomad_exporter.cli.check.search.ask_for_names", lambda agents, *_: list(map(Snapshot, agents)))
    monkeypatch.setattr("nomad_exporter.base.clock.now", lambda: AT)
    monkeypatch.setattr("time.process_time", lambda: 0.1)
    return calls


@pytest.fixture
def fleet(tmp_path: Path) -> str:
    """Write a file that lists three agents."""
    path = tmp_path / "fleet.yml"
    agents = [{"name": name, "address": f"http://{name}.example.org:4646"} for name in ("s1", "s2", "c1")]
    path.write_text(json.dumps({"agents": agents, "poll": {"timeout": "2s"}, "web": {"listen_address": [":1"]}}))
    return str(path)


def check(*arguments: str) -> int:
    code: int = command().main([*arguments], standalone_mode=False)
    return code


@pytest.fixture
def error_of(capsys: pytest.CaptureFixture[str]) -> Callable[..., str]:
    """Return the line with which a check refuses its arguments."""

    def error_of_arguments(*arguments: str) -> str:
        assert check(*arguments) == UNKNOWN
        output = capsys.readouterr()
        (line,) = output.err.splitlines()
        assert output.out == ""
        return line.removeprefix("nomad-exporter: ")

    return error_of_arguments


def test_default_check_polls_local_agent_for_ready(polled: list[Polled]) -> None:
    assert check() == 2

    (call,) = polled
    assert [str(agent.address) for agent in call.agents] == ["http://127.0.0.1:4646"]
    assert call.sources == {HEALTH, SELF}


@pytest.mark.parametrize(
    ("arguments", "names"),
    [
        pytest.param(["ready"], ["s1", "s2", "c1"], id="all"),
        pytest.param(["--agent", "s2"], ["s2"], id="one"),
        pytest.param(["live", "--agent", "c1", "--agent", "s1"], ["s1", "c1"], id="two in the order of the file"),
        pytest.param(["--agent", "s1", "--agent", "s1"], ["s1"], id="a repeated name"),
        pytest.param(["quorum", "--agent", "s2"], ["s1", "s2", "c1"], id="all for quorum"),
    ],
)
def test_only_selected_agents_are_polled(
    polled: list[Polled], fleet: str, arguments: list[str], names: list[str]
) -> None:
    check("--config.file", fleet, *arguments)

    assert [agent.name for agent in polled[0].agents] == names


def test_only_selected_agents_are_reported(
    polled: list[Polled], fleet: str, capsys: pytest.CaptureFixture[str]
) -> None:
    check("--config.file", fleet, "quorum", "--agent", "s2")

    line, remedy = capsys.readouterr().out.splitlines()
    assert line.startswith("CRITICAL s2 quorum: ")
    assert remedy.startswith("  Remedy: ")


def test_unknown_agent_is_refused_with_known_names(
    polled: list[Polled], fleet: str, error_of: Callable[..., str]
) -> None:
    line = error_of("--config.file", fleet, "--agent", "s9")

    assert line == (
        "--agent must be one of s1, s2, c1 (got 's9'). "
        "A name in Nomad works only if it is known to be unique. To find more agents, add --nomad.discover."
    )
    assert polled == []


@pytest.mark.usefixtures("polled")
def test_wait_accepts_a_name_that_a_silent_agent_may_have_in_nomad(fleet, capsys):
    assert check("--config.file", fleet, "--agent", "s9", "--wait", "500ms") == 3
    assert "No agent is called s9" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "environment", "timeout"),
    [
        pytest.param([], {}, 4.0, id="default"),
        pytest.param(["--poll.timeout", "3s"], {}, 3.0, id="poll timeout"),
        pytest.param(["--poll.timeout", "3s", "--timeout", "2s"], {}, 2.0, id="timeout of the check"),
        pytest.param(["--timeout", "30s"], {}, 30.0, id="longer than a poll of the exporter"),
        pytest.param([], {"NOMAD_EXPORTER_POLL_TIMEOUT": "1s"}, 1.0, id="variable"),
        pytest.param([], {"NOMAD_EXPORTER_POLL_HEALTH_INTERVAL": "2s"}, 4.0, id="interval without effect"),
    ],
)
def test_timeout_defaults_to_poll_timeout(
    polled: list[Polled],
    arguments: list[str],
    environment: dict[str, str],
    timeout: float,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, value in environment.items():
        monkeypatch.setenv(name, value)

    check(*arguments)

    assert polled[0].seconds == polling_seconds(timeout, 0.1)


@pytest.mark.parametrize(
    ("text", "problem"),
    [("soon", NOT_A_DURATION), ("0s", error_text(parsers.duration, "0s")), ("61s", "must be at most 1m")],
)
def test_invalid_timeout_is_refused(text: str, problem: str, error_of: Callable[..., str]) -> None:
    assert error_of("--timeout", text) == f"--timeout {problem} (got '{text}')"


def test_wait_repeats_the_check_until_its_time_is_up(polled: list[Polled], monkeypatch: pytest.MonkeyPatch) -> None:
    clock = FakeClock()
    monkeypatch.setattr("nomad_exporter.base.clock.now", clock)
    monkeypatch.setattr("time.sleep", clock.advance)

    assert check("--wait", "5s", "--timeout", "2s") == 2
    assert [call.seconds for call in polled] == pytest.approx([1.7, 1.7, 1.7, 1.7, 1.0])


def test_unreadable_credential_ends_the_wait_at_once(
    polled: list[Polled], error_of: Callable[..., str], tmp_path: Path
) -> None:
    file = tmp_path / "fleet.yml"
    file.write_text("agents:\n- {name: a, address: 'https://a:4646', token_file: none}\n- {address: 'http://b:4646'}\n")

    problem = "must be the path of a file with the token (No such file or directory)"
    line = error_of("--wait=5m", "--nomad.token-file", "/no/token")
    assert line == f"--nomad.token-file {problem}"
    line = error_of("--wait=5m", "--config.file", str(file))
    assert line == f"{file}:2: agents[0].token_file: {problem}"
    assert polled == []


def test_unreadable_credential_of_the_only_seed_ends_the_wait_at_once(
    error_of: Callable[..., str], tmp_path: Path
) -> None:
    address = f"unix://{tmp_path}/api.sock"
    file = tmp_path / "fleet.yml"
    file.write_text(f"discover:\n- {{address: '{address}', token_file: none}}\n")

    problem = "must be the path of a file with the token (No such file or directory)"
    flags = ["--nomad.discover", f"--nomad.address={address}", f"--nomad.token-file={tmp_path}/none"]
    assert error_of("--wait=10ms", *flags) == f"--nomad.token-file {problem}"
    assert error_of("--wait=10ms", "--config.file", str(file)) == f"{file}:2: discover[0].token_file: {problem}"


@pytest.mark.parametrize("other", ["- {address: 'unix://DIR/b', cluster: b}", "agents: [{address: 'unix://DIR/b'}]"])
def test_unreadable_credential_of_a_seed_does_not_stop_a_check_that_can_ask_another_agent(
    other: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    text = f"discover:\n- {{address: 'unix://DIR/a', token_file: none}}\n{other}\n"
    file = tmp_path / "fleet.yml"
    file.write_text(text.replace("DIR", str(tmp_path)))

    check("--wait=10ms", "--config.file", str(file))

    assert "not_discovered" in capsys.readouterr().out


def test_credentials_of_agents_that_are_not_checked_do_not_matter(polled: list[Polled], tmp_path: Path) -> None:
    file = tmp_path / "fleet.yml"
    file.write_text(
        "agents:\n- {name: a, address: 'http://a:4646', token_file: none}\n- {name: b, address: 'http://b:4646'}\n"
    )

    assert check("--wait=10ms", "--config.file", str(file), "--agent=b") == 2


def test_autopilot_is_polled_if_enabled(polled: list[Polled]) -> None:
    check("quorum", "--poll.autopilot")

    assert AUTOPILOT in polled[0].sources


def test_warn_reports_failure_as_warning(polled: list[Polled], capsys: pytest.CaptureFixture[str]) -> None:
    assert check("--warn", "--nomad.agent-name", "s1") == 1
    assert capsys.readouterr().out.startswith("WARNING s1 ready: unresponsive: ")


@pytest.mark.parametrize(
    "setting",
    [setting for setting in SETTINGS.values() if setting.section in ("web", "log")],
    ids=lambda setting: setting.name,
)
def test_flag_without_effect_is_refused(setting: Setting, error_of: Callable[..., str]) -> None:
    assert error_of(setting.flag, "1").startswith(f"No such option '{setting.flag}'")


def test_every_error_is_unknown(error_of: Callable[..., str], monkeypatch: pytest.MonkeyPatch) -> None:
    assert error_of("--nomad.cert-file", "cert") == "--nomad.cert-file requires --nomad.key-file"
    assert error_of("sleepy").startswith("Invalid value for ")
    assert error_of("--config.file", "/no/such/file") == "--config.file /no/such/file: No such file or directory"
    monkeypatch.setattr("nomad_exporter.cli.check.command.load_config", lambda *_: 1 / 0)
    assert error_of().startswith(f"{INTERNAL_ERROR}: ZeroDivisionError in tests/unit/cli/check/test_command.py:")


def test_exit_code_of_an_error_is_that_of_unknown() -> None:
    assert CheckState.UNKNOWN == UNKNOWN


def test_variable_without_effect_is_accepted(polled: list[Polled], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NOMAD_EXPORTER_WEB_LISTEN_ADDRESS", ":1 :2")
    monkeypatch.setenv("NOMAD_EXPORTER_VERDICT_FAILURE_THRESHOLD", "9")

    assert check("live") == 2


def test_help_lists_only_flags_with_effect(capsys: pytest.CaptureFixture[str]) -> None:
    check("--help")

    text = capsys.readouterr().out
    assert [
        flag for flag in ("--nomad.address", "--poll.timeout", "--verdict.max-leader-contact") if flag not in text
    ] == []
    assert [
        flag for flag in ("--web.", "--log.", "--poll.interval", "--verdict.failure-threshold") if flag in text
    ] == []


def test_check_in_task_does_not_request_node_name(
    polled: list[Polled], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("NOMAD_UNIX_ADDR", "unix:///secrets/api.sock")
    monkeypatch.setenv("NOMAD_ADDR", "")
    monkeypatch.setattr("nomad_exporter.nomad.naming.node_name", lambda _: pytest.fail("node name requested"))

    check()

    assert capsys.readouterr().err == ""


def test_ignored_setting_is_reported_on_stderr(
    polled: list[Polled], fleet: str, capsys: pytest.CaptureFixture[str]
) -> None:
    check("--config.file", fleet, "--nomad.address", "http://other:4646")

    output = capsys.readouterr()
    assert output.err == f"nomad-exporter: {ignored_beside_agents('--nomad.address')}\n"
    assert [line.split()[1] for line in output.out.splitlines()] == ["s1", "s2", "c1", "for"]


# The quorum of a fleet with clients.


def fleet_with_roles(folder: Path, *names: str) -> str:
    """Write a file with servers (s…), clients (c…) and agents without a role, and return its path."""
    roles = {"s": {"role": "server"}, "c": {"role": "client"}}
    agents = [{"name": name, "address": f"http://{name}.example.org:4646", **roles.get(name[0], {})} for name in names]
    path = folder / "roles.yml"
    path.write_text(json.dumps({"agents": agents}))
    return str(path)


@pytest.mark.parametrize(
    ("arguments", "names"),
    [
        pytest.param([], ["s1", "a1"], id="cluster"),
        pytest.param(["--agent", "s1"], ["s1", "a1"], id="server"),
        pytest.param(["--agent", "c2"], ["s1", "a1", "c2"], id="client"),
    ],
)
def test_quorum_polls_no_client_unless_it_is_named(
    polled: list[Polled], tmp_path: Path, arguments: list[str], names: list[str]
) -> None:
    check("quorum", "--config.file", fleet_with_roles(tmp_path, "s1", "a1", "c1", "c2"), *arguments)

    assert [agent.name for agent in polled[0].agents] == names


def test_quorum_polls_a_client_that_is_the_only_agent(polled: list[Polled], tmp_path: Path) -> None:
    check("quorum", "--config.file", fleet_with_roles(tmp_path, "c1"))

    assert [agent.name for agent in polled[0].agents] == ["c1"]


def test_quorum_of_one_server_with_clients_is_about_the_cluster(
    polled: list[Polled], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    check("quorum", "--json", "--config.file", fleet_with_roles(tmp_path, "s1", "c1", "c2"))

    result = json.loads(capsys.readouterr().out)
    assert [cluster["nomad_cluster"] for cluster in result["clusters"]] == ["default"]
    assert [agent["agent"] for agent in result["agents"]] == ["s1"]


def test_quorum_of_clients_alone_is_no_yes(
    polled: list[Polled], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert check("quorum", "--config.file", fleet_with_roles(tmp_path, "c1", "c2")) == 2
    assert capsys.readouterr().out.startswith("CRITICAL default/unknown quorum: unknown: No server of this cluster ")
    assert polled[0].agents == []


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["--job", "web"], "--job applies only to the questions jobs, deployment (got ready); use check jobs --job"),
        (["deployment"], "check deployment requires --job "),
        (["deployment", "--job", "web", "--agent", "s1"], "--agent does not apply to deployment; "),
        (["drain"], "check drain requires --agent "),
        (["drain", "--agent", "c1", "--agent", "c2"], "--agent must be given once (got 2 values)"),
        (["drain", "--agent", "c1", "--namespace", "shop"], "--namespace applies only to the questions jobs, "),
        (["jobs", "--job", "web", "--job", "api"], "--job must be given once (got 2 values)"),
        (["jobs", "--namespace", ""], "--namespace must not be empty"),
        (["jobs", "--agent", "s1"], "--agent does not apply to jobs; "),
    ],
)
def test_unclear_selection_of_jobs_is_refused(error_of: Callable[..., str], arguments: list[str], error: str) -> None:
    assert error_of(*arguments).startswith(error)


@pytest.mark.parametrize(
    ("arguments", "code", "output", "progress"),
    [
        (["drain", "--agent", "c1"], 2, "CRITICAL c1 drain: down: Do not drain: ", ""),
        (["drain", "--agent", "c1", "--warn", "--json"], 1, '{\n  "verdict": "drain",\n  "ok": false,\n', ""),
        (["deployment", "--job", "api", "--json"], 2, '{\n  "verdict": "deployment",\n  "ok": false,\n', ""),
        (
            ["deployment", "--job", "api", "--wait", "10ms"],
            2,
            "CRITICAL default/api deployment: ",
            "does not run in full",
        ),
    ],
)
def test_answer_goes_to_standard_output_and_progress_to_standard_error(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    arguments: list[str],
    code: int,
    output: str,
    progress: str,
) -> None:
    nomad = Nomad(NomadApi(with_clients()))
    nomad.jobs.submit("api")
    if "drain" in arguments:
        cluster = Cluster()
        cluster.add_client("c1")
        cluster.put("api", "c1")
        nomad.jobs.send = cluster.send
    monkeypatch.setattr("nomad_exporter.cli.check.jobs.start.Transport", lambda *_, **__: nomad.connect(listed(S1)))
    monkeypatch.setattr("nomad_exporter.base.clock.now", lambda: nomad.jobs.now)
    monkeypatch.setattr("time.sleep", pytest.fail)

    assert check(*arguments) == code

    printed = capsys.readouterr()
    assert printed.out.startswith(output)
    assert progress in printed.err if progress else printed.err == ""


def test_unusable_jobs_token_ends_only_the_wait_for_jobs(
    polled: list[Polled], error_of: Callable[..., str], tmp_path: Path
) -> None:
    arguments = ("--wait", "10ms", "--nomad.jobs-token-file", str(tmp_path / "missing"))

    assert "--nomad.jobs-token-file" in error_of("jobs", *arguments)
    assert check("ready", *arguments) == 2
    assert len(polled) == 1
