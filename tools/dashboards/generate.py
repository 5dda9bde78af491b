"""Write the dashboards as JSON: ``python -m tools.dashboards.generate``."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from tools.dashboards.board import Board, render
from tools.dashboards.client import CLIENT
from tools.dashboards.cluster import CLUSTER_BOARD
from tools.dashboards.exporter import EXPORTER
from tools.dashboards.fleet import FLEET
from tools.dashboards.jobs import JOBS
from tools.dashboards.node import NODE
from tools.dashboards.server import SERVER
from tools.generated import write

FOLDER = Path(__file__).parents[2] / "grafana"

BOARDS = (FLEET, CLUSTER_BOARD, SERVER, CLIENT, JOBS, NODE, EXPORTER)


def files() -> Mapping[Path, Board]:
    """Return the dashboard of each file."""
    return {FOLDER / f"{board.uid}.json": board for board in BOARDS}


def main() -> None:
    """Write the files."""
    for file, board in files().items():
        write(file, render(board))


if __name__ == "__main__":
    main()
