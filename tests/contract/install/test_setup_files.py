"""The package links to each file that ``init`` writes unchanged, and no package is built from broken links."""

from __future__ import annotations

from pathlib import Path

import pytest

from setup import SETUP_FILES, check_setup_files

ROOT = Path(__file__).resolve().parents[3]
LINKS = ROOT / SETUP_FILES

DIRECTORY_OF_ORIGINALS = {
    "deploy/nomad/*policy.hcl": "nomad",
    "deploy/nomad/telemetry.hcl": "nomad",
    "prometheus/*.rules.yml": "prometheus",
    "prometheus/alertmanager.yml": "alertmanager",
    "prometheus/*.tmpl": "alertmanager",
    "grafana/*.json": "grafana/dashboards",
}
ORIGINALS = {
    LINKS / directory / path.name: path
    for pattern, directory in DIRECTORY_OF_ORIGINALS.items()
    for path in ROOT.glob(pattern)
}
"""The file to which each link must lead."""


def test_package_links_to_every_original() -> None:
    targets = {path: path.resolve() for path in LINKS.rglob("*") if not path.is_dir()}

    assert targets == ORIGINALS, "add a link with `ln --symbolic --relative ORIGINAL DIRECTORY`"


def test_links_work_in_any_checkout() -> None:
    assert [link for link in ORIGINALS if link.readlink().is_absolute()] == []


def test_image_is_built_with_every_original() -> None:
    lines = (ROOT / ".dockerignore").read_text().splitlines()
    admitted = {path for line in lines if line.startswith("!") for path in ROOT.glob(line.removeprefix("!"))}

    assert set(ORIGINALS.values()) <= admitted, "add them to .dockerignore, and their directory to the Dockerfile"


def test_build_accepts_this_checkout() -> None:
    check_setup_files(LINKS)


def test_build_refuses_a_link_that_git_wrote_as_text(tmp_path: Path) -> None:
    (tmp_path / "nomad.rules.yml").write_text("../../../prometheus/nomad.rules.yml")

    with pytest.raises(SystemExit, match=r"nomad\.rules\.yml must be a symbolic link .* core\.symlinks=true"):
        check_setup_files(tmp_path)


def test_build_refuses_a_broken_link(tmp_path: Path) -> None:
    (tmp_path / "nomad.rules.yml").symlink_to("missing.yml")

    with pytest.raises(SystemExit, match=r"nomad\.rules\.yml must link to a file that exists \(got missing\.yml\)"):
        check_setup_files(tmp_path)
