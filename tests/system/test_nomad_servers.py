"""The example of Nomad servers in Kubernetes: valid manifests, probes about one server, and stops that wait for all."""

from __future__ import annotations

import contextlib
import json
import re
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from nomad_exporter.cli.init.prometheus import LABEL_VALUE_LENGTH_LIMIT
from tests.support.add_probes import added_fields
from tests.support.demo import Demo, running_demo
from tests.support.exporter import Exporter, running
from tests.support.helm import ROOT, Manifest, budget, manifests, validate
from tests.support.probe_commands import FakeExporter, link_programs, start_command
from tests.support.real_tools import require_tool
from tests.support.scraping import parse_page
from tests.support.waiting import PATIENCE, eventually

EXAMPLE = (ROOT / "examples/kubernetes/nomad-servers.yml").read_text()


def run_sed(script: str) -> str:
    command = [require_tool("sed"), script]
    return subprocess.run(command, input=EXAMPLE, capture_output=True, text=True, check=True).stdout


[WITHOUT_TLS] = re.findall(r"sed '(.+)' nomad-servers.yml", EXAMPLE)

TLS = manifests(EXAMPLE)
PLAIN = manifests(run_sed(WITHOUT_TLS))
WITH_LIVENESS = manifests(re.sub(r"^( +)#(livenessProbe:|  )", r"\1\2", EXAMPLE, flags=re.MULTILINE))
PATCH = added_fields()

CRASH_BACKOFF_SECONDS = 300
"""The longest time that the kubelet waits before it restarts a container."""

SERVERS = ("s1", "s2", "s3")

PODS = ("nomad-server-0", "nomad-server-1", "nomad-server-2")


def one(found: list[Manifest], kind: str, name: str = "nomad-server") -> Manifest:
    [manifest] = [each for each in found if (each["kind"], each["metadata"]["name"]) == (kind, name)]
    return manifest


def pod(found: list[Manifest]) -> Manifest:
    spec: Manifest = one(found, "StatefulSet")["spec"]["template"]["spec"]
    return spec


def nomad(found: list[Manifest]) -> Manifest:
    container, _ = pod(found)["containers"]
    return dict(container)


def sidecar(found: list[Manifest]) -> Manifest:
    _, container = pod(found)["containers"]
    return dict(container)


@pytest.mark.parametrize("found", [TLS, PLAIN, WITH_LIVENESS], ids=["TLS", "plain", "liveness"])
@pytest.mark.parametrize("kubernetes", ["1.27", "1.29", "1.37"])
def test_manifests_are_valid(found: list[Manifest], kubernetes: str) -> None:
    for manifest in found:
        validate(manifest, kubernetes)


def test_pod_monitor_of_the_documents_finds_the_exporters() -> None:
    [text] = re.findall(r"```yaml\n(apiVersion.*?)```", (ROOT / "docs/reference/deployment.md").read_text(), re.DOTALL)
    [monitor] = manifests(text)
    validate(monitor, "1.29")

    template = one(TLS, "StatefulSet")["spec"]["template"]
    assert monitor["spec"]["selector"]["matchLabels"] == template["metadata"]["labels"]
    assert monitor["spec"]["podMetricsEndpoints"] == [{"port": sidecar(TLS)["ports"][0]["name"], "honorLabels": True}]
    assert monitor["spec"]["labelValueLengthLimit"] == LABEL_VALUE_LENGTH_LIMIT


@pytest.mark.parametrize("probe", ["livenessProbe", "readinessProbe"])
def test_probe_of_the_patch_is_that_of_the_example(probe: str) -> None:
    assert nomad([PATCH])[probe] == nomad(WITH_LIVENESS)[probe]


def test_patch_adds_valid_fields() -> None:
    validate({"apiVersion": "v1", "kind": "Pod", "spec": pod([PATCH])}, "1.27")


def test_only_the_image_must_be_edited() -> None:
    assert re.findall(r"(\S+) # EDIT\n", EXAMPLE) == ["registry.example.org/nomad-exporter:VERSION"]


def test_example_without_tls_names_no_certificate() -> None:
    assert "tls" in json.dumps(TLS)
    assert "tls" not in json.dumps(PLAIN)
    assert "https" not in json.dumps(PLAIN)


def test_liveness_survives_a_crash_loop_of_the_exporter() -> None:
    assert "livenessProbe" not in nomad(TLS)
    assert budget(nomad(WITH_LIVENESS)["livenessProbe"]) > CRASH_BACKOFF_SECONDS + 60


def test_liveness_gives_up_on_the_exporter_before_the_kubelet_counts_a_failure() -> None:
    probe = nomad(WITH_LIVENESS)["livenessProbe"]
    [wait] = re.findall(r"& sleep (\d+); kill", probe["exec"]["command"][-1])

    assert int(wait) < probe["timeoutSeconds"]


def test_nomad_starts_without_the_exporter() -> None:
    volumes = {volume["name"]: volume for volume in pod(TLS)["volumes"]}

    assert "initContainers" not in pod(TLS)
    assert [container["name"] for container in pod(TLS)["containers"]] == ["nomad", "nomad-exporter"]
    assert all(volumes[mount["name"]]["secret"]["optional"] for mount in sidecar(TLS)["volumeMounts"])


def test_hanging_exporter_is_replaced_soon() -> None:
    probe = sidecar(TLS)["livenessProbe"]

    assert budget(probe) + probe["terminationGracePeriodSeconds"] <= 35


def test_hanging_server_does_not_use_up_the_grace_period_of_the_pod() -> None:
    assert nomad(WITH_LIVENESS)["livenessProbe"]["terminationGracePeriodSeconds"] <= 10


def test_start_of_the_exporter_may_take_three_minutes() -> None:
    probe = sidecar(TLS)["startupProbe"]

    assert probe["httpGet"] == sidecar(TLS)["livenessProbe"]["httpGet"]
    assert budget(probe) >= 180


def test_pod_is_ready_soon_and_unready_late() -> None:
    probe = nomad(TLS)["readinessProbe"]

    assert nomad(TLS)["startupProbe"]["periodSeconds"] <= 2
    assert probe["periodSeconds"] <= 2
    assert budget(probe) >= 30


def test_start_may_take_ten_minutes() -> None:
    startup = nomad(TLS)["startupProbe"]

    assert budget(startup) >= 600
    assert startup["tcpSocket"] == {"port": "http"}


def test_grace_period_covers_the_wait_before_the_stop() -> None:
    [wait] = re.findall(r"timeout (\d+) sh", nomad(TLS)["lifecycle"]["preStop"]["exec"]["command"][-1])

    assert pod(TLS)["terminationGracePeriodSeconds"] >= int(wait) + 30


def own_config(name: str) -> Manifest:
    return dict(json.loads(one(TLS, "ConfigMap")["data"][f"{name}.json"]))


@pytest.mark.parametrize("name", PODS)
def test_server_has_an_address_that_a_restart_does_not_change(name: str) -> None:
    [service] = set(own_config(name)["advertise"].values())

    assert one(TLS, "Service", service)["spec"]["selector"] == {"statefulset.kubernetes.io/pod-name": name}
    assert service != name, "/etc/hosts resolves the name of a Pod to its own address"


@pytest.mark.parametrize("name", PODS)
def test_server_joins_the_others_and_not_itself(name: str) -> None:
    others = [own_config(other)["advertise"]["serf"] for other in PODS if other != name]

    assert own_config(name)["server"]["server_join"]["retry_join"] == others


# The probes of three Pods.


QUICKLY = ("--poll.interval=2s", "--poll.health-interval=2s")


def replace_all(text: str, replaced: Mapping[str, str]) -> str:
    for old, new in replaced.items():
        text = text.replace(old, new)
    return text


def certificates(demo: Demo) -> dict[str, str]:
    """Return the demo's files by their paths in the Pods."""
    files = Path(demo.config_file).parent
    return {
        "/tls/ca.pem": f"{files}/nomad-agent-ca.pem",
        "/tls/cert.pem": f"{files}/global-cli-nomad.pem",
        "/tls/key.pem": f"{files}/global-cli-nomad-key.pem",
    }


@contextlib.contextmanager
def running_sidecar(demo: Demo, name: str, found: list[Manifest]) -> Iterator[Exporter]:
    """Run the exporter with the arguments of the manifest, beside one server of the demo."""
    address = demo.agents()[f"{name}.global"][-1]
    replaced = {"$(POD_NAME)": PODS[SERVERS.index(name)], "https://127.0.0.1:4646": address, **certificates(demo)}
    arguments = [replace_all(argument, replaced) for argument in sidecar(found)["args"]]
    with running(*arguments, *QUICKLY, env={"NOMAD_ADDR": address}) as exporter:
        yield exporter


@pytest.mark.full
@pytest.mark.slow
@pytest.mark.parametrize(("found", "options"), [(PLAIN, ()), (TLS, ("--verify-https-client",))], ids=["plain", "TLS"])
@pytest.mark.alone
def test_killed_server_changes_no_probe_of_the_other_pods(found: list[Manifest], options: tuple[str, ...]) -> None:
    readiness = nomad(found)["readinessProbe"]["httpGet"]["path"]
    [liveness] = re.findall(r":9441(\S+)", nomad(WITH_LIVENESS)["livenessProbe"]["exec"]["command"][-1])
    with running_demo("--clients=0", *options) as demo, contextlib.ExitStack() as stack:
        pods = {name: stack.enter_context(running_sidecar(demo, name, found)) for name in SERVERS}

        def probes(name: str) -> tuple[str, str]:
            return pods[name].get(liveness).json()["reason"], pods[name].get(readiness).json()["reason"]

        eventually(lambda: all(probes(name) == ("ok", "ok") for name in SERVERS))
        killed = next(name for name in SERVERS if "Follower" in pods[name].get(readiness).text)
        others = [name for name in SERVERS if name != killed]
        demo.do(f"{killed}.global", "kill")
        seen: set[tuple[str, str]] = set()

        def is_dead() -> bool:
            seen.update(map(probes, others))
            return probes(killed) == ("unresponsive", "unresponsive")

        eventually(is_dead)
        assert seen == {("ok", "ok")}


# The commands, with both families of programs.


@pytest.fixture(params=["BusyBox", "GNU"])
def programs(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    return link_programs(tmp_path, request.param)


def is_live(programs: Path, port: int, wait: str = "sleep 2") -> bool:
    """Return whether Nomad passes its liveness probe. ``wait`` is the command that gives the exporter its time."""
    command = nomad(WITH_LIVENESS)["livenessProbe"]["exec"]["command"]
    return start_command(command, programs, port, {"sleep 2": wait}).wait(PATIENCE) == 0


def has_started(programs: Path, port: int) -> bool:
    """Return whether Nomad passes the startup probe of the patch."""
    command = nomad([PATCH])["startupProbe"]["exec"]["command"]
    return start_command(command, programs, port, {}).wait(PATIENCE) == 0


@pytest.mark.parametrize(("status", "expected"), [(200, True), (404, True), (503, False)])
def test_only_a_no_of_the_exporter_restarts_a_server(programs: Path, status: int, expected: bool) -> None:
    with FakeExporter(status) as exporter:
        assert is_live(programs, exporter.server_port, wait="wait") is expected
        assert exporter.paths == ["/health/live"]


def test_missing_or_hanging_exporter_restarts_no_server(programs: Path) -> None:
    with socket.socket() as exporter:
        exporter.bind(("127.0.0.1", 0))
        assert is_live(programs, exporter.getsockname()[1], wait="wait")

        exporter.listen()
        assert is_live(programs, exporter.getsockname()[1], wait="sleep 0.2")


@pytest.mark.full
@pytest.mark.slow
def test_only_a_dead_server_is_restarted(programs: Path) -> None:
    with running_demo("--clients=0") as demo, running_sidecar(demo, "s1", PLAIN) as exporter:
        port = int(exporter.url.rpartition(":")[2])
        assert is_live(programs, port)

        demo.do("s1.global", "kill")
        eventually(lambda: not exporter.get("/health/live").ok)
        assert not is_live(programs, port)


@pytest.mark.parametrize(("status", "expected"), [(200, True), (503, False)])
def test_server_has_started_once_it_is_ready(programs: Path, status: int, expected: bool) -> None:
    with FakeExporter(status) as exporter:
        assert has_started(programs, exporter.server_port) is expected
        assert exporter.paths == ["/health/ready"]


def test_server_has_not_started_without_the_exporter(programs: Path) -> None:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        assert not has_started(programs, refusing.getsockname()[1])


def start_pre_stop(programs: Path, port: int, limit: int) -> subprocess.Popen[bytes]:
    """Start the hook of the first server, which waits for ``limit`` seconds at most."""
    command = nomad(TLS)["lifecycle"]["preStop"]["exec"]["command"]
    replaced = {"timeout 60": f"timeout {limit}", "sleep 5": "sleep 0", "sleep 2": "sleep 0.1"}
    return start_command(command, programs, port, replaced, POD_NAME=PODS[0])


def test_stop_waits_for_the_quorum(programs: Path) -> None:
    with FakeExporter(503, 503, 200) as exporter:
        assert start_pre_stop(programs, exporter.server_port, limit=60).wait(PATIENCE) == 0
        assert exporter.paths == 3 * [f"/health/quorum?agent={PODS[0]}"]


def test_wait_for_the_quorum_has_an_end(programs: Path) -> None:
    with FakeExporter(503) as exporter:
        assert start_pre_stop(programs, exporter.server_port, limit=1).wait(PATIENCE) == 0
        assert len(exporter.paths) > 1


def test_stop_goes_on_without_the_exporter(programs: Path) -> None:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        assert start_pre_stop(programs, refusing.getsockname()[1], limit=1).wait(PATIENCE) == 0


def test_exporter_stays_until_nomad_has_ended() -> None:
    *_, script = sidecar(TLS)["lifecycle"]["preStop"]["exec"]["command"]
    with socket.create_server(("127.0.0.1", 0)) as agent:
        agent.settimeout(PATIENCE)
        replaced = {"4646": str(agent.getsockname()[1]), "sleep(1)": "sleep(0.01)"}
        hook = subprocess.Popen([sys.executable, "-c", replace_all(script, replaced)])
        for _ in range(3):
            agent.accept()[0].close()
        assert hook.poll() is None

    assert hook.wait(PATIENCE) == 0


def refusals(exporter: Exporter) -> float:
    """Return how many times the exporter has answered that a server must not be stopped."""
    page = exporter.get("/metrics").text
    return sum(parse_page(page).values("nomad_exporter_http_requests_total", path="/health/quorum", code="503"))


@pytest.mark.full
@pytest.mark.slow
def test_stop_waits_while_another_server_hangs(tmp_path: Path) -> None:
    programs = link_programs(tmp_path, "BusyBox")
    with (
        running_demo("--clients=0", "--verify-https-client") as demo,
        running_sidecar(demo, "s1", TLS) as exporter,
    ):
        eventually(lambda: exporter.get("/health/quorum").ok)
        demo.do("s2.global", "pause")
        eventually(lambda: not exporter.get("/health?agent=s2").ok)
        before = refusals(exporter)

        with start_pre_stop(programs, int(exporter.url.rpartition(":")[2]), limit=60) as hook:
            eventually(lambda: refusals(exporter) > before)
            assert hook.poll() is None

            demo.do("s2.global", "resume")
            assert hook.wait(2 * PATIENCE) == 0
