"""What keeps the exporter from reading any job of a region, and what to do about it."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.jobs.read.model import Obstacle
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT

POLICY_REMEDY = (
    f"Set --nomad.jobs-token-file to a file with a valid token that has list-jobs and read-job. {RUN_INIT} Do not "
    "give these capabilities to the agent token, which clients receive."
)

OBSTACLES: Mapping[Obstacle, Failure] = {
    Obstacle.PERMISSION: Failure(
        FailureReason.UNAUTHORIZED, "no valid token has the capability list-jobs", remedy=POLICY_REMEDY
    ),
    Obstacle.VERSION: Failure(
        FailureReason.STATUS,
        "Nomad is older than 1.4",
        remedy="Upgrade the servers to Nomad 1.4 or later. To monitor no jobs, set --no-poll.jobs.",
    ),
}
"""The cause and the remedy of each obstacle. If the user has asked for jobs, a read fails with this failure."""
