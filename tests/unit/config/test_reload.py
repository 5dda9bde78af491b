"""What a reload of the configuration file must not lose: all agents and seeds, and the ``allow`` of a seed."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.config.load import load_config
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.web.app_state import ReloadError
from tests.support.sentences import NO_LONGER_SETS
from tests.support.settings import DEFAULTS

Entry = dict[str, Any]
Reload = Callable[[Entry, Entry], str]

ALLOW = ["127.0.0.0/24"]
AGENTS = [{"name": "c1", "address": "https://127.0.0.9:4646"}]


@pytest.fixture
def reload(tmp_path: Path) -> Reload:
    """Reload an exporter that does not poll from one document to another; return the error, or an empty text."""
    file = tmp_path / "fleet.yml"
    raw = RawSettings(values=DEFAULTS, flags=frozenset(), defaults=frozenset(DEFAULTS), environment={}, file=file)

    def load() -> Config:
        return load_config(raw, "host-1", lambda _: "")

    def reload_file(before: Entry, after: Entry) -> str:
        file.write_text(json.dumps(before))
        exporter = Exporter(load(), load)
        app_state = exporter.app_state
        file.write_text(json.dumps(after))
        try:
            exporter.reload()
        except ReloadError as error:
            assert exporter.app_state is app_state
            return str(error).removeprefix(f"{tmp_path}/")
        return ""

    return reload_file


def seed(host: int, cluster: str = "east", **keys: Any) -> Entry:
    return {"address": f"https://127.0.0.{host}:4646", "cluster": cluster, **keys}


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param([seed(1, allow=ALLOW)], [seed(1)], id="the only seed"),
        pytest.param([seed(2, allow=ALLOW)], [seed(1)], id="with a new address"),
        pytest.param([seed(1, "west", allow=ALLOW)], [seed(1)], id="with a new cluster name"),
        pytest.param([seed(1, "west", allow=ALLOW), seed(2)], [seed(1), seed(2)], id="joined to another cluster"),
        pytest.param([seed(2, allow=ALLOW)], [seed(1, region="eu")], id="with a new address and a region"),
        pytest.param([seed(2, region="eu", allow=ALLOW)], [seed(1)], id="with a new address and no region"),
        pytest.param(
            [seed(2, "west", allow=ALLOW), seed(1, allow=ALLOW)],
            [seed(2, "west", allow=ALLOW), seed(1)],
            id="one of two clusters",
        ),
        pytest.param(
            [seed(2, region="us"), seed(1, region="eu", allow=ALLOW)],
            [seed(2, region="us"), seed(1, region="eu")],
            id="one of two regions",
        ),
        pytest.param(
            [seed(1, region="us"), seed(1, region="eu", allow=ALLOW)],
            [seed(1, region="us"), seed(1, region="eu")],
            id="one of two regions at one address",
        ),
        pytest.param(
            [seed(2, "west"), seed(1, allow=ALLOW)],
            [seed(2, "west", allow=ALLOW), seed(1)],
            id="moved to another cluster",
        ),
    ],
)
def test_reload_that_loses_allow_is_refused(reload: Reload, before: list[Entry], after: list[Entry]) -> None:
    assert reload({"discover": before}, {"discover": after}) == (
        f"fleet.yml {NO_LONGER_SETS} allow for https://127.0.0.1:4646; restart the exporter if that is intended"
    )


def test_one_of_two_seeds_of_a_cluster_cannot_lose_allow(reload: Reload) -> None:
    before = [seed(1, allow=ALLOW), seed(2, allow=ALLOW)]
    after = [seed(1, allow=ALLOW), seed(2)]

    assert "must have the tokens, allow, filter and servers_only of" in reload(
        {"discover": before}, {"discover": after}
    )


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param([seed(1)], [seed(1, allow=ALLOW)], id="allow is added"),
        pytest.param([seed(1, allow=ALLOW)], [seed(1, allow=["127.0.0.0/8"])], id="allow is changed"),
        pytest.param([seed(1, allow=ALLOW)], [seed(2, allow=ALLOW)], id="a seed is replaced"),
        pytest.param([seed(1, allow=ALLOW), seed(2, "west")], [seed(2, "west")], id="a cluster is removed"),
        pytest.param([seed(1, allow=ALLOW)], [seed(1, allow=ALLOW), seed(2, "west")], id="a cluster is added"),
        pytest.param(
            [seed(1, region="eu", allow=ALLOW), seed(2, region="us")],
            [seed(3, region="us")],
            id="a region is removed",
        ),
        pytest.param(
            [seed(1, region="eu", allow=ALLOW), seed(1, region="us")],
            [seed(1, region="eu", allow=ALLOW), seed(1, region="us")],
            id="two regions stay at one address",
        ),
    ],
)
def test_other_changes_of_seeds_are_applied(reload: Reload, before: list[Entry], after: list[Entry]) -> None:
    assert reload({"discover": before}, {"discover": after}) == ""


@pytest.mark.parametrize("after", [{"poll": {"interval": "20s"}}, {}])
def test_reload_that_loses_the_only_seeds_is_refused(reload: Reload, after: Entry) -> None:
    assert reload({**after, "discover": [seed(1)]}, after) == (
        f"fleet.yml {NO_LONGER_SETS} agents; restart the exporter if that is intended"
    )


def test_listed_agents_can_replace_discovery(reload: Reload) -> None:
    assert reload({"discover": [seed(1, allow=ALLOW)]}, {"agents": AGENTS}) == ""


def test_discovery_can_replace_the_listed_agents(reload: Reload) -> None:
    assert reload({"agents": AGENTS}, {"discover": [seed(1)]}) == ""
