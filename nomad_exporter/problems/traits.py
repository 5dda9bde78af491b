"""The traits of a kind of problem, which are the columns of the table in ``kinds.py``."""

from __future__ import annotations

import math
from collections.abc import Sequence
from enum import Enum, StrEnum, auto
from typing import NamedTuple

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nomad.models import Role


class ProblemState(StrEnum):
    """How bad a problem is, the worst first. It decides the colour and the line ``Status:`` of the status page."""

    CRITICAL = auto()
    WARNING = auto()
    UNKNOWN = auto()
    """Something that should be known is not."""

    NOTICE = auto()
    """Nothing is impaired, but somebody may have to act. A notice that is confirmed becomes a warning."""


class Severity(StrEnum):
    """Who is notified of a problem. The value is the label, the JSON key and the parameter ``severity``."""

    CRITICAL = auto()
    WARNING = auto()
    NOTICE = auto()


class Area(Enum):
    """What a problem concerns, and what a tile of the status page counts. The value is the role of these machines."""

    SERVERS = Role.SERVER
    CLIENTS = Role.CLIENT
    JOBS = None


class SymptomGroup(Enum):
    """Kinds that are symptoms of one fault if they follow each other, as "does not respond" and "is not ready" do."""

    CLUSTER = auto()
    AGENT = auto()
    NODE = auto()
    JOB = auto()
    ALONE = auto()
    """The kind shares its symptom group with no other kind."""


class Impact(Enum):
    """What a problem means for its subject, or for what the exporter can tell."""

    DOWN = auto()
    """The subject does not work at all, or does not respond. The time with this problem counts as its downtime."""

    PARTIAL = auto()
    """The subject works at least in part, and the exporter still sees most of its area."""

    RISK = auto()
    """The problem only warns of harm to come, as a certificate that will expire does.

    A risk explains no other problem. Any other alert about servers keeps ``NomadOtherProblem`` from reporting the vague
    problems of the same cluster.
    """

    BLIND = auto()
    """The exporter sees nothing of a whole area, so that any fault there would go unnoticed."""

    NOT_MONITORED = auto()
    """The notice limits what "nothing is wrong" means. Whoever reassures must mention it."""


BY_EVIDENCE = None
"""The wait of a kind whose finder decides from the evidence whether a problem is confirmed."""

NEVER = math.inf
"""The wait of a kind that is only ever shown."""

STARTS_WINDOW = 900.0
"""The seconds within which the starts of a problem are counted."""

ANY_NUMBER = math.inf
"""The normal starts of a kind that normal work can cause again and again."""


class KindRow(NamedTuple):
    """All that belongs to a kind. No field has a default, so that a new kind needs a decision about each.

    A title is a clause. ``{names}`` and ``{count}`` stand for whom the problems are about, and ``{regions}`` for their
    regions. ``{place}`` becomes `` in REGIONS`` if the reader could think of another region, and is empty otherwise.
    """

    state: ProblemState
    fault: FaultyPart
    """``fault_of`` corrects this part if the evidence points to another one."""

    areas: Sequence[Area]
    """The areas of a problem that is not about a client."""

    symptom_group: SymptomGroup
    wait: float | None
    """The seconds for which normal work can look like this problem."""

    normal_starts: float
    """How often normal work can start this problem within ``STARTS_WINDOW``. ``confirmation.py`` counts the starts."""

    impact: Impact
    alert: str | None
    """The alert that usually reports the problem, and whose runbook explains it. None if the ``wait`` is ``NEVER``.

    Further alerts can list the kind. ``alerts/table.py`` checks at import that this alert does.
    """

    of_one: str
    of_several: str
    """Empty if ``of_one`` also fits several problems."""
