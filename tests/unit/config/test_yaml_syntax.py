"""Documents mean the same with libyaml's parser and without it."""

from __future__ import annotations

import random
from typing import Any

import pytest
import yaml

from nomad_exporter.config import yaml_syntax as syntax
from nomad_exporter.config.yaml_syntax import InvalidYaml, compose

pytestmark = pytest.mark.skipif(not syntax.FAST_LOADER, reason="PyYAML was built without libyaml")

AGENTS = 12

BLOCK = "".join(f"  - name: s{number}  # who?\n    address: 'http://a:{number}'\n" for number in range(AGENTS))
FLOW = ",\n".join(f"  {{name: s{number}, labels: {{a: b}}}}" for number in range(AGENTS))
FLEETS = {
    "block": f"agents:\n{BLOCK}log: {{level: info}}\n",
    "flow": f"agents: [\n{FLOW}\n]\nlog:\n  level: info\n",
    "one line": f"{{agents: [{FLOW}], log: {{level: info}}}}\n".replace("\n", " "),
}


def result(text: str, monkeypatch: pytest.MonkeyPatch, *, is_fast: bool) -> Any:
    """Return the texts in a document, or the text of the error."""
    with monkeypatch.context() as patch:
        if not is_fast:
            patch.setattr(syntax, "FAST_LOADER", None)
        try:
            return values(compose(text))
        except InvalidYaml as error:
            return str(error)


def values(node: Any) -> Any:
    if isinstance(node, yaml.Node):
        return type(node), values(node.value)
    return [values(item) for item in node] if isinstance(node, list | tuple) else node


@pytest.mark.ci
@pytest.mark.parametrize("style", FLEETS)
def test_damaged_fleet_has_the_same_result(style: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Insert, replace or remove characters anywhere: most results are errors after agents that are complete."""
    chance = random.Random(style)  # noqa: S311  # not for secrets
    for _ in range(100):
        place, kept = chance.randrange(len(FLEETS[style])), chance.randrange(3)
        damage = chance.choice(["", *"\t\n :-?[]{},#&*!|>'\"%@`~\\\r\x85", "\n  ", "\n- ", ": ", "\n---\n", " #"])
        text = FLEETS[style][:place] + damage + FLEETS[style][place + kept :]

        slow = result(text, monkeypatch, is_fast=False)

        # libyaml accepts a little more, such as a tab before a value.
        assert isinstance(slow, str) or result(text, monkeypatch, is_fast=True) == slow, repr(text)


@pytest.mark.parametrize("is_fast", [True, False])
@pytest.mark.parametrize(
    "text", ["a: b\t# c", "a:\tb\t", "a: 'b'\n\t\r\nc: d", "\t# c\na: b", "-\ta", "a: b\t# c\nd: 'e"], ids=ascii
)
def test_tab_outside_the_indentation_is_a_space(text: str, is_fast: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    assert result(text, monkeypatch, is_fast=is_fast) == result(text.replace("\t", " "), monkeypatch, is_fast=True)


@pytest.mark.parametrize("text", ["a\tb", "'a\tb'", "|-\t# c\n  a\tb\n\t\n"], ids=ascii)
def test_tab_in_a_value_stays(text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    assert result(text, monkeypatch, is_fast=False) == (yaml.ScalarNode, "a\tb")


@pytest.mark.parametrize(
    "text",
    [
        "agents:\n  - name:\xa0a\n    address: b",
        "defaults:\n  cluster:\xa0a",
        "log:\n\xa0\xa0level: info",
        "a:\n-\xa0b",
    ],
    ids=ascii,
)
def test_error_names_a_no_break_space(text: str) -> None:
    with pytest.raises(InvalidYaml, match=r"^2: no-break space"):
        compose(text)


def test_comment_and_value_may_have_a_no_break_space() -> None:
    assert values(compose("# note:\xa0c\na\xa0b")) == (yaml.ScalarNode, "a\xa0b")
