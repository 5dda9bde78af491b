"""One read of a region's service checks.

The read fails only if the server does not list the allocations. If a client or Consul does not answer, the results of
the affected allocations are unknown, and all other results count.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.allocations import (
    AllocationList,
    CheckedAllocation,
    is_provider_used,
    may_jobs_have_checks,
    read_allocations,
)
from nomad_exporter.jobs.checks.consul import CONSUL_SECONDS, ConsulMemory, ask_consul
from nomad_exporter.jobs.checks.details import KnownDetails, read_details
from nomad_exporter.jobs.checks.nomad import CheckToken, ask_clients, choose_token
from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.jobs.checks.results import (
    NO_RESULTS,
    Observation,
    Results,
    Target,
    Targets,
    needs_details,
    next_result,
)
from nomad_exporter.jobs.read.check_results import Omission, Provider
from nomad_exporter.jobs.read.session import JobSession, is_token_at_fault
from nomad_exporter.jobs.read.source import is_too_old
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session

USAGE_SECONDS = 60.0
"""How often the servers are asked whether any job has checks of a provider that is not monitored."""

_CONSUL_SHARE = 0.4
"""The largest share of a read's timeout that Consul may take, so that a frozen Consul leaves time for the clients."""


class Usage(NamedTuple):
    """Whether jobs have, or may have, checks of a provider."""

    is_used: bool
    asked: Instant | None
    """None if the next read is to ask again."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Checks:
    """The checks of a region, as of the read that ``began`` at this instant."""

    began: Instant
    allocations: AllocationList = field(default_factory=AllocationList)
    details: KnownDetails = field(default_factory=KnownDetails)
    targets: Mapping[Provider, Targets] = field(default_factory=dict)
    """The mapping stays the same object while the ``allocations`` and the ``details`` do."""
    results: Mapping[Provider, Results] = field(default_factory=dict)
    """The results of each monitored provider. An allocation is missing until it has had its turn."""
    omissions: Mapping[Provider, Omission] = field(default_factory=dict)
    """The providers that are not monitored, although they are used."""
    usage: Mapping[Provider, Usage] = field(default_factory=dict)
    consul: ConsulMemory = field(default_factory=ConsulMemory)
    failure: Failure | None = None
    """The first failure of a request for details."""
    token: CheckToken = None
    """What the requests for Nomad's own checks have had. None also if no allocation has such checks."""
    is_token_passed_on: bool = False
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)


def read_checks(session: Session, options: CheckOptions, previous: Checks | None) -> Checks | Failure:
    """Read the checks of a region, or as many of them as the limits of one read allow."""
    before = previous or Checks(began=session.began)
    if is_too_old(options.jobs.version):
        return Checks(began=session.began)
    servers = JobSession(session, options.jobs)
    usage = {provider: _read_usage(servers, provider, before.usage.get(provider)) for provider in options.omissions}
    omissions = {provider: omission for provider, omission in options.omissions.items() if usage[provider].is_used}
    checks = Checks(began=session.began, usage=usage, omissions=omissions)
    providers = frozenset(Provider).difference(options.omissions)
    if not providers:
        return checks

    allocations = read_allocations(servers, providers, options.jobs, before.allocations)
    if isinstance(allocations, Failure):
        # Without read-job, the verdicts about jobs already say that checks are not monitored.
        return checks if is_token_at_fault(allocations) and not options.is_required else allocations
    details = read_details(servers, allocations, _find_open_starts(allocations, before, session.began), before.details)
    is_unchanged = allocations is before.allocations and details is before.details
    checks = replace(
        checks,
        allocations=allocations,
        details=details,
        targets=before.targets if is_unchanged else _find_targets(allocations, details),
        failure=servers.failure,
    )
    if options.consul:
        timeout = min(CONSUL_SECONDS, session.timeout * _CONSUL_SHARE)
        checks = _with_consul(checks, session.branch(options.consul, timeout), options, before)
    if Provider.NOMAD in providers:
        checks = _with_nomad(checks, session, options, before)
    return checks


def without_results(checks: Checks) -> Checks:
    """Return ``checks`` with the list of allocations, but without any result.

    A read that starts from this value asks about every check again, but the server need not scan its allocations again.
    """
    usage = {provider: Usage(known.is_used, asked=None) for provider, known in checks.usage.items()}
    return Checks(began=checks.began, allocations=checks.allocations, usage=usage, token=checks.token)


def _find_targets(allocations: AllocationList, details: KnownDetails) -> dict[Provider, Targets]:
    """Return the allocations that are known to have checks, for each provider."""
    found: dict[Provider, list[Target]] = {provider: [] for provider in Provider}
    for allocation in allocations.by_id.values():
        definition = details.definition_of(allocation)
        if definition:
            for provider in definition.providers:
                found[provider].append(Target(allocation, definition))
    return {provider: Targets.of(targets) for provider, targets in found.items()}


def _read_usage(servers: JobSession, provider: Provider, before: Usage | None) -> Usage:
    if before and before.asked and servers.began.since(before.asked) < USAGE_SECONDS:
        return before
    if before and not before.is_used and not may_jobs_have_checks(servers, frozenset({provider})):
        return Usage(is_used=False, asked=servers.began)
    is_used = is_provider_used(servers, provider)
    if not isinstance(is_used, Failure):
        return Usage(is_used, servers.began)
    may_be_used = not is_token_at_fault(is_used) and (before is None or before.is_used)
    return Usage(may_be_used, servers.began)


def _find_open_starts(allocations: AllocationList, before: Checks, now: Instant) -> list[CheckedAllocation]:
    """Return the allocations whose checks were failing or absent, perhaps only because they are starting."""
    found = []
    for results in before.results.values():
        for id_, result in results.notable.items():
            allocation = allocations.by_id.get(id_) if result.streaks or result.absent_since else None
            definition = before.details.definition_of(allocation) if allocation else None
            if allocation and definition and needs_details(Target(allocation, definition), result, now):
                found.append(allocation)
    return found


def _with_nomad(checks: Checks, session: Session, options: CheckOptions, before: Checks) -> Checks:
    targets = checks.targets[Provider.NOMAD]
    token = choose_token(session, options, before.token) if targets.by_id else None
    is_passed_on = options.may_have_acls and options.may_pass_on_jobs_token and not isinstance(token, Failure)
    observations = ask_clients(session, targets, before.results.get(Provider.NOMAD, NO_RESULTS), options, token)
    checks = replace(checks, token=token, is_token_passed_on=is_passed_on)
    return _with_observations(checks, Provider.NOMAD, observations, before)


def _with_consul(checks: Checks, session: Session, options: CheckOptions, before: Checks) -> Checks:
    targets = checks.targets[Provider.CONSUL].by_id.values()
    if not targets:
        return replace(_with_observations(checks, Provider.CONSUL, {}, before), consul=before.consul)
    observations, memory = ask_consul(session, targets, before.consul)
    checks = replace(checks, consul=memory)
    is_whole_region = not (options.jobs.only_id or options.jobs.only_namespace)
    if is_whole_region and memory.is_other_consul and not all(target.awaits_health(checks.began) for target in targets):
        return replace(checks, omissions={**checks.omissions, Provider.CONSUL: Omission.OTHER_CONSUL})
    return _with_observations(checks, Provider.CONSUL, observations, before)


def _with_observations(
    checks: Checks, provider: Provider, observations: Mapping[str, Observation], before: Checks
) -> Checks:
    """Return ``checks`` with the results of a provider. An allocation that was not looked at keeps its result."""
    earlier = before.results.get(provider, NO_RESULTS)
    targets = checks.targets[provider].by_id
    answers = {}
    for id_, observation in observations.items():
        target = targets[id_]
        details = checks.details.current(target.allocation)
        answers[id_] = next_result(target, observation, earlier.by_id.get(id_), details, checks.began)
    results = earlier.with_answers(answers)
    # The result of an allocation that had already stopped is not plain.
    candidates = earlier.notable if checks.allocations is before.allocations else earlier.by_id
    stopped = [id_ for id_ in candidates if id_ not in checks.allocations.by_id]
    if stopped:
        results = results.with_stopped(stopped, checks.began)
    return replace(checks, results={**checks.results, provider: results})
