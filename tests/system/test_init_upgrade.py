"""``init --update`` on directories that earlier releases have written. These releases come from the history of git."""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import trustme

from nomad_exporter.cli.init.outdated import review_alertmanager
from nomad_exporter.cli.init.routes import checksum_routes
from tests.support.agents import refusing
from tests.support.real_tools import require_tool
from tests.support.web_files import write_credentials

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
SINCE_INIT = (ROOT / "CHANGELOG.md").read_text().partition("\n## 0.4.0\n")[0]
COMMITS = dict(re.findall(r"^## (.+)\n\nCommit `(\w+)`", SINCE_INIT, re.MULTILINE))
ALERTMANAGER = Path("setup/alertmanager/alertmanager.yml")
EXTERNAL_URL = "--web.external-url=https://ops.example.org/nomad"


@pytest.fixture(scope="module")
def releases(tmp_path_factory):
    """Return the source of each release."""
    sources = {}
    for version, commit in COMMITS.items():
        folders = ["nomad_exporter", "prometheus", "grafana", "deploy"]
        # In the containers of GitHub, the checkout belongs to another user.
        git = [require_tool("git"), "-c", f"safe.directory={ROOT}", "-C", ROOT]
        archive = subprocess.run([*git, "archive", commit, *folders], capture_output=True, check=False)
        if archive.returncode:
            pytest.skip(f"this checkout lacks the commit of {version}")
        sources[version] = tmp_path_factory.mktemp("release")
        subprocess.run([require_tool("tar"), "-x"], input=archive.stdout, cwd=sources[version], check=True)
    return sources


@pytest.fixture(autouse=True)
def files_of_the_user(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_credentials(Path(), trustme.CA())
    Path("web.yml").write_text(json.dumps({"tls_server_config": {"cert_file": "server.crt", "key_file": "server.key"}}))
    Path("alerts.yml").write_text("runbooks: https://wiki.example.org/runbooks")


def init(source, *arguments):
    with refusing() as address:
        environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(source), "NOMAD_ADDR": str(address)}
        command = [sys.executable, "-m", "nomad_exporter", "init", *arguments]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def read_rules_and_dashboards(directory):
    paths = [*Path(directory).rglob("*.rules.yml"), *Path(directory).rglob("*.json")]
    assert paths
    return {path.name: path.read_text() for path in paths}


@pytest.mark.parametrize(
    ("version", "flags", "is_refused"),
    [
        ("0.6.0", ["--web.route-prefix=/a/b"], False),
        ("0.7.0", [EXTERNAL_URL, "--alerts-file=alerts.yml"], True),
        ("0.7.0", ["--web.config.file=web.yml", "--web.route-prefix=/a"], True),
        pytest.param("0.6.0", ["--web.config.file=web.yml", "--alerts-file=alerts.yml"], True, marks=pytest.mark.full),
        pytest.param("0.7.0", [EXTERNAL_URL, "--web.config.file=web.yml"], False, marks=pytest.mark.full),
        pytest.param("0.7.0", [], False, marks=pytest.mark.full),
    ],
)
def test_update_loses_no_setting_and_no_receiver(releases, version, flags, is_refused):
    init(releases[version], "setup", *flags).check_returncode()
    assert not Path("setup/init.yml").exists()
    edited = ALERTMANAGER.read_text().replace("pager", "on-call").replace("interval: 12h", "interval: 4h")
    ALERTMANAGER.write_text(edited)

    ended = init(ROOT, "setup", "--update")
    assert ended.returncode == (2 if is_refused else 0)
    if is_refused:
        printed = shlex.split(ended.stderr.partition("run: nomad-exporter init")[2])
        ended = init(ROOT, *printed)

    init(ROOT, "fresh", *flags)
    assert read_rules_and_dashboards("setup") == read_rules_and_dashboards("fresh")
    assert ALERTMANAGER.read_text() == edited
    assert "Our routes and inhibit rules have not changed" in ended.stderr


@pytest.mark.parametrize("version", ["0.8.0", "0.9.0"])
def test_update_applies_the_settings_that_an_earlier_release_has_saved(releases, version):
    flags = [EXTERNAL_URL, "--alerts-file=alerts.yml", "--web.config.file=web.yml"]
    init(releases[version], "setup", *flags).check_returncode()

    init(ROOT, "setup", "--update").check_returncode()

    init(ROOT, "fresh", *flags)
    assert read_rules_and_dashboards("setup") == read_rules_and_dashboards("fresh")


@pytest.mark.parametrize("version", COMMITS)
def test_merge_is_asked_for_exactly_if_our_routes_have_changed(releases, version):
    # If this fails after a change of our routes, the comparison takes that change for one that a user has made.
    file = releases[version] / "prometheus/alertmanager.yml"
    shipped = (ROOT / "prometheus/alertmanager.yml").read_text()
    has_changed = checksum_routes(file.read_text()) != checksum_routes(shipped)

    review = review_alertmanager(file, shipped, "", is_running=False)

    assert any(line.startswith("+") for line in review.warnings) is has_changed
