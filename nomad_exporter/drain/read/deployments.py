"""``/v1/deployments``: the deployments of a region, which decide whether and how Nomad replaces an allocation."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.drain.read.allocations import BODY_LIMIT, ENTRIES_LIMIT, OfJob
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply


class DeployedGroup(Struct, frozen=True, gc=False, rename="pascal"):
    """The state of a task group in a deployment."""

    desired_canaries: int = 0
    placed_canaries: list[str] | None = None
    """The IDs of the canaries. They stay in this list after their promotion."""
    has_auto_promote: bool = msgspec.field(name="AutoPromote", default=False)
    is_promoted: bool = msgspec.field(name="Promoted", default=False)

    @property
    def awaits_promotion(self) -> bool:
        """Whether the task group needs canaries, and they have not been promoted."""
        return self.desired_canaries > 0 and not self.is_promoted

    @property
    def awaits_manual_promotion(self) -> bool:
        """Whether the update goes no further than the canaries until somebody promotes them."""
        return self.awaits_promotion and not self.has_auto_promote


class DeploymentEntry(OfJob, frozen=True, kw_only=True):
    """A deployment."""

    status: str
    job_version: int
    job_create_index: int = 0
    create_index: int = 0
    task_groups: dict[str, DeployedGroup | None] | None = None

    @property
    def is_active(self) -> bool:
        """Whether the deployment has not ended."""
        return self.status not in ("successful", "failed", "cancelled")

    @property
    def is_halted(self) -> bool:
        """Whether the deployment keeps Nomad from updating allocations, and from adding those that are missing."""
        return self.status in ("failed", "paused", "pending", "initializing")

    def progress_of(self, group: str) -> DeployedGroup | None:
        """Return the state of a task group, or None if the deployment is not about that group."""
        return (self.task_groups or {}).get(group)


_BODY = BoundedDecoder(Decoder(list[DeploymentEntry]), ENTRIES_LIMIT)


def _decode(reply: Reply) -> Mapping[JobKey, Sequence[DeploymentEntry]]:
    by_job = defaultdict(list)
    for deployment in sorted(_BODY.decode(reply.body), key=lambda each: each.create_index, reverse=True):
        by_job[deployment.job].append(deployment)
    return dict(by_job)


DEPLOYMENTS = JobRequest("/v1/deployments?namespace=*", _decode, body_limit=BODY_LIMIT, accepts_gzip=True)
"""The deployments of each job, the newest first."""
