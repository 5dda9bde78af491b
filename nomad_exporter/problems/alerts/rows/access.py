"""The alerts about the access to agents: failed polls, ACLs, certificates, tokens and discovery."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from nomad_exporter.base.text import format_count
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
from nomad_exporter.problems.alerts.row import CRITICAL, WARNING, AlertRow, AlertSubject, Topic
from nomad_exporter.problems.alerts.rows.shared import (
    ASK_BEFORE_RESTART,
    LOOK_AT_REMEDY,
    LOOK_AT_STATUS,
    UNDISCOVERED,
    one_agent,
    region_label,
    wait_of,
)
from nomad_exporter.problems.alerts.texts import AlertFacts, Texts
from nomad_exporter.problems.finders.agents import UNREADABLE_SECONDS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem


class _AccessFacts(AlertFacts):
    """The further placeholders of the texts in this module."""

    @property
    def failed_polls(self) -> str:
        if self.reason == FailureReason.CONNECTION_LIMIT:
            return (
                f"The exporter's address has reached http_max_conns_per_client in {self.place}, so its requests fail."
            )
        agents = format_count(len(self.problems), "agent")
        return f"Polls of {agents} of {self.place} fail with the reason {self.reason}."

    @property
    def refused_count(self) -> int:
        refusals = self.context.discoveries[self.cluster].regions[self.region].refusals
        return sum(refusal == self.reason for refusal in refusals)


_ACL_OFF_TEXTS = Texts(
    "Agent {name} of {place} has ACLs disabled, although another agent of the cluster has them enabled.",
    "The agent may accept requests without a token. Set `acl {{ enabled = true }}`. "
    f"That needs a restart, but {ASK_BEFORE_RESTART}",
)
_ALL_POLLS_FAILING_TEXTS = Texts(
    "The exporter cannot read {place}, so the state of Nomad is unknown. Polls fail because of an expired or rejected "
    "certificate, credentials, DNS, a proxy, a connection limit or an internal error.",
    "Load balancers that ask the exporter will drop these agents. Do not restart Nomad if it runs. "
    f"Reload it only when all agents have valid certificates. {LOOK_AT_STATUS}.",
)
_POLL_FAILING_TEXTS = Texts(
    "{failed_polls}",
    f"Do not restart the agents, because these failures do not show that they are dead. {LOOK_AT_REMEDY}",
    facts=_AccessFacts,
)
_TOKEN_EXPIRING_TEXTS = Texts(
    description="Write a new token to the token's file. "
    "In a Nomad job, update the variable instead, and reschedule the job as the runbook says. "
    "First look: `nomad acl token self`, with the expiring token in NOMAD_TOKEN."
)
_NOT_DISCOVERED_TEXTS = Texts(
    "The exporter has discovered no agent of {place}, so the cluster is not monitored.",
    "The configured agent (NOMAD_ADDR) may be down although the cluster works. "
    f"The exporter may also be unable to read that agent, or all servers may be down. {LOOK_AT_REMEDY}",
)
_DISCOVERY_FAILING_TEXTS = Texts(
    "The discovery of {place} fails, so new agents are not monitored.",
    "The exporter still polls the agents that it knows. Do not restart the exporter, because it would forget them. "
    + LOOK_AT_REMEDY,
)
_SEEDS_DOWN_TEXTS = Texts(
    "No seed of {place} answers. After a restart, the exporter would find no agent.",
    "Start the seed's agent, or correct its address. Do not restart the exporter before that. "
    f"{LOOK_AT_STATUS}, which names the seed.",
)
_AGENTS_REFUSED_TEXTS = Texts(
    "The exporter refuses {refused_count} of the agents of {place}, with the reason {reason}.",
    f"The exporter sends these agents no token. Find out whose they are before you allow them. {LOOK_AT_REMEDY}",
    facts=_AccessFacts,
)


def _known_region(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the region of an agent, without a label if the agent has never told it."""
    yield AlertSubject("", region_label(problem))


def _failed_polls(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the reason of failed polls or of a connection limit in discovery. A rejected token concerns all agents."""
    if problem.kind is Kind.POLL_FAILING:
        reason = str(problem.reason)
        yield AlertSubject(reason, {**region_label(problem), "reason": reason}, part=problem.name)
        return
    for name, reason in _discovery_failures(problem, context).items():
        if reason is FailureReason.CONNECTION_LIMIT:
            yield AlertSubject(reason, {"nomad_region": name, "reason": reason}, part=name)


def _discovery_failures(problem: Problem, context: Context) -> Mapping[str, FailureReason]:
    regions = context.discoveries[problem.region.cluster].regions
    return {name: each.inventory.failure.reason for name, each in regions.items() if each.inventory.failure}


def _failing_regions(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the regions whose discovery fails. A connection limit raises ``NomadPollFailing`` instead."""
    for name, reason in _discovery_failures(problem, context).items():
        if reason is not FailureReason.CONNECTION_LIMIT:
            yield AlertSubject(name, {"nomad_region": name})


def _empty_regions(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the regions of a cluster in which no agent is polled."""
    cluster = problem.region.cluster
    if not context.situation.has_agents_in(cluster):
        for name in context.discoveries[cluster].regions:
            yield AlertSubject(name, {"nomad_region": name})


def _regions_without_seed(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the regions that are still discovered, although none of their seeds answers."""
    failures = _discovery_failures(problem, context)
    for name in context.discoveries[problem.region.cluster].regions_without_seed:
        if name not in failures:
            yield AlertSubject(name, {"nomad_region": name})


def _refusals(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield each reason for which agents of a region are refused."""
    for name, discovered in context.discoveries[problem.region.cluster].regions.items():
        for reason in sorted(set(discovered.refusals)):
            yield AlertSubject(f"{name} {reason}", {"nomad_region": name, "reason": reason})


def _is_urgent(problem: Problem, context: Context) -> bool:
    """Return whether somebody must act now."""
    return problem.is_urgent


def _is_poll_of_live_agent(problem: Problem, context: Context) -> bool:
    """Return False only for a failed poll of a silent agent, because that agent has an alert of its own."""
    if problem.kind is not Kind.POLL_FAILING:
        return True
    silent = problem.as_kind(Kind.AGENT_SILENT)
    symptom = context.symptom_of(silent)
    return symptom is None or symptom.kind in (Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)


def _is_in_unreadable_region(problem: Problem, context: Context) -> bool:
    """Return whether failed polls leave the state of a problem's region unknown."""
    return problem.region in context.unreadable_regions


# fmt: off
_CERTIFICATE = AlertRow(
    "NomadCertificateExpiring", Topic.AGENTS, [Kind.CERTIFICATE_EXPIRING], one_agent,
    needs="agent with HTTPS", severities=WARNING, wait=wait_of(Kind.CERTIFICATE_EXPIRING),
)

_EXPORTER_CERTIFICATE = AlertRow(
    "NomadExporterCertificateExpiring", Topic.AGENTS, [Kind.EXPORTER_CERTIFICATE_EXPIRING], _known_region,
    needs="nothing else", severities=WARNING, wait=wait_of(Kind.EXPORTER_CERTIFICATE_EXPIRING), may_lose_region=True,
)

OF_POLLS = (
    # The alert lasts until the alerts that it inhibits have ended.
    AlertRow(
        "NomadAllPollsFailing", Topic.AGENTS, [Kind.POLL_FAILING], _known_region,
        needs="agent", severities=CRITICAL, texts=_ALL_POLLS_FAILING_TEXTS, only_if=_is_in_unreadable_region,
        confirmed_after=[UNREADABLE_SECONDS], latest_end=120, premise=Lack.READY_AGENT, may_lose_region=True,
    ),
    AlertRow(
        "NomadPollFailing", Topic.AGENTS, [Kind.POLL_FAILING, *UNDISCOVERED], _failed_polls,
        needs="agent", severities=WARNING, texts=_POLL_FAILING_TEXTS, only_if=_is_poll_of_live_agent,
        wait=wait_of(Kind.POLL_FAILING), wait_at_start=120, may_lose_region=True,
    ),
)
"""The alerts about polls that fail, although the agents may be alive."""

OF_SECURITY = (
    AlertRow(
        "NomadAclOff", Topic.AGENTS, [Kind.ACL_OFF], one_agent,
        needs="agent", severities=WARNING, texts=_ACL_OFF_TEXTS, wait=wait_of(Kind.ACL_OFF),
    ),
    _CERTIFICATE,
    replace(_CERTIFICATE, severities=CRITICAL, only_if=_is_urgent),
    _EXPORTER_CERTIFICATE,
    replace(_EXPORTER_CERTIFICATE, severities=CRITICAL, only_if=_is_urgent),
    AlertRow(
        "NomadExporterTokenExpiring", Topic.AGENTS, [Kind.TOKEN_EXPIRING, Kind.JOBS_TOKEN_EXPIRING],
        needs="nothing else", severities=WARNING, texts=_TOKEN_EXPIRING_TEXTS, wait=wait_of(Kind.TOKEN_EXPIRING),
    ),
)
"""The alerts about ACLs, certificates and tokens."""

OF_DISCOVERY = (
    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, [Kind.NOT_DISCOVERED, Kind.AGENTS_REFUSED], _empty_regions,
        needs="discovery", severities=CRITICAL, texts=_NOT_DISCOVERED_TEXTS, wait=120, premise=Lack.LEADER,
    ),
    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, UNDISCOVERED, _failing_regions,
        needs="discovery", severities=WARNING, texts=_DISCOVERY_FAILING_TEXTS, wait=wait_of(Kind.DISCOVERY_FAILING),
    ),
    AlertRow(
        "NomadSeedsDown", Topic.AGENTS, [Kind.DISCOVERY_FAILING], _regions_without_seed,
        needs="discovery", severities=WARNING, texts=_SEEDS_DOWN_TEXTS, wait=1200,
    ),
    AlertRow(
        "NomadAgentsRefused", Topic.AGENTS, [Kind.AGENTS_REFUSED], _refusals,
        needs="discovery", severities=WARNING, texts=_AGENTS_REFUSED_TEXTS, wait=wait_of(Kind.AGENTS_REFUSED),
    ),
)
"""The alerts about agents that discovery misses or refuses."""
# fmt: on
