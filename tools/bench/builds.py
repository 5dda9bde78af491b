"""Other builds of the exporter, which are measured in the same run as this checkout."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tools.progress import announce

Figures = Mapping[str, float]
"""The figures of one measurement, by name and unit."""

Rows = Mapping[str, Figures]
"""The figures of some rows of a table, by what was measured."""

Build = Path | None
"""A folder with the package ``nomad_exporter``, which is named after that folder. None stands for this checkout."""


def variables_of_build(build: Build) -> dict[str, str]:
    """Return the environment variables with which Python imports the exporter from a build."""
    if build is None:
        return {}
    # Without PYTHONSAFEPATH, the package in the working directory would come first.
    return {"PYTHONPATH": str(build.resolve()), "PYTHONSAFEPATH": "1"}


def in_turn(measure: Callable[[Build], Rows], others: Sequence[Path], compared: Collection[str]) -> Rows:
    """Measure this checkout and then each other build, and return the rows as ``side_by_side`` does."""
    own = measure(None)
    theirs = {}
    for build in others:
        announce(f"  measuring the same with {build.name}")
        theirs[build] = measure(build)
    return side_by_side(own, theirs, compared)


def at_once(measure: Callable[[Build], Rows], others: Sequence[Path], compared: Collection[str]) -> Rows:
    """Return the same rows as ``in_turn``, but measure all builds at the same time. Together they must fit into a core.

    The speed of a shared core changes from minute to minute, so these ratios are more exact.
    """
    with ThreadPoolExecutor(1 + len(others)) as threads:
        own, *theirs = threads.map(measure, [None, *others])
    return side_by_side(own, dict(zip(others, theirs, strict=True)), compared)


def side_by_side(own: Rows, others: Mapping[Path, Rows], compared: Collection[str]) -> Rows:
    """Return each ``own`` row, followed by the same row of the other builds.

    For each of the ``compared`` columns, an own row also gets its ratio to each other build.
    """
    rows: dict[str, Figures] = {}
    for name, figures in own.items():
        references = {build.name: theirs[name] for build, theirs in others.items() if name in theirs}
        ratios = {
            f"{column}, of {build}": figures[column] / reference[column]
            for build, reference in references.items()
            for column in compared
        }
        rows[name] = {**figures, **ratios}
        rows |= {f"{name}, {build}": reference for build, reference in references.items()}
    return rows
