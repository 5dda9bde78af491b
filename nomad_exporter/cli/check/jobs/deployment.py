"""The steps of ``check deployment``: read a job as ``check jobs`` does, add its rollout, and follow one version."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping
from dataclasses import replace

from nomad_exporter.agents.judge.verdict import describe_failure
from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.base.text import list_known, printable
from nomad_exporter.cli.check.jobs.lost_polls import answer_or_ask_again, is_not_allowed
from nomad_exporter.cli.check.jobs.proofs import Prover
from nomad_exporter.cli.check.jobs.reads import READ_SECONDS, JobsRead
from nomad_exporter.cli.check.jobs.run import JOBS_TOKEN_REMEDY, JobsCheck
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.region import OMISSIONS, GapReason, failure_gap
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.check_results import RegionChecks
from nomad_exporter.jobs.read.endpoints.copies import has_copy
from nomad_exporter.jobs.read.endpoints.versions import Version
from nomad_exporter.jobs.read.model import JobKey, JobKind
from nomad_exporter.jobs.read.rollout import Rollout, read_rollout, without_old_troubles
from nomad_exporter.jobs.read.session import JobSession, is_denied
from nomad_exporter.jobs.report.answer import report_jobs
from nomad_exporter.jobs.report.deployment import (
    DeploymentAnswer,
    DeploymentProgress,
    clients_relied_on,
    report_deployment,
    with_doubt,
)
from nomad_exporter.jobs.report.entries import SelectionReason, gap_report, job_labels, job_name
from nomad_exporter.jobs.report.selection import ALL_NAMESPACES, JobSelection, PlacedJob, find_job
from nomad_exporter.jobs.report.survey import Survey
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.nomad.sources.regions import REGIONS
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report

ROLLOUT_SHARE = 0.25
"""The share of an attempt's time that is kept for reading the rollout."""

_OWN_REGION = "global"
"""Nomad registers a job for this region in the region of the agent that receives the job, whatever its name is."""

_NAME_THE_REGION = Remedy(
    "Add --region NAME with the region to which you submit the job, and set NOMAD_ADDR or --nomad.address to an agent "
    "of that region."
)


class DeploymentCheck:
    """The attempts of one check. They all follow the version that was the newest when the job was first read.

    ``show`` receives a line whenever an answer that is not final has changed.
    """

    def __init__(
        self,
        jobs: JobsCheck,
        selection: JobSelection,
        environment: Mapping[str, str],
        *,
        prover: Prover,
        connect: Callable[[Agent], PollTransport],
        clock: Clock,
        show: Callable[[str], None] | None,
    ) -> None:
        self._jobs = jobs
        self._selection = selection
        self._hint = _read_hint(environment, selection)
        self._environment = environment
        self._is_hint_refuted = False
        """Whether the namespace of the hint is known to have no copy of the job."""
        self._prover = prover
        self._connect = connect
        self._clock = clock
        self._show = show
        self._shown = ""
        self._followed: Version | None = None
        self._judged: JudgedJobs | None = None
        self.is_final = False
        """Whether no further attempt can change the newest answer."""

    def attempt(self, seconds: float) -> Report:
        """Return the report on the followed version as it is now, within ``seconds``."""
        report, self.is_final = self._answer(seconds)
        if self._show and not self.is_final and report.full_message != self._shown:
            self._shown = report.full_message
            self._show(self._shown)
        return report

    def _answer(self, seconds: float) -> DeploymentAnswer:
        began = self._clock()
        regions = self._jobs.read(seconds * (1 - ROLLOUT_SHARE), names_regions=True)
        overview = report_jobs(regions, self._selection)
        selected = [region for region in regions if region.region in overview.survey.read]
        found = find_job(selected, self._selection.job, self._selection.namespace)
        deadline = began + seconds
        missing_region = self._find_missing_region(found, deadline)
        if missing_region:
            return missing_region
        # The list of jobs comes from the leader, so it has every job that was submitted before the check began.
        is_wrong_name = overview.answer.reason in (SelectionReason.AMBIGUOUS_JOB, SelectionReason.UNKNOWN_JOB)
        if is_wrong_name or not found:
            return DeploymentAnswer(overview.answer, is_final=is_wrong_name)
        if len(found) > 1:
            names = list_known(placed.region.name for placed in found)
            return _ask_for_region(self._selection, f"Several regions have a job {self._selection.job}: {names}.")
        answer = self._find_doubt(found[0], deadline) or self._follow(found[0], began, deadline)
        return _limit_yes(answer, overview.survey) if answer.report.ok else answer

    def _find_missing_region(self, found: list[PlacedJob], deadline: Instant) -> DeploymentAnswer | None:
        """Return the answer that asks for ``--region``, or None if the check does not need that option."""
        if self._selection.region:
            return None
        # A job that was not found may have gone to another region of any cluster.
        reads = [self._jobs.read_of(placed.region, placed.judged.job.key) for placed in found] or self._jobs.reads
        for read in reads:
            session = self._session(read, deadline)
            answer = _require_single_region(self._selection, session, read.agent, self._environment)
            if answer:
                return answer
        return None

    def _find_doubt(self, placed: PlacedJob, deadline: Instant) -> DeploymentAnswer | None:
        """Return why the pipeline may have submitted the job to another namespace, or None if nothing points to one."""
        key = placed.judged.job.key
        if self._hint in ("", key.namespace) or self._is_hint_refuted:
            return None
        read = self._jobs.read_of(placed.region, key)
        session = JobSession(self._session(read, deadline), read.options)
        copy = has_copy(session, read.selected[0].id, self._hint)
        if isinstance(copy, Failure):
            return _report_doubt(self._selection, self._hint, key.namespace, copy)
        if copy:
            return _report_doubt(self._selection, self._hint, key.namespace, None)
        self._is_hint_refuted = True
        return None

    def _session(self, read: JobsRead, deadline: Instant) -> Session:
        seconds = min(READ_SECONDS, deadline.since(self._clock()))
        return Session(self._connect(read.agent.agent).get, self._clock, seconds)

    def _follow(self, placed: PlacedJob, began: Instant, deadline: Instant) -> DeploymentAnswer:
        key = placed.judged.job.key
        read = self._jobs.read_of(placed.region, key)
        session = self._session(read, deadline)
        rollout = read_rollout(JobSession(session, read.options), read.jobs, key, self._followed)
        if isinstance(rollout, Failure):
            return DeploymentAnswer(_unread(placed, rollout))
        if placed.judged.job.kind is JobKind.SYSTEM and rollout.old:
            rollout = replace(rollout, ineligible_nodes=_read_ineligible_nodes(session))
        self._followed = self._followed or rollout.version
        read_at = read.ended.wall - read.ended.since(began)
        judged = self._judge(read, key, rollout, read_at)
        progress = DeploymentProgress(
            region=placed.region, followed=self._followed, rollout=rollout, judged=judged, read_at=read_at
        )
        answer = report_deployment(progress)
        node_ids = clients_relied_on(answer, progress)
        if not node_ids:
            return answer
        doubt = self._prover.doubt_clients(self._jobs.access_of(read), read.agent, lambda: node_ids, deadline)
        return with_doubt(answer, progress, doubt)

    def _judge(self, read: JobsRead, key: JobKey, rollout: Rollout, read_at: float) -> JudgedJob:
        """Return the verdict about the job, with the age of its state.

        A new version is often the repair of a broken one, so the faults of older versions must not count against it.
        """
        job = without_old_troubles(read.jobs.by_key[key], rollout.version.number)
        # The results of checks do not say of which version they are.
        checks = RegionChecks() if rollout.old else read.jobs.checks
        self._judged = judge_jobs((), replace(read.jobs, by_key={key: job}, checks=checks), self._judged, read_at)
        return self._judged.by_key[key]


def _limit_yes(yes: DeploymentAnswer, survey: Survey) -> DeploymentAnswer:
    """Return "unknown" if the ``survey`` has a gap, or else the yes with a note about unmonitored service checks."""
    # What was not read may be a failing check, or the same job in another region.
    if survey.gaps:
        return DeploymentAnswer(gap_report(*survey.gaps[0]))
    sentences = [yes.report.message, *(OMISSIONS[omission].message for omission in survey.omissions)]
    return yes._replace(report=yes.report._replace(message=" ".join(sentences)))


def _read_ineligible_nodes(session: Session) -> frozenset[str]:
    """Return the IDs of the ineligible nodes, or none if the token may not read nodes."""
    nodes = read_node_list(session, None)
    if isinstance(nodes, Failure):
        return frozenset()
    return frozenset(node.id for node in nodes.listed if node.eligible is False)


def _unread(placed: PlacedJob, failure: Failure) -> Report:
    report = gap_report(placed.region, failure_gap(failure))
    report = report._replace(name=job_name(placed, with_region=False), labels=job_labels(placed))
    return report._replace(remedy=JOBS_TOKEN_REMEDY) if is_denied(failure) else report


def _require_single_region(
    selection: JobSelection, session: Session, agent: Snapshot, environment: Mapping[str, str]
) -> DeploymentAnswer | None:
    """Return the answer that asks for ``--region``, or None if the ``agent`` is known to be in no federation.

    A job file can name any region, and Nomad forwards the job there. So in a federation, neither the address nor
    ``NOMAD_REGION`` shows which copy of the job a pipeline has submitted.
    """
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
        return _ask_for_region(selection, f"The cluster has several regions: {list_known(sorted(regions))}.")
    variable = printable(environment.get("NOMAD_REGION", ""))
    if variable not in ("", _OWN_REGION, *regions):
        return _ask_for_region(selection, f"NOMAD_REGION is {variable}, but the agent is in region {listed.names[0]}.")
    return None


def _ask_for_region(selection: JobSelection, message: str) -> DeploymentAnswer:
    """Return the final answer that the job is ambiguous without ``--region``."""
    report = Report(str(selection), CheckState.UNKNOWN, SelectionReason.AMBIGUOUS_JOB, message, _NAME_THE_REGION)
    return DeploymentAnswer(report, is_final=True)


def _report_failure(selection: JobSelection, path: str, failure: Failure) -> DeploymentAnswer:
    message = f"The cluster may have several regions, because {path} has failed ({describe_failure(failure)})."
    return DeploymentAnswer(Report(str(selection), CheckState.UNKNOWN, GapReason.UNREAD, message, _NAME_THE_REGION))


def _read_hint(environment: Mapping[str, str], selection: JobSelection) -> str:
    """Return the namespace in ``NOMAD_NAMESPACE``. It is empty if there is none, or if an option settles it.

    ``nomad job run`` obeys the variable, unless the job file overrides it. So it cannot select a copy of the job. It
    only shows where else the pipeline may have submitted the job.
    """
    namespace = printable(environment.get("NOMAD_NAMESPACE", ""))
    if selection.namespace or namespace == ALL_NAMESPACES:
        return ""
    return namespace


def _report_doubt(selection: JobSelection, hint: str, found: str, failure: Failure | None) -> DeploymentAnswer:
    """Return the answer if the job is in the namespace ``found``, and the namespace ``hint`` may have a copy.

    Without a ``failure``, that copy is known to exist.
    """
    if failure is None:
        finding = "which also has a job with that ID"
    elif is_denied(failure):
        finding = "which the token may not read"
    else:
        finding = f"which could not be read: {failure.detail}"
    message = (
        f"A job {selection.job} is in namespace {found}. But with NOMAD_NAMESPACE={hint}, you may have submitted your "
        f"job to namespace {hint}, {finding}."
    )
    advice = (
        f"To ask about namespace {hint}, add --namespace {shlex.quote(hint)}, with a token that has list-jobs and "
        f"read-job there. If your job file sends the job to namespace {found}, add --namespace {shlex.quote(found)} "
        "instead."
    )
    report = Report(str(selection), CheckState.UNKNOWN, SelectionReason.AMBIGUOUS_JOB, message, Remedy(advice))
    return DeploymentAnswer(report, is_final=failure is None or is_denied(failure))
