"""The summary and the description of an alert, and the facts that fill their placeholders.

A summary says what is broken. Notifications take its first sentence as their title. A description says what not to do,
and gives the first command. Neither may have an age or a counter of seconds, because each new text is a new series.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from string import Formatter
from urllib.parse import urlencode

from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, ExportedProblem, Problem


@dataclass(frozen=True, slots=True)
class AlertFacts:
    """What is known about one alert. ``str.format_map`` reads only the properties that a text names.

    A placeholder that only the alerts of one subject need belongs into a subclass beside their rows.
    """

    labels: Mapping[str, str]
    problems: Sequence[Problem]
    """One problem for each part of the alert, such as each client with an unhealthy driver."""

    exported: ExportedProblem | None
    """The words of the first problem. An implied problem has none."""

    context: Context

    def __getitem__(self, name: str) -> str:
        return str(getattr(self, name))

    @property
    def cluster(self) -> str:
        return self.labels["nomad_cluster"]

    @property
    def region(self) -> str:
        return self.labels.get("nomad_region", UNKNOWN_REGION)

    @property
    def region_key(self) -> RegionKey:
        return RegionKey(self.cluster, self.region)

    @property
    def place(self) -> str:
        return self.region_key.place

    @property
    def name(self) -> str:
        """Nomad's name for the agent, if it is known."""
        return self.labels.get("member") or self.labels.get("agent", "")

    @property
    def names(self) -> str:
        return list_names(problem.name for problem in self.problems)

    @property
    def reason(self) -> str:
        return self.labels["reason"]

    @property
    def summary(self) -> str:
        if self.exported:
            return self.exported.summary
        return f"{self.problems[0].name or 'Cluster'} in {self.place} has the problem {self.problems[0].kind.label}."

    @property
    def remedy(self) -> str:
        remedy = self.exported.remedy if self.exported else self.problems[0].remedy
        return str(remedy or "")

    @property
    def details(self) -> str:
        return self.problems[0].details

    @property
    def curl_status(self) -> str:
        return self.context.curl("/")

    @property
    def curl_quorum(self) -> str:
        query = urlencode({"cluster": self.cluster, "agent": self.labels["agent"]})
        return self.context.curl(f"/health/quorum?{query}")


@dataclass(frozen=True, slots=True)
class Texts:
    """The words of an alert, by default those of its problem. Raises ValueError for an unknown placeholder."""

    summary: str = "{summary}"
    description: str = "{remedy}"
    ended: str = "{summary}"
    """The summary while the problem is over, and the alert waits for the all-clear of its group."""

    facts: type[AlertFacts] = AlertFacts
    """The class that has a property for each placeholder."""

    def __post_init__(self) -> None:
        for text in (self.summary, self.description, self.ended):
            for _, name, _, _ in Formatter().parse(text):
                if name and not isinstance(getattr(self.facts, name, None), property):
                    raise ValueError(f"a placeholder must be a property of {self.facts.__name__} (got {name})")


OF_PROBLEM = Texts()


def list_names(names: Iterable[str]) -> str:
    """Return a list of names for a notification, sorted and without duplicates."""
    return format_list([truncate(name, MAX_NAME_LENGTH) for name in sorted(set(names))])
