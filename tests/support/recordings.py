"""Recorded responses of real agents, as values."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

FOLDER = Path(__file__).parent.parent / "recordings"

FILES = {
    "/v1/agent/self": "self.json",
    "/v1/agent/members": "members.json",
    "/v1/agent/health": "health.json",
    "/v1/agent/health?stale": "health-stale.json",
    "/v1/operator/autopilot/health": "operator-autopilot-health.json",
}


@dataclass(frozen=True, slots=True)
class Recorded:
    """A recorded response. ``status`` is None if the agent sent none within the timeout of the recorder."""

    status: int | None
    body: bytes
    content_type: str | None
    seconds: float
    headers: Mapping[bytes, bytes] = field(default_factory=dict)


NO_NODES = Recorded(200, b"[]", "application/json", 0.0)
"""The response to ``/v1/nodes`` of agents whose recordings have none: a region without nodes."""


@dataclass(frozen=True, slots=True)
class Situation:
    """A recorded agent in one situation, such as ``2.0.5/no-leader/s3-follower``, and its responses by path."""

    name: str
    answers: Mapping[str, Recorded]

    def answer(self, path: str) -> Recorded:
        """Return the response to ``path``; without a recording, a timeout of a frozen agent, otherwise a 404.

        Without a recording of its nodes, a region has none.
        """
        frozen = all(recorded.status is None for recorded in self.answers.values())
        if path.startswith("/v1/nodes?") and not frozen:
            return self.answers.get("/v1/nodes", NO_NODES)
        if path in ("/v1/agent/self?stale", "/v1/agent/members?stale"):  # These endpoints ignore the parameter.
            return self.answer(path.removesuffix("?stale"))
        return self.answers.get(path) or Recorded(None if frozen else 404, b"", None, 0.0)


@cache
def situations() -> tuple[Situation, ...]:
    """Return every recorded agent in every situation, sorted by name."""
    folders = sorted({path.parent for path in FOLDER.rglob("*.json") if path.name in FILES.values()})
    return tuple(situation(str(folder.relative_to(FOLDER))) for folder in folders)


@cache
def situation(name: str) -> Situation:
    """Return the recorded agent ``name``, with only the responses that were recorded.

    Health without a recording for ``?stale`` has the same response for both.
    """
    answers = {path: _read(FOLDER / name / file) for path, file in FILES.items() if (FOLDER / name / file).exists()}
    if "/v1/agent/health" in answers:
        answers.setdefault("/v1/agent/health?stale", answers["/v1/agent/health"])
    return Situation(name, answers)


def read_nodes(name: str) -> Recorded:
    """Return a recorded response to ``/v1/nodes``, such as ``workloads/leader/nodes.json``."""
    return _read(FOLDER / "2.0.5" / name)


def with_barriers(body: bytes, barriers: int) -> bytes:
    """Return a body whose Raft indexes have grown by so many entries, as those of an idle cluster do each minute."""
    pattern = rb'("(?:commit|applied|last_log)_index": ?")(\d+)'
    return re.sub(pattern, lambda found: b"%s%d" % (found[1], int(found[2]) + barriers), body)


def _read(path: Path) -> Recorded:
    recording: dict[str, Any] = json.loads(path.read_text())
    body = json.dumps(recording["json"]) if "json" in recording else recording.get("text", "")
    headers = recording.get("headers", {})
    lower = {name.lower().encode(): value.encode() for name, value in headers.items()}
    return Recorded(recording.get("status"), body.encode(), headers.get("Content-Type"), recording["seconds"], lower)
