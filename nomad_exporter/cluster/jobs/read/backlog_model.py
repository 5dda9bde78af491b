"""What the read of a backlog shares with the finder of its problem, which must not load any endpoint."""

from __future__ import annotations

from dataclasses import dataclass

from nomad_exporter.cluster.jobs.read.model import Backlog

STALL_SECONDS = 55.0
"""How long work may wait until a short pause cannot explain that. It is a little less than two default intervals."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FailingBacklog(Backlog):
    """Work that waits because its evaluations have failed. ``evaluations`` is the number of open failures."""

    keeps_failing: bool
    """Whether a later attempt has failed, too."""
    are_plans_rejected: bool
    """Whether all of these evaluations have failed because the leader rejected their plans."""
