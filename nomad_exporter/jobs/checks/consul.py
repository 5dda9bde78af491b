"""Consul's ``/v1/health/state/any``: the checks that Nomad has registered in Consul, and the health of Consul's agents.

Consul answers a token without permission with an empty list, and the checks of a dead agent stay passing. So a check
passes only if Consul has listed it, and if its agent is listed as alive and has no critical check of its own.

In a large region, the list of all checks is long, and is read only once a minute. In between, a short list has the
checks that do not pass, the agents, and the checks of a few allocations. One of these allocations is a *witness*, which
was passing before. If the short list lacks the witness, the token may have lost its permission, and the long list
decides.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.details import ConsulCheck
from nomad_exporter.jobs.checks.results import Absence, FailedRun, Observation, ReportedChecks, Target
from nomad_exporter.jobs.read.endpoints.fields import escape, shown
from nomad_exporter.jobs.read.endpoints.task_groups import OnUpdate
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.consul_failures import CONSUL_POLICY, consul_failure
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NoLeader, NomadRequest, Session
from nomad_exporter.nomad.sizes import MIB

CONSUL_SECONDS = 4.0
"""The timeout for all requests to Consul in one read."""

LONG_LIST_SECONDS = 55.0
"""The time after which the long list is read again. Only that list shows that passing checks still exist."""

MAX_NAMED = 200
"""How many allocations the request for the short list may name.

A region with at most this many allocations always gets the long list.
"""

BODY_LIMIT = 64 * MIB
"""The maximum size of a list. A check has about 350 bytes, and up to 4 kB more for its output."""

_PREFIX = "_nomad-task-"
"""What the ID of a service begins with if Nomad has registered it. The allocation's ID follows."""

_ALLOCATION_ID = slice(len(_PREFIX), len(_PREFIX) + 36)
_SHORT_ID = 8

_AGENT_CHECK = "serfHealth"

_UNDEFINED = ConsulCheck(service="*", name="*", on_update=OnUpdate.REQUIRE_HEALTHY, period=20.0)
"""A check that the job does not define, such as the checks of a Connect sidecar, which run every ten seconds."""

_NOTHING_VISIBLE = Failure(
    FailureReason.UNAUTHORIZED,
    "Consul lists no check at all",
    remedy=f"Set --consul.token-file to a token with {CONSUL_POLICY}. Also check that --consul.address leads to the "
    "Consul of this cluster.",
)

_HIDDEN = Failure(
    FailureReason.UNAUTHORIZED,
    "Consul hides checks from the token",
    remedy=f"Set --consul.token-file to a token with {CONSUL_POLICY}.",
)

_NOT_LISTED = Failure(
    FailureReason.DECODE,
    "Consul does not list the checks of some allocations",
    remedy="Check that the Consul agents of the clients run, and are in the datacenter of --consul.address. If "
    "Consul has ACLs, let the token read all nodes and services.",
)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ConsulMemory:
    """What the next read needs to ask only for the short list."""

    passing: Mapping[str, str] = field(default_factory=dict)
    """The name of the Consul agent, by the ID of each allocation whose checks were passing."""
    long_list_read: Instant | None = None
    knows_region: bool = False
    """Whether Consul has ever listed an allocation of the region."""
    knows_others: bool = False
    """Whether the newest list had the checks of any allocation."""

    @property
    def is_other_consul(self) -> bool:
        """Whether the region seems to use another Consul, as it may if the exporter monitors several clusters."""
        return self.knows_others and not self.knows_region


def ask_consul(
    session: Session, targets: Collection[Target], before: ConsulMemory
) -> tuple[dict[str, Observation], ConsulMemory]:
    """Return what Consul says about each allocation, by the allocation's ID, and the memory for the next read."""
    now = session.began
    ids = [target.allocation.id for target in targets]
    listed = _read_short_list(session, ids, before)
    is_long = listed is None
    if listed is None:
        listed = session.get(_request(f'ServiceID matches "^{_PREFIX}" or ServiceID == ""'))
    if isinstance(listed, Failure):
        # Anything can happen to the checks while Consul does not answer, so the next read gets the long list.
        return dict.fromkeys(ids, consul_failure(listed)), replace(before, passing={})

    observations = {}
    passing = {}
    for target in targets:
        id_ = target.allocation.id
        checks = listed.by_allocation.get(id_, ())
        # The short list leaves out the passing checks of these allocations.
        known_agent = None if is_long else before.passing.get(id_)
        agent = checks[0].node if checks else known_agent
        observation = _observe(target, agent, checks, listed, now)
        is_passing = isinstance(observation, ReportedChecks) and observation.passed_at is not None
        if is_passing and not known_agent and _lacks_a_service(target, checks):
            observation = listed.absence
        elif is_passing and agent:
            passing[id_] = agent
        observations[id_] = observation
    memory = ConsulMemory(
        passing=passing,
        long_list_read=now if is_long else before.long_list_read,
        knows_region=before.knows_region or any(id_ in listed.by_allocation for id_ in ids),
        knows_others=bool(listed.by_allocation),
    )
    return observations, memory


def _read_short_list(session: Session, ids: Sequence[str], before: ConsulMemory) -> _Listed | Failure | None:
    """Return the short list, or None if only the long list can tell."""
    if before.long_list_read is None or session.began.since(before.long_list_read) >= LONG_LIST_SECONDS:
        return None
    doubtful = [id_ for id_ in ids if id_ not in before.passing]
    witness = next((id_ for id_ in ids if id_ in before.passing), None)
    if witness is None or len(ids) <= MAX_NAMED or len(doubtful) > MAX_NAMED:
        return None
    # An ID from Nomad is hexadecimal. Anything else must not become part of the expression.
    names = "|".join(re.sub(r"[^0-9a-f]", ".", id_[:_SHORT_ID]) for id_ in [witness, *doubtful])
    expression = f'Status != "passing" or CheckID == "{_AGENT_CHECK}" or ServiceID matches "^{_PREFIX}({names})"'
    listed = session.get(_request(expression))
    if isinstance(listed, Failure) or witness in listed.by_allocation:
        return listed
    return None


def _lacks_a_service(target: Target, checks: Sequence[_ConsulResult]) -> bool:
    """Return whether Consul leaves out a checked service of the allocation, as it does if the token may not read it."""
    listed = {check.service_name for check in checks}
    patterns = target.definition.consul_services - listed
    return bool(patterns) and not all(any(fnmatchcase(name, pattern) for name in listed) for pattern in patterns)


def _observe(
    target: Target, agent: str | None, checks: Sequence[_ConsulResult], listed: _Listed, now: Instant
) -> Observation:
    """Return what the list says about an allocation whose services are registered with this Consul ``agent``."""
    # Every Consul has a check for each of its agents, so an empty list proves that something is hidden.
    if not listed.by_allocation and not listed.live_agents:
        return _NOTHING_VISIBLE
    if agent is None:
        return listed.absence
    if agent in listed.agents_in_maintenance:
        return ReportedChecks(is_in_maintenance=True)
    if agent not in listed.live_agents:
        return _dead_agent(agent)
    if target.allocation.id in listed.not_passing:
        in_maintenance = {check.service_id for check in checks if check.is_maintenance}
        runs = (_failed_run(check, target, now) for check in checks if check.service_id not in in_maintenance)
        failed = tuple(run for run in runs if run)
        if failed or in_maintenance:
            return ReportedChecks(failed, is_in_maintenance=bool(in_maintenance))
    if agent in listed.critical_agents:
        return _critical_node(agent)
    # Consul does not say when a check has run.
    return ReportedChecks(passed_at=now.wall - target.definition.longest_consul_period)


def _dead_agent(agent: str) -> Failure:
    return Failure(
        FailureReason.UNREACHABLE,
        f"the Consul agent {shown(agent)} is not alive",
        remedy="Start the Consul agent, or restore its network (consul members). Until then, Consul's DNS returns "
        "none of the services on that machine.",
    )


def _critical_node(agent: str) -> Failure:
    return Failure(
        FailureReason.UNREACHABLE,
        f"the Consul node {shown(agent)} has a critical check, so Consul offers none of its services",
        remedy="Read the output of the node's check (consul watch -type=checks -state=critical), and repair what it "
        "reports.",
    )


def _failed_run(check: _ConsulResult, target: Target, now: Instant) -> FailedRun | None:
    """Return the failed run of a check, or None if its status is one that the job accepts."""
    # The alias check of a Connect sidecar only repeats the checks of its service, and their maintenance.
    if check.status == "passing" or check.type == "alias":
        return None
    is_warning = check.status == "warning"
    accepting = (OnUpdate.IGNORE, OnUpdate.IGNORE_WARNINGS) if is_warning else (OnUpdate.IGNORE,)
    # Names need not be unique, so a status is accepted only if all checks with this name accept it.
    definitions = [
        defined
        for defined in target.definition.consul_checks
        if fnmatchcase(check.service_name, defined.service) and fnmatchcase(check.name, defined.name)
    ] or [_UNDEFINED]
    if all(defined.on_update in accepting for defined in definitions):
        return None
    return FailedRun(
        check_id=check.check_id,
        service=shown(check.service_name),
        name=shown(check.name),
        time=now.monotonic,
        period=max(defined.period for defined in definitions),
        is_warning=is_warning,
    )


class _ConsulResult(Struct, gc=False, kw_only=True, rename="pascal"):
    node: str
    check_id: str = msgspec.field(name="CheckID")
    name: str = ""
    status: str
    service_id: str = msgspec.field(name="ServiceID", default="")
    service_name: str = ""
    type: str = ""

    @property
    def is_maintenance(self) -> bool:
        return self.check_id.startswith(("_node_maintenance", "_service_maintenance:"))


@dataclass(frozen=True, slots=True, kw_only=True)
class _Listed:
    """A list of checks, sorted by what they are about."""

    by_allocation: Mapping[str, Sequence[_ConsulResult]]
    not_passing: frozenset[str]
    """The IDs of the allocations that have a check with another status. The check of a maintenance is critical."""
    live_agents: frozenset[str]
    agents_in_maintenance: frozenset[str]
    critical_agents: frozenset[str]
    absence: Absence
    """What it means if the list lacks checks."""


_BODY = BoundedDecoder(Decoder(list[_ConsulResult]))


def _request(expression: str) -> NomadRequest[_Listed]:
    path = f"/v1/health/state/any?stale&filter={escape(expression)}"
    return NomadRequest(path, _decode, body_limit=BODY_LIMIT, accepts_gzip=True)


def _decode(reply: Reply) -> _Listed:
    if reply.headers.get(b"x-consul-knownleader") == b"false":
        raise NoLeader  # Without a leader, no result changes.
    by_allocation = defaultdict(list)
    not_passing = set()
    of_agents = []
    for check in _BODY.decode(reply.body):
        if check.service_id.startswith(_PREFIX):
            id_ = check.service_id[_ALLOCATION_ID]
            by_allocation[id_].append(check)
            if check.status != "passing":
                not_passing.add(id_)
        elif not check.service_id:
            of_agents.append(check)
    live_agents = (check.node for check in of_agents if check.check_id == _AGENT_CHECK and check.status == "passing")
    is_filtered = reply.headers.get(b"x-consul-results-filtered-by-acls") == b"true"  # Since Consul 1.11.
    return _Listed(
        by_allocation=dict(by_allocation),
        not_passing=frozenset(not_passing),
        live_agents=frozenset(live_agents),
        agents_in_maintenance=frozenset(check.node for check in of_agents if check.is_maintenance),
        critical_agents=frozenset(check.node for check in of_agents if check.status == "critical"),
        absence=Absence(_HIDDEN if is_filtered else _NOT_LISTED, may_precede_restart=True),
    )
