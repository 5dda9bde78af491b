"""The command behind `make dist`; tests/system/test_packages.py installs what it builds."""

from __future__ import annotations

import hashlib

import click
import pytest
import yaml
from click.testing import CliRunner

from tools.packaging import __main__ as packaging
from tools.packaging.kinds import KINDS, Kind
from tools.packaging.workspace import ROOT, run
from tools.pythons import SUPPORTED


@pytest.fixture
def dist(tmp_path, monkeypatch):
    """Return a folder in place of dist/, into which each kind builds an empty file."""
    monkeypatch.setenv("SOURCE_DATE_EPOCH", "0")
    monkeypatch.setattr(packaging, "DIST", tmp_path)
    monkeypatch.setattr(packaging, "BUILD", tmp_path / "build")
    for name in KINDS:
        file = tmp_path / f"new.{name}"
        monkeypatch.setitem(KINDS, name, Kind("title", f"*.{name}", lambda _, file=file: file.touch()))
    return tmp_path


def build(*arguments):
    ended = CliRunner().invoke(packaging.main, ["--arch=x86_64", *arguments])
    return ended.exit_code, ended.output


@pytest.mark.parametrize(("text", "kinds"), [("", KINDS), ("deb rpm", ["deb", "rpm"]), ("deb,pyz", ["deb", "pyz"])])
def test_only_the_chosen_kinds_are_built(dist, text, kinds):
    build(f"--kind={text}")

    assert {file.suffix[1:] for file in dist.iterdir()} == set(kinds)


def test_kind_replaces_only_its_own_files(dist):
    (dist / "old.deb").touch()
    (dist / "old.rpm").touch()

    assert build("--kind=deb") == (0, "deb: title\n  wrote dist/new.deb (0.00 MB)\n")
    assert {file.name for file in dist.iterdir()} == {"new.deb", "old.rpm"}


@pytest.mark.parametrize(
    ("argument", "message"),
    [
        ("--kind=deb msi", "KIND must be one or more of wheel, sdist, pyz, deb, rpm, sbom (got 'msi')"),
        ("--arch=sparc", "ARCH must be one or more of x86_64, aarch64 (got 'sparc')"),
    ],
)
def test_unknown_name_is_refused_before_anything_is_built(dist, argument, message):
    assert build(argument) == (1, f"Error: {message}\n")
    assert list(dist.iterdir()) == []


def test_failed_program_is_reported_with_its_output():
    with pytest.raises(click.ClickException, match="python failed:\nno space"):
        run("python", "-c", "raise SystemExit('no space')")


def test_packages_require_one_of_the_supported_pythons():
    overrides = yaml.safe_load((ROOT / "deploy/packages/nfpm.yaml").read_text())["overrides"]
    oldest = SUPPORTED[0]
    too_new = f"3.{int(SUPPORTED[-1].removeprefix('3.')) + 1}"

    assert overrides["deb"]["depends"][:2] == [f"python3 (>= {oldest})", f"python3 (<< {too_new})"]
    assert overrides["rpm"]["depends"] == [f"python3 >= {oldest}", f"python3 < {too_new}"]


def test_file_with_the_users_settings_stays_as_released():
    # If even a comment changes, dpkg stops each upgrade to ask whether it should replace the user's settings.
    content = (ROOT / "deploy/systemd/nomad-exporter.default").read_bytes()

    assert hashlib.sha256(content).hexdigest().startswith("a6a5047a5851f477")
