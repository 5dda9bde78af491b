"""The alerting rules of the demo's Prometheus: those for production, but faster."""

from __future__ import annotations

import re
from importlib.resources import files

SPEED = 20.0
"""How much faster alerts are than in production, at pace 1: an alert after 3 minutes takes 9 seconds."""

MAX_SPEED = 100.0
"""At a higher speed, the shortest range would have too few samples."""

SPEED_VARIABLE = "NOMAD_SIM_ALERT_SPEED"
"""The variable that tells the exporter the speed. Many alerts wait there, and not in their rule."""

SCRAPE_SECONDS = 30.0
"""A usual scrape interval in production."""

MAX_SECONDS = 25 * 60.0
"""The time in production until every alert about a lasting fault fires, except those that wait for hours."""

RULE_FILES = ("nomad.rules.yml", "nomad-jobs.rules.yml", "nomad-workloads.rules.yml")
"""The rules for agents and clusters, those for the state of jobs, and those for Nomad's own telemetry."""

_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}

_DURATION = re.compile(
    r"(?P<before>\[|:|offset |^ +(?:for|interval): )(?P<number>\d+)(?P<unit>[smhd])(?=[]):, ]|$)",
    re.MULTILINE,
)


def speed(pace: float) -> float:
    """Return how much faster alerts are than in production, for a cluster with this pace."""
    return min(SPEED * pace, MAX_SPEED)


def production_rules(name: str = RULE_FILES[0]) -> str:
    """Return a file of the rules for production, as YAML. ``nomad-exporter init`` writes the same file."""
    return files("nomad_exporter").joinpath("setup_files", "prometheus", name).read_text(encoding="utf-8")


def speed_up(rules: str, factor: float) -> str:
    """Return the rules with each duration divided by ``factor``, in milliseconds."""

    def divide(found: re.Match[str]) -> str:
        seconds = int(found["number"]) * _UNITS[found["unit"]]
        return f"{found['before']}{round(1000 * seconds / factor)}ms"

    return _DURATION.sub(divide, rules)
