"""The public names: those in docs/public.txt stay, and new ones are added to it."""

from __future__ import annotations

import re

import pytest

from tests.support.pages import NOW, get, handle, site_of
from tools.public.declared import VALUES
from tools.public.generate import FILE, Names, add, current_names, missing, parse
from tools.public.observed import stores

PROMISED = parse(FILE.read_text())


@pytest.fixture(scope="module")
def current() -> Names:
    return current_names()


def test_every_promised_name_exists(current: Names) -> None:
    gone = missing(PROMISED, current)

    assert not gone, f"broken promise: programs rely on these names, see CONTRIBUTING.md: {gone}"


def test_every_new_name_is_promised(current: Names) -> None:
    new = missing(current, PROMISED)

    assert not new, f"run make public: {new}"


def test_names_are_added_and_never_removed() -> None:
    text = add("Intro\n", {"Paths": {"/b"}, "Alerts": {"Down"}})

    assert add(text, {"Paths": {"/a"}}) == "Intro\n\n# Paths\n\n/a\n/b\n\n# Alerts\n\nDown\n"


def test_closed_lists_are_those_of_existing_labels(current: Names) -> None:
    metrics = re.findall(r"^(\w+)\{(.+)\}", "\n".join(current["Metrics"]), re.MULTILINE)
    labels = {f'{metric}{{{label}="*"}}' for metric, labels in metrics for label in labels.split(",")}

    assert {place for place in VALUES if place.startswith("nomad_")} <= labels


def test_series_have_the_listed_labels_and_values(current: Names) -> None:
    pages = "".join(handle(site_of(store), get("/metrics"), NOW).body.decode() for store in stores())
    series = [(name, re.findall(r'(\w+)="([^"]*)"', text)) for name, text in re.findall(r"(?m)^(\w+)\{(.*)\} ", pages)]
    labels = {f"{name}{{{','.join(sorted(label for label, _ in pairs))}}}" for name, pairs in series}
    values = {f'{name}{{{label}="{value}"}}' for name, pairs in series for label, value in pairs}
    closed = tuple(place.partition("*")[0] for place in VALUES)

    assert {each for each in labels if each.startswith("nomad_")} <= {each.split()[0] for each in current["Metrics"]}
    assert {each for each in values if each.startswith(closed)} <= current["Values"]
