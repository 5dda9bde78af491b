"""Runs of ``init`` in an empty directory, without a network."""

import os
from functools import cache
from types import SimpleNamespace

import pytest

from nomad_exporter.cli.entry import command
from nomad_exporter.cli.init.files import link_dashboard
from tests.unit.cli.init.runs import REFUSED


@pytest.fixture(autouse=True)
def nomad(monkeypatch, tmp_path):
    """Replace the network by ``nomad.replies``, and work in an empty directory. ``nomad.asked`` lists the agents."""
    nomad = SimpleNamespace(replies={}, asked=[])

    def transport(agent, *_):
        nomad.asked.append(agent)
        return SimpleNamespace(get=lambda path, *_, **__: nomad.replies.get(path, REFUSED), close=lambda: None)

    monkeypatch.setattr("nomad_exporter.cli.init.survey.Transport", transport)
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith("NOMAD_")]:
        monkeypatch.delenv(name)
    return nomad


@pytest.fixture(autouse=True, scope="module")
def link_each_dashboard_once():
    """Reuse the results of a pure function that takes most of the time of a call of init."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("nomad_exporter.cli.init.files.link_dashboard", cache(link_dashboard))
        yield


@pytest.fixture
def init(capsys):
    def run(*arguments, directory="setup"):
        assert command().main(["init", directory, *arguments], standalone_mode=False) == 0
        return capsys.readouterr()

    return run
