"""What `make dist` has built, each installed into a clean place and started; skipped before `make dist`."""

from __future__ import annotations

import re
import subprocess
import sys
import sysconfig
import venv
import zipfile
from pathlib import Path

import pytest

from nomad_exporter import __version__
from tests.support.agents import RecordedAgent, refusing
from tests.support.exporter import running
from tests.support.markdown import links
from tests.support.namespaces import require_unshare
from tests.support.real_tools import require_tool
from tests.support.sentences import AGENT_IS_LIVE
from tests.support.waiting import eventually
from tools.pythons import SUPPORTED, find_python

ROOT = Path(__file__).parents[2]

SYSTEM_PYTHON = "/usr/bin/python3"

IS_LIVE = re.compile(rf"OK \S+ live: {re.escape(AGENT_IS_LIVE)}\n")

COPY_OF_THE_SYSTEM = """
mount -t tmpfs tmpfs "$0" && cd "$0" && mkdir upper work root
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work overlay root
mount --rbind /proc root/proc && mount --rbind /dev root/dev && mount -t tmpfs tmpfs root/run
mkdir root/package && mount --bind "$1" root/package
exec chroot root sh -ec "$2"
"""
"""Runs commands in a copy of this system, which disappears with them. Arguments: a folder, the packages, commands."""

AS_ANOTHER_PYTHON = """
import importlib.machinery, runpy, sys
importlib.machinery.EXTENSION_SUFFIXES = [".cpython-399-x86_64-linux-gnu.so"]
runpy.run_path(sys.argv.pop(), run_name="__main__")
"""
"""Runs a zipapp as a Python would that has other compiled modules. The zipapp is the last argument."""


def built(pattern: str) -> Path:
    """Return the file that `make dist` has built."""
    found = next((ROOT / "dist").glob(pattern.format(__version__)), None)
    return found or pytest.skip("run make dist")


def test_wheel_has_every_file_of_the_exporter() -> None:
    # The zipapp, the packages and the image are made from the wheel.
    expected = {path.relative_to(ROOT).as_posix() for path in (ROOT / "nomad_exporter").rglob("*.*") if path.is_file()}
    names = zipfile.ZipFile(built("nomad_exporter-{}-*.whl")).namelist()

    assert {name for name in expected if not name.endswith(".pyc")} <= set(names)


def run_in_copy(folder: Path, commands: str) -> str:
    """Run shell commands in a copy of this system with the packages in /package, and return the output."""
    unshare = require_unshare()
    command = [unshare, "--mount", "sh", "-ec", COPY_OF_THE_SYSTEM, str(folder), str(ROOT / "dist"), commands]
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=100).stdout


@pytest.mark.full
def test_zipapp_runs_with_a_read_only_home(tmp_path: Path) -> None:
    command = [SYSTEM_PYTHON, str(built("nomad-exporter-{}-linux-*.pyz")), "check", "live"]
    with RecordedAgent("2.0.5/healthy/c1-client") as agent:
        environment = {"HOME": "/proc", "SHIV_ROOT": str(tmp_path), "NOMAD_ADDR": agent.url}
        ended = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=100, check=False)

    assert (ended.returncode, ended.stderr) == (0, "")
    assert IS_LIVE.fullmatch(ended.stdout)


def assert_monitors(*program: str | Path, **variables: str) -> None:
    """Start an installed exporter, and assert that it serves the metrics, the verdict and the page of an agent."""
    with pytest.MonkeyPatch.context() as patch, RecordedAgent("2.0.5/healthy/c1-client") as agent:
        patch.setattr("tests.support.exporter.command", lambda *arguments: [*program, *arguments])
        with running("--nomad.address", agent.url, env=variables) as exporter:
            eventually(lambda: exporter.get("/-/ready").ok)
            assert [sample.value for sample in exporter.samples("nomad_agent_up")] == [1]
            assert [path for path in ("/", "/health/live", "/runbooks") if not exporter.get(path).ok] == []


def expected_from_init(original: Path) -> bytes:
    """Return what ``init`` makes of a setup file. A dashboard opens on the data source that ``init`` provisions."""
    if original.parent.name == "dashboards":
        return original.read_bytes().replace(b'"default"', b'"Prometheus (Nomad)"')
    return original.read_bytes()


def assert_writes_setup_files(directory: Path, program: Path) -> None:
    """Assert that ``init`` of an installed exporter writes each of the package's setup files."""
    with refusing() as address:
        subprocess.run([program, "init", directory, "--nomad.address", str(address)], check=True)
    originals = ROOT / "nomad_exporter/setup_files"
    names = [path.relative_to(originals) for path in originals.rglob("*.*")]
    assert names
    assert [name for name in names if (directory / name).read_bytes() != expected_from_init(originals / name)] == []


@pytest.mark.full
@pytest.mark.parametrize("version", SUPPORTED)
def test_zipapp_monitors_with_every_python(version: str, tmp_path: Path) -> None:
    # The deb and the rpm have the same library. -S: without the packages of that Python.
    python = find_python(version) or pytest.skip(f"Python {version} is not installed")

    assert_monitors(python, "-S", built("nomad-exporter-{}-linux-*.pyz"), SHIV_ROOT=str(tmp_path))


@pytest.mark.full
def test_zipapp_refuses_a_python_for_which_it_has_no_libraries(tmp_path: Path) -> None:
    # -P: without the checkout, which is the working directory.
    command = [sys.executable, "-P", "-S", "-c", AS_ANOTHER_PYTHON, "--version", built("nomad-exporter-{}-linux-*.pyz")]

    ended = subprocess.run(command, env={"SHIV_ROOT": str(tmp_path)}, capture_output=True, text=True, check=False)

    assert f"libraries only for Python {SUPPORTED[0]} to {SUPPORTED[-1]} " in ended.stderr


@pytest.mark.parametrize("source", ["wheel", pytest.param("git", marks=pytest.mark.full)])
def test_installation_by_pip_monitors(source: str, tmp_path: Path) -> None:
    sources = {"wheel": built("nomad_exporter-{}-*.whl"), "git": f"git+{ROOT.as_uri()}"}
    venv.create(tmp_path, symlinks=True)
    (site_packages,) = tmp_path.glob("lib/python*/site-packages")
    # The libraries of the tests take the place of an index; the checkout is not among them.
    (site_packages / "libraries.pth").write_text(sysconfig.get_path("purelib"))
    offline = ("--no-index", "--no-deps", "--no-build-isolation", "--ignore-installed")
    subprocess.run([tmp_path / "bin/python", "-m", "pip", "install", *offline, sources[source]], check=True)

    assert_monitors(tmp_path / "bin/nomad-exporter")
    assert_writes_setup_files(tmp_path / "setup", tmp_path / "bin/nomad-exporter")


@pytest.mark.full
def test_library_has_what_the_demo_needs_for_tls() -> None:
    with zipfile.ZipFile(built("nomad-exporter-{}-linux-*.pyz")) as zipapp:
        assert "site-packages/trustme/__init__.py" in zipapp.namelist()


@pytest.mark.full
def test_library_is_smaller_than_40_megabytes() -> None:
    require_tool("strip")
    with zipfile.ZipFile(built("nomad-exporter-{}-linux-*.pyz")) as zipapp:
        assert sum(file.file_size for file in zipapp.infolist()) < 40e6


PACKAGES = {
    "deb": ("nomad-exporter_{}_*.deb", "dpkg --install --force-depends", "dpkg --purge"),
    "rpm": ("nomad-exporter-{}-*.rpm", "rpm --upgrade --replacepkgs --nodeps", "rpm --erase"),
}


@pytest.mark.full
@pytest.mark.parametrize(("pattern", "install", "remove"), PACKAGES.values(), ids=PACKAGES)
def test_package_runs_after_an_upgrade_and_leaves_nothing(
    pattern: str, install: str, remove: str, tmp_path: Path
) -> None:
    package = built(pattern)
    require_tool(install.split()[0])
    with RecordedAgent("2.0.5/healthy/c1-client") as agent:
        commands = (
            f"{install} /package/{package.name} >&2",
            "mkdir -p /usr/lib/nomad-exporter/former_library/__pycache__",
            f"{install} /package/{package.name} >&2",
            "find /usr/lib/nomad-exporter/former_library -mindepth 1",
            f"NOMAD_ADDR={agent.url} nomad-exporter check live",
            "systemd-analyze verify --man=no nomad-exporter.service 2>&1",  # Errors do not change its exit code.
            f"{remove} nomad-exporter >&2",
            "find /usr /etc -name '*nomad-exporter*'",
        )
        output = run_in_copy(tmp_path, ";".join(commands))

    assert IS_LIVE.fullmatch(output)


MANUALS = {
    "deb": ("nomad-exporter_{}_*.deb", 'dpkg-deb --extract "$0" .', "usr/share/doc/nomad-exporter"),
    "sdist": ("nomad_exporter-{}.tar.gz", 'tar -xf "$0" --strip-components=1', "."),
}


@pytest.mark.parametrize("kind", ["sdist", pytest.param("deb", marks=pytest.mark.full)])
def test_links_of_installed_documents_lead_somewhere(kind: str, tmp_path: Path) -> None:
    pattern, unpack, folder = MANUALS[kind]
    require_tool(unpack.split()[0])
    subprocess.run(["/bin/sh", "-c", unpack, built(pattern)], cwd=tmp_path, check=True)
    manual = tmp_path / folder
    # The runbooks that the exporter serves link its paths, and no files.
    pages = set(manual.rglob("*.md")) - set(manual.glob("nomad_exporter/web/*"))
    targets = {page.parent / link.partition("#")[0] for page in pages for link in links(page.read_text())}

    assert targets
    assert [target for target in targets if not target.exists()] == [], "add them to nfpm.yaml and MANIFEST.in"


@pytest.mark.full
def test_package_has_a_man_page_and_completion_for_three_shells() -> None:
    files = subprocess.check_output(
        [require_tool("dpkg-deb"), "--contents", built("nomad-exporter_{}_*.deb")], text=True
    )
    readers = re.findall(r"/usr/share/([\w-]+)/[\w.-]+/_?nomad-exporter[\w.]*$", files, re.MULTILINE)

    assert sorted(readers) == ["bash-completion", "fish", "man", "zsh"]
