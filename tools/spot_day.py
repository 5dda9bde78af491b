"""Play a day of a spot fleet against the exporter and the shipped rules, and print the alerts that fire.

``python -m tools.spot_day --seed 2`` plays another day.
"""

from __future__ import annotations

import argparse
import logging
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.simulation.fleet.plan import HOUR, Action, spot_day
from tests.simulation.fleet.play import COARSE_POLLS, play
from tools.progress import announce
from tools.rules import FILES


def main(arguments: Sequence[str] | None = None) -> int:
    """Play the day, and return the exit code, which is 1 if a warning or a critical alert has fired."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="number of the day (default: 1)")
    parser.add_argument("--hours", type=float, default=24, help="length of the day (default: 24)")
    parser.add_argument("--clients", type=int, default=36, help="size of the fleet, at least 6 (default: 36)")
    parser.add_argument(
        "--default-polls", action="store_true", help="the exporter's default intervals, which is slower"
    )
    options = parser.parse_args(arguments)
    logging.getLogger("nomad_exporter").addHandler(logging.NullHandler())

    plan = spot_day(options.seed, size=options.clients, seconds=options.hours * HOUR)
    polls = {} if options.default_polls else COARSE_POLLS
    announce(f"playing {options.hours:g} simulated hours of {options.clients} clients")
    with TemporaryDirectory() as folder:
        outcome = play(plan, [file.read_text() for file in FILES], Path(folder), polls)
    events = ", ".join(f"{action}: {plan.count(action)}" for action in Action)
    print(f"{events}, collected nodes: {outcome.collected_nodes}, series: {outcome.series}")
    for alert, counts in outcome.firing.items():
        print(
            f"{alert.name} ({alert.severity}): {len(counts)} minutes from minute {min(counts)} to {max(counts)}, "
            f"up to {max(counts.values())} at once"
        )
    print(f"{len(outcome.firing)} kinds of alerts have fired")
    return 1 if any(alert.severity != "info" for alert in outcome.firing) else 0


if __name__ == "__main__":
    sys.exit(main())
