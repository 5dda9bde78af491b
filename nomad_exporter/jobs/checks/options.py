"""The options of a read of checks."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from nomad_exporter.jobs.read.check_results import Omission, Provider
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.reply import Send


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckOptions:
    """Which checks to read, and what is known about the server that is asked."""

    jobs: JobOptions = field(default_factory=JobOptions)
    wants_nomad: bool | None = None
    """The value of ``--poll.nomad-checks``. None if the user has not decided."""
    may_have_acls: bool = True
    """False only if ACLs are known to be off."""
    consul: Send | None = None
    """Sends a request to Consul. None if Consul is not configured."""
    is_critical: Callable[[JobKey], bool] = lambda _: False
    refresh_seconds: float = math.inf
    """How long an allocation with passing checks is not asked about again, unless it is urgent."""

    @property
    def is_required(self) -> bool:
        """Whether the user has asked for checks, so that a missing permission is a failure."""
        return self.wants_nomad is True or self.consul is not None

    @property
    def may_pass_on_jobs_token(self) -> bool:
        """Whether a request that a server forwards to a client may have the jobs token. Only the user can allow it."""
        return self.jobs.has_jobs_token and self.wants_nomad is True

    @property
    def omissions(self) -> Mapping[Provider, Omission]:
        """The providers whose checks are not read, each with the reason."""
        omissions = {}
        if self.wants_nomad is False:
            omissions[Provider.NOMAD] = Omission.SWITCHED_OFF
        elif self.wants_nomad is None and self.may_have_acls:
            omissions[Provider.NOMAD] = Omission.ACLS
        if self.consul is None:
            omissions[Provider.CONSUL] = Omission.NO_CONSUL
        return omissions


def may_have_acls(agent: Agent, answer: AgentSelf | None) -> bool:
    """Return whether the cluster of an agent has ACLs, or whether its ``answer`` to ``self`` cannot rule that out."""
    if answer is None or answer.acl_enabled is not False:
        return True
    # A client without an acl block may have servers with ACLs. A token suggests that, unless the task API requires it.
    is_client = agent.is_client or Role.SERVER not in answer.roles
    return is_client and agent.credentials.has_token and agent.address.scheme != "unix"
