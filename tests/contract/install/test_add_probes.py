"""The chart's patch and ``add-probes.sh`` neither restart a healthy Nomad, nor keep Nomad from starting."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from tests.support.add_probes import ARGUMENTS, PATCH_FILE, add_probes
from tests.support.helm import Manifest, budget

TEN_YEARS = 10 * 365 * 24 * 3600


def pod_of(patch: str) -> Manifest:
    return dict(yaml.safe_load(patch)["spec"]["template"]["spec"])


@pytest.fixture
def pod() -> Manifest:
    return pod_of(PATCH_FILE.read_text())


def test_script_prints_the_patch_file_with_its_arguments(tmp_path: Path) -> None:
    expected = yaml.safe_load(PATCH_FILE.read_text().replace("nomad-server", "servers"))
    expected["metadata"]["namespace"] = "lab"
    image = expected["spec"]["template"]["spec"]["containers"][1]["image"]

    assert yaml.safe_load(add_probes(tmp_path, "-n", "lab", "-p", "servers", image).stdout) == expected


def test_printed_patch_is_applied_only_without_the_option(tmp_path: Path) -> None:
    patched = tmp_path / "patched"
    printed = add_probes(tmp_path, "-n", "lab", "-p", *ARGUMENTS).stdout
    assert not patched.exists()

    assert add_probes(tmp_path, "-n", "lab", *ARGUMENTS).returncode == 0
    assert patched.read_text() == f"patch\nstatefulset\nnomad-server\n--namespace=lab\n--patch={printed}"


@pytest.mark.parametrize(
    ("answers", "message"),
    [
        ({"containers": "nomad-server logs"}, "one of: nomad-server logs (got nomad)"),
        ({"image": "exporter:0"}, "that this script did not add"),
        ({"policy": "OrderedReady"}, "must be Parallel (got OrderedReady)"),
        ({"services": "peers,,  \nui,, 4646 \njoin,, 4647 4648 "}, "publishNotReadyAddresses: peers join."),
    ],
)
def test_unfit_statefulset_is_not_changed(answers: dict[str, str], message: str, tmp_path: Path) -> None:
    refused = add_probes(tmp_path, *ARGUMENTS, **answers)

    assert refused.returncode == 1
    assert message in refused.stderr
    assert not (tmp_path / "patched").exists()


def test_clients_are_moved_before_their_service_gets_unready_servers(tmp_path: Path) -> None:
    advice = add_probes(tmp_path, *ARGUMENTS, services="peers,, 4646 4647 ").stderr

    assert 0 < advice.find("first move them to another Service") < advice.find("kubectl patch service peers")


@pytest.mark.parametrize("rest", ["", "--log.level=debug", "exporter:1 -p", "exporter:1 --namespace=lab"])
def test_missing_image_or_late_option_changes_nothing(rest: str, tmp_path: Path) -> None:
    assert add_probes(tmp_path, "nomad-server", *rest.split()).returncode != 0
    assert not (tmp_path / "patched").exists()


def test_second_run_is_accepted(tmp_path: Path) -> None:
    assert add_probes(tmp_path, *ARGUMENTS, image="exporter:0", mount="nomad-exporter").returncode == 0


def test_arguments_stay_text(tmp_path: Path) -> None:
    flag = r"""--nomad.cluster=it's "a", [b]: #c \n $(POD_IP) `d`"""

    printed = add_probes(tmp_path, "-p", "-c", "on", "nomad-server", "1:30", flag, containers="on").stdout

    nomad, exporter = pod_of(printed)["containers"]
    assert (nomad["name"], exporter["image"], exporter["args"][-1]) == ("on", "1:30", flag)


@pytest.mark.parametrize("name", ["startupProbe", "readinessProbe", "livenessProbe"])
def test_every_other_handler_is_removed(name: str, pod: Manifest) -> None:
    probe = pod["containers"][0][name]

    assert [probe[handler] for handler in ("exec", "httpGet", "tcpSocket", "grpc")].count(None) == 3


def test_server_that_was_never_ready_is_never_restarted(pod: Manifest) -> None:
    probe = pod["containers"][0]["startupProbe"]

    assert probe["exec"]["command"][-1].endswith("/health/ready")
    assert budget(probe) > TEN_YEARS


def test_nomad_starts_without_the_exporter(pod: Manifest) -> None:
    assert "initContainers" not in pod
    assert [volume["secret"]["optional"] for volume in pod["volumes"]] == [True]
