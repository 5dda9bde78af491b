"""The limit of open files, and how polls and clients share them."""

from __future__ import annotations

import resource

import pytest

from nomad_exporter.app.open_files import FileShares, raise_file_limit, share_files


@pytest.mark.parametrize(
    ("limit", "polls", "connections"), [(100, 50, 10), (256, 128, 78), (1024, 824, 150), (524288, 524088, 150)]
)
def test_polls_leave_files_to_clients(limit: int, polls: int, connections: int) -> None:
    assert share_files(limit) == FileShares(limit, polls, connections)


def test_limit_of_open_files_is_raised_to_the_hard_limit() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(512, hard), hard))
    try:
        assert raise_file_limit() == hard
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (hard, hard)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def test_refused_limit_of_open_files_stays(monkeypatch: pytest.MonkeyPatch) -> None:
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)

    def refuse(*_: object) -> None:
        raise PermissionError

    monkeypatch.setattr(resource, "setrlimit", refuse)

    assert raise_file_limit() == soft
