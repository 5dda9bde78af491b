"""The files in deploy/ agree with the exporter: their variables exist, and their configuration is valid."""

from __future__ import annotations

import re
from pathlib import Path
from textwrap import dedent

import pytest
import trustme
import yaml

from nomad_exporter.config.settings import FILE_VARIABLE, SETTINGS
from tests.support.commands import load_by_command
from tests.support.job_files import assert_survives_outage

ROOT = Path(__file__).parents[3]
DEPLOY = ROOT / "deploy"
VARIABLES = {FILE_VARIABLE, *(variable for setting in SETTINGS.values() for variable in setting.variables)}


@pytest.mark.parametrize(
    "path", sorted(path for path in DEPLOY.rglob("*") if path.is_file()), ids=lambda path: path.name
)
def test_variables_exist(path: Path) -> None:
    assert set(re.findall(r"\bNOMAD_EXPORTER_[A-Z_]+", path.read_text())) <= VARIABLES


each_job = pytest.mark.parametrize("path", sorted(DEPLOY.glob("nomad/*.nomad.hcl")), ids=lambda path: path.name)


@each_job
def test_nomad_replaces_a_hanging_exporter(path: Path) -> None:
    job = " ".join(path.read_text().split())
    [(interval, limit)] = re.findall(r'"/-/healthy" interval = "(\d+)s"[^}]+check_restart { limit = (\d+)', job)

    assert int(interval) * int(limit) == 30
    assert ('restart { mode = "delay"' in job) == ('type = "system"' in job)


@each_job
def test_nomad_allows_a_slow_start_and_delays_the_stop(path: Path) -> None:
    job = path.read_text()

    assert 'grace = "3m"' in job
    assert '\n    shutdown_delay = "5s"\n' in job, "the services are the group's, so the group needs the delay"


@each_job
def test_nomad_job_fits_one_client_and_several_node_pools(path: Path) -> None:
    job = path.read_text()

    assert "distinct_hosts" not in job
    assert ('node_pool = "all"' in job) == ('type = "system"' in job)


def test_image_has_bytecode_of_the_standard_library() -> None:
    last_stage = (ROOT / "Dockerfile").read_text().rpartition("\nFROM ")[2]
    as_root = last_stage.partition("\nUSER ")[0]

    assert "python3 -m compileall" in as_root


@pytest.mark.parametrize("job", ["servers", "servers-zipapp"])
def test_agents_of_the_nomad_job_are_valid(job: str, tmp_path: Path) -> None:
    (agents,) = re.findall(r"<<-YAML\n(.+?)\n *YAML\n", (DEPLOY / f"nomad/{job}.nomad.hcl").read_text(), re.DOTALL)
    files = {"local/fleet.yml": dedent(agents), "secrets/token": "of-the-variable", "secrets/jobs-token": "for-jobs"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)

    assert load_by_command("--config.check", "--config.file", str(tmp_path / "local/fleet.yml")) == 0


@each_job
def test_job_reads_each_secret_once_and_only_then_needs_a_newer_client(path: Path) -> None:
    assert_survives_outage(path.read_text())


@pytest.mark.parametrize("job", ["servers", "servers-zipapp"])
def test_tls_lines_of_the_nomad_job_work_when_uncommented(job: str, tmp_path: Path) -> None:
    commented = (DEPLOY / f"nomad/{job}.nomad.hcl").read_text()
    text = re.sub(r"^( *)#(.* # TLS)$", r"\1\2", commented, flags=re.MULTILINE).replace("http://", "https://")
    (agents,) = re.findall(r"<<-YAML\n(.+?)\n *YAML\n", text, re.DOTALL)
    templates = re.findall(r'destination = "(secrets/\S+)".*?nomadVar \\"(\S+)\\" }}{{ \.(\w+)', text, re.DOTALL)
    ca = trustme.CA()
    client = ca.issue_cert("cli.global.nomad")
    variables = {
        "nomad/jobs/nomad-exporter-servers": {"token": b"of-the-variable", "jobs_token": b"for-jobs"},
        "nomad/jobs/nomad-exporter-servers/exporter": {
            "ca": ca.cert_pem.bytes(),
            "cert": client.cert_chain_pems[0].bytes(),
            "key": client.private_key_pem.bytes(),
        },
    }
    (tmp_path / "local").mkdir()
    (tmp_path / "secrets").mkdir()
    (tmp_path / "local/fleet.yml").write_text(dedent(agents))
    for destination, variable, key in templates:
        (tmp_path / destination).write_bytes(variables[variable][key])

    assert load_by_command("--config.check", "--config.file", str(tmp_path / "local/fleet.yml")) == 0
    assert {"ca_file", "cert_file", "key_file"} <= set(yaml.safe_load(agents)["defaults"])
