"""Show the results of the drill, and save its evidence."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from itertools import groupby
from pathlib import Path

from tools.drill_nomad.outputs import Watch
from tools.drill_nomad.play import Play

_ROW = "{:<7} {:<28} {:<17} {:<18} {:<8} {:>5}"

HEADER = _ROW.format("", "incident", "state", "cause", "task", "after")


def row(play: Play) -> str:
    """Return the line about a judged incident, followed by its misses."""
    report = play.report()
    seconds = play.seconds()
    after = "" if seconds is None else f"{seconds:.0f}s"
    result = "MISS" if play.misses else "ok"
    lines = [_ROW.format(result, play.incident.name, report.state, report.cause, report.task, after)]
    if play.misses:
        lines.append(f"          expected [{play.incident.expected}]")
    lines.extend(f"          {miss}" for miss in play.misses)
    return "\n".join(lines)


def exporter_misses(watches: Mapping[str, Watch]) -> list[str]:
    """Return the misses that concern a whole exporter."""
    misses: list[str] = []
    for name, watch in watches.items():
        misses.extend(f"the {name} exporter shows the secret in {output}" for output in sorted(watch.leaks))
        if watch.error:
            misses.append(f"the {name} exporter has stopped answering: {watch.error}")
    return misses


def save_incident(play: Play, folder: Path) -> None:
    """Write each change of the exporter's report, and the allocations that Nomad has now."""
    lines = []
    for report, samples in groupby(play.samples(), key=lambda sample: sample.report):
        seconds = next(samples).at - (play.last_step or play.first_step)
        lines.append(f"{seconds:4.0f}s [{report}] {report.message}\n      {report.remedy}\n")
    (folder / f"{play.incident.name}.txt").write_text("".join(lines))
    allocations = json.dumps(play.stage.allocations(), indent=1)
    (folder / f"{play.incident.name}.allocations.json").write_text(allocations)


def save_logs(watches: Mapping[str, Watch], agent_logs: Sequence[Path], folder: Path) -> None:
    """Write the logs of the exporters, and copy those of the agents."""
    for name, watch in watches.items():
        (folder / f"{name}-exporter.log").write_text("\n".join(watch.process.log))
    for log in agent_logs:
        (folder / f"agent-{log.name}").write_bytes(log.read_bytes())
