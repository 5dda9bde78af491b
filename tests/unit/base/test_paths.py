"""Questions about paths have the same answer on every version of Python."""

from __future__ import annotations

import os
import re
from pathlib import Path

import pytest

import nomad_exporter
from nomad_exporter.base.paths import is_file, list_below
from tests.support.permissions import denied


@pytest.fixture
def tree(tmp_path):
    """Return a directory with the file ``cas/old/ca.pem``."""
    (tmp_path / "cas/old").mkdir(parents=True)
    (tmp_path / "cas/old/ca.pem").touch()
    return tmp_path


def test_only_files_and_links_to_files_are_listed(tree):
    cas = tree / "cas"
    links = {"link": "old/ca.pem", "directory": "old", "broken": "missing", "loop": "loop", "below": "old/ca.pem/x"}
    for name, target in links.items():
        (cas / name).symlink_to(target)
    os.mkfifo(cas / "pipe")

    assert list_below(cas) == ([cas / "link", cas / "old/ca.pem"], [])


def test_forbidden_file_does_not_count_as_missing(tree):
    with denied(tree, "cas"), pytest.raises(PermissionError):
        is_file(Path("cas/old/ca.pem"))


@pytest.mark.parametrize(
    ("name", "mode"),
    [("cas", 0o000), ("cas", 0o111), ("cas", 0o444), ("cas/old", 0o000), ("cas/old", 0o444)],
    ids=["closed", "unreadable", "unsearchable", "closed subdirectory", "unsearchable subdirectory"],
)
def test_forbidden_directory_does_not_count_as_empty(tree, name, mode):
    with denied(tree, name, mode):
        listing = list_below(Path("cas"))

    assert (listing.files, len(listing.denials)) == ([], 1)


def test_exporter_asks_pathlib_nothing_whose_answer_depends_on_the_version():
    question = re.compile(r"\w+\.(?:exists|is_dir|is_file|is_socket|is_symlink|rglob)\(.*")
    sources = [path.read_text() for path in Path(nomad_exporter.__file__).parent.rglob("*.py")]

    # That entry is a resource of our own package.
    assert [call for source in sources for call in question.findall(source)] == ["entry.is_dir():"]
