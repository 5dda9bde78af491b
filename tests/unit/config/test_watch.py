"""The watch of the configuration file: which changes it reports, and when."""

from __future__ import annotations

from pathlib import Path

import pytest

from nomad_exporter.config.watch import FileWatch


@pytest.fixture
def mounted(tmp_path: Path) -> Path:
    """Return a file as the kubelet mounts it: below a symbolic link that an update replaces."""
    publish(tmp_path, "1", "old")
    (tmp_path / "file").symlink_to("..data/file")
    return tmp_path / "file"


def publish(folder: Path, version: str, content: str) -> None:
    """Replace the content of the mounted file at once, as the kubelet does."""
    (folder / version).mkdir()
    (folder / version / "file").write_text(content)
    (folder / "new").symlink_to(version)
    (folder / "new").rename(folder / "..data")


def changes(watch: FileWatch, file: Path, *contents: str | None) -> list[bool]:
    """Return whether the watch notices a change after each of these contents; None is a missing file."""
    noticed = []
    for content in contents:
        file.unlink(missing_ok=True)
        if content is not None:
            file.write_text(content)
        noticed.append(watch.has_changed())
    return noticed


@pytest.mark.parametrize(
    ("contents", "noticed"),
    [
        pytest.param(["old", "new", "new", "new"], [False, False, True, False], id="once it rests"),
        pytest.param(["ne", "new", "new"], [False, False, True], id="not while it is written"),
        pytest.param(["new", "old", "old"], [False, False, False], id="not if it is taken back"),
        pytest.param([None, "old", "old"], [False, False, False], id="not if it is missing for a moment"),
        pytest.param([None, None, "old", "old"], [False, True, False, True], id="missing, and back"),
        pytest.param(["", "", "old", "old"], [False, True, False, True], id="empty, and back"),
    ],
)
def test_watch_notices_what_rests(tmp_path: Path, contents: list[str | None], noticed: list[bool]) -> None:
    file = tmp_path / "fleet.yml"
    file.write_text("old")

    assert changes(FileWatch(file), file, *contents) == noticed


def test_watch_follows_a_mounted_file(mounted):
    watch = FileWatch(mounted)
    publish(mounted.parent, "2", "new")

    assert [watch.has_changed(), watch.has_changed()] == [False, True]
