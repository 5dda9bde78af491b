"""When the garbage collector checks all objects."""

from __future__ import annotations

import pytest

from nomad_exporter.app import process
from nomad_exporter.app.process import FullCollections


@pytest.mark.parametrize(
    ("blocks", "starting_checks", "collected_at"),
    [
        pytest.param([100, 120, 149, 110], 0, [], id="steady"),
        pytest.param([100, 130, 160, 200, 240], 0, [160, 240], id="growing"),
        pytest.param([100, 50, 80], 0, [80], id="growing after it has shrunk"),
        pytest.param([10, 50, 100, 120], 2, [], id="growing during the start"),
    ],
)
def test_all_objects_are_checked_only_after_growth(monkeypatch, blocks, starting_checks, collected_at):
    collections = []
    check = 0
    monkeypatch.setattr(process.sys, "getallocatedblocks", lambda: blocks[check])
    monkeypatch.setattr(process.gc, "collect", lambda: collections.append(blocks[check]))
    full_collections = FullCollections(is_starting=lambda: check < starting_checks)

    while check < len(blocks):
        full_collections.check()
        check += 1

    assert collections == collected_at
