"""Compare the advice of the status page, the probes and ``check``, as a user reads it."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable

STANCES = {
    "restart": r"start or restart the agent|restart the server|^Restart ",
    "do not restart": r"^Do not restart",
    "repair": r"systemctl status nomad",
    "no repair": r"needs no repair",
    "bring back": r"Bring back",
    "only add servers": r"too few: add servers",
}
"""What a remedy tells the reader to do without a condition, by the words that say so."""

OPPOSITES = [
    {"restart", "do not restart"},
    {"restart", "no repair"},
    {"repair", "no repair"},
    {"bring back", "only add servers"},
]

_COMMAND = re.compile(r" (?:First look|To do that): ")


def assert_not_opposite(*remedies: str) -> None:
    stances = {stance for stance, words in STANCES.items() for remedy in remedies if re.search(words, remedy)}
    assert not any(pair <= stances for pair in OPPOSITES), f"opposite advice: {remedies}"


def compare_page_with_probes(get: Callable[[str], str], agents: Iterable[str]) -> dict[str, str]:
    """Assert that the status page has the very advice of each agent's probe. Return the remedies by agent.

    ``get`` returns the body of the response to a path and a query.
    """
    page = get("/?all=1")
    remedies = {}
    for agent in agents:
        report = json.loads(get(f"/health/ready?agent={agent}"))
        if report["ok"]:
            continue
        remedy = remedies[agent] = report["remedy"]
        has_row = re.search(rf"^ +{re.escape(agent)}( in \S+)?( \([^)]*\))?: ", page, re.MULTILINE)
        if re.search(STANCES["no repair"], remedy):
            assert not has_row, f"{agent} needs no repair, but is a problem:\n{page}"
        else:
            assert has_row, f"{agent} is not ready, but is no problem:\n{page}"
            assert all(part in page for part in _COMMAND.split(remedy)), f"the page lacks {remedy!r}:\n{page}"
    return remedies
