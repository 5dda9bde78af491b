"""What is not known about the service checks of a region, and what to do about it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.judge.verdict import Tally
from nomad_exporter.jobs.read.check_results import Omission, RegionChecks
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.output.reports.remedy import Remedy


class OmissionRow(NamedTuple):
    """What is not monitored and why, and how to change that."""

    message: str
    advice: str


OMISSIONS: Mapping[Omission, OmissionRow] = {
    Omission.ACLS: OmissionRow(
        "Nomad's own service checks are not monitored, because that is off by default with ACLs.",
        "To monitor Nomad's checks, set --poll.nomad-checks. Clients then receive the jobs token.",
    ),
    Omission.SWITCHED_OFF: OmissionRow(
        "Nomad's own service checks are not monitored, because they are switched off.",
        "To monitor Nomad's checks, set --poll.nomad-checks. With ACLs, clients then receive the jobs token.",
    ),
    Omission.NO_CONSUL: OmissionRow(
        "Service checks in Consul are not monitored.",
        "To monitor Consul's checks, set --consul.address.",
    ),
    Omission.OTHER_CONSUL: OmissionRow(
        "Service checks in Consul are not monitored, because Consul lists no allocation of the region.",
        "Let the Consul token read all services. If the region uses another Consul datacenter, give the region its "
        "own exporter.",
    ),
}

_WAIT = Remedy("Wait for the next reads. If a check was failing when it was first read, it must run a second time.")


class UnknownChecks(NamedTuple):
    """Results that should be known, and are not."""

    subject: str
    """Whose results are unknown, such as ``2 allocations``."""
    failure: Failure | None
    """None if the exporter only needs more reads, as it does after its start."""

    @property
    def cause(self) -> str:
        """A fragment that says which results are unknown, and why."""
        if self.failure is None:
            return f"the checks of {self.subject} have not been read often enough yet"
        return f"the checks of {self.subject} cannot be read ({self.failure})"

    @property
    def remedy(self) -> Remedy:
        """What to do."""
        return Remedy(failure_remedy(self.failure)) if self.failure else _WAIT


def find_unknown_checks(checks: RegionChecks, tally: Tally) -> UnknownChecks | None:
    """Return what is unknown about the checks of the jobs in a ``tally``, or None if nothing is unknown."""
    if tally.can_have_checks and not checks.is_current:
        return UnknownChecks("all allocations", checks.failure)
    if not tally.with_unknown_checks:
        return None
    return UnknownChecks(format_count(tally.unknown_checks, "allocation"), tally.with_unknown_checks[0].checks.failure)
