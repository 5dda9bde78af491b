"""Whether ``check deployment`` needs ``--region``.

A job file can name any region, and Nomad forwards the job there. So in a federation, neither the address nor
``NOMAD_REGION`` shows which copy of the job a pipeline has submitted.
"""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.agents.judge.verdict import describe_failure
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import list_known, printable
from nomad_exporter.cli.check.jobs.lost_polls import answer_or_ask_again, is_not_allowed
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.report.deployment import DeploymentAnswer
from nomad_exporter.jobs.report.entries import SelectionReason
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.nomad.sources.regions import REGIONS
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report

_OWN_REGION = "global"
"""Nomad registers a job for this region in the region of the agent that receives the job, whatever its name is."""

_NAME_THE_REGION = Remedy(
    "Add --region NAME with the region to which you submit the job, and set NOMAD_ADDR or --nomad.address to an agent "
    "of that region."
)


def require_single_region(
    selection: JobSelection, session: Session, agent: Snapshot, environment: Mapping[str, str]
) -> DeploymentAnswer | None:
    """Return the answer that asks for ``--region``, or None if the ``agent`` is known to be in no federation."""
    listed = REGIONS.poll(session)
    if isinstance(listed, Failure):
        return _report_failure(selection, "/v1/regions", listed)
    # Nomad drops a region from its list when all its servers have failed, which can happen after the submission.
    gossip = answer_or_ask_again(agent, MEMBERS, session)
    if isinstance(gossip, Failure) and not is_not_allowed(gossip):
        return _report_failure(selection, "/v1/agent/members", gossip)
    regions = set(listed.names)
    if gossip and not isinstance(gossip, Failure):
        regions.update(member.region for member in gossip.members if member.region and member.status != "left")
    if len(regions) > 1:
        return ask_for_region(selection, f"The cluster has several regions: {list_known(sorted(regions))}.")
    variable = printable(environment.get("NOMAD_REGION", ""))
    if variable not in ("", _OWN_REGION, *regions):
        return ask_for_region(selection, f"NOMAD_REGION is {variable}, but the agent is in region {listed.names[0]}.")
    return None


def ask_for_region(selection: JobSelection, message: str) -> DeploymentAnswer:
    """Return the final answer that the job is ambiguous without ``--region``."""
    report = Report(str(selection), CheckState.UNKNOWN, SelectionReason.AMBIGUOUS_JOB, message, _NAME_THE_REGION)
    return DeploymentAnswer(report, is_final=True)


def _report_failure(selection: JobSelection, path: str, failure: Failure) -> DeploymentAnswer:
    message = f"The cluster may have several regions, because {path} has failed ({describe_failure(failure)})."
    return DeploymentAnswer(Report(str(selection), CheckState.UNKNOWN, GapReason.UNREAD, message, _NAME_THE_REGION))
