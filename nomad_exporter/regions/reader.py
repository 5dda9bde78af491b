"""The reader of regions: asks one server for a region list, and asks the next server after a failure."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any

from msgspec.structs import replace

from nomad_exporter.agents.poller import PollTransport, has_hung, log_poll, take_reading
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, skewed
from nomad_exporter.nomad.agent import Agent, RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import A, Source
from nomad_exporter.nomad.token_validity import Validity
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.output.events.event import Event
from nomad_exporter.regions.choice import servers_to_ask
from nomad_exporter.regions.lists import Listing, RegionList, RegionSource, describe_server
from nomad_exporter.regions.skew import find_skew
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll

_log = logs.get_logger(__name__)

MAX_ATTEMPTS = 3
"""How many servers one read asks in turn. The next read begins with the servers that were not asked."""

_STARTING = Failure(FailureReason.STATUS, "the server may still be starting", is_leaderless=True)


@dataclass(frozen=True, slots=True)
class Receipt:
    """What the snapshot of a server keeps of an answer about its region. The answer itself is in the region's store."""

    invalid_fields: tuple[str, ...]
    omitted: Mapping[str, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class RegionReader:
    """Reads region lists into the store of ``regions``.

    Each attempt also counts as a poll of the server that was asked, in the store of ``agents``. So the metrics of
    polls, the log and the status page name the server that fails.
    """

    agents: Store[Any]
    regions: RegionStore[Any]
    find_transport: Callable[[Agent], PollTransport | None]
    """Returns the transport to an agent, or None if a reload has removed or changed the agent."""
    tokens: Tokens
    clock: Clock
    on_changes: Callable[[Sequence[Event]], None]
    """Receives what an attempt has changed about a server, such as that its polls now fail."""
    on_listing: Callable[[Listing[Any, Any]], None] = lambda _: None
    """Receives the listing after each successful read."""
    without_blocking_polls: Callable[[], AbstractContextManager[object]] = nullcontext
    """Returns the context in which a read runs. The context lets polls of agents go on while a long list is decoded."""

    def scheduled_polls(self, region: RegionKey) -> list[ScheduledPoll]:
        """Return a scheduled poll for each enabled region list of a region."""
        return [
            ScheduledPoll(
                name=f"{region.cluster} region {region.name} {region_list.source.name}",
                interval=region_list.interval,
                action=partial(self._read_as_configured, region, region_list.source),
                is_wanted=partial(self.can_read, region, region_list.source),
                target=region_list.timeout,
            )
            for region_list in self.regions.region_lists
            if region_list.covers(region)
        ]

    def _read_as_configured(self, region: RegionKey, source: Source[Any], lateness: float) -> PollOutcome:
        region_list = self._find_region_list(source)
        return self.read(region, region_list, lateness) if region_list else PollOutcome.COMPLETED

    def _find_region_list(self, source: Source[Any]) -> RegionList[Any, Any, Any] | None:
        # A reload replaces the region lists, but keeps a scheduled poll whose interval and timeout have not changed.
        return next((region_list for region_list in self.regions.region_lists if region_list.source is source), None)

    def can_read(self, region: RegionKey, source: RegionSource[Any, Any]) -> bool:
        """Return whether the region has a server that can be asked, and the read has nothing else to wait for."""
        region_list = self._find_region_list(source)
        if region_list and not region_list.is_due(region):
            return False
        return bool(servers_to_ask(self.agents.servers_of(region), source))

    def read(self, region: RegionKey, region_list: RegionList[Any, Any, Any], lateness: float = 0.0) -> PollOutcome:
        """Read a region list once, ``lateness`` seconds after the read was due.

        After a failure, ask the next server at once, if its timeout would end before the next read is due.
        """
        began = self.clock()
        servers = servers_to_ask(self.agents.servers_of(region), region_list.source)
        with self.without_blocking_polls():
            for server in servers[:MAX_ATTEMPTS]:
                reading = self._ask(server, region, region_list, lateness)
                if reading and not _could_another_server_answer(reading):
                    return PollOutcome.COMPLETED
                time_left = region_list.interval - lateness - self.clock().since(began)
                if time_left < region_list.timeout:
                    break
        # HUNG starts a backoff of the whole read, which must not delay asking a server that may still answer.
        if self._have_all_servers_hung(region, region_list):
            return PollOutcome.HUNG
        return PollOutcome.COMPLETED

    def _have_all_servers_hung(self, region: RegionKey, region_list: RegionList[Any, Any, Any]) -> bool:
        """Return whether each server that can be asked has hung in its newest attempt, in this or an earlier read."""
        servers = servers_to_ask(self.agents.servers_of(region), region_list.source)
        readings = [server[region_list.source].last for server in servers]
        return bool(readings) and all(reading and has_hung(reading, region_list.timeout) for reading in readings)

    def _ask(
        self, server: Snapshot, region: RegionKey, region_list: RegionList[A, Any, Any], lateness: float
    ) -> Reading[Any] | None:
        """Ask one server, and record the outcome in both stores.

        Return None if the server has stopped being a server of ``region`` since it was chosen.
        """
        transport = self.find_transport(server.agent)
        if transport is None:
            return None
        source = region_list.source
        previous = self._previous_answer(server, region, source)

        def read(session: Session) -> A | Failure:
            return region_list.read(session, server, previous)

        now = self.clock()
        previous_skew = self.regions.skew(region, now)
        skew = find_skew(self.agents.servers_of(region), now, previous_skew)
        reading: Reading[Any] = take_reading(
            source, read, transport, skewed(self.clock, skew), region_list.timeout, lateness
        )
        reading = replace(reading, began=reading.began.skewed(-skew))  # Every poll is dated by the exporter's clock.
        log_poll(server.agent, reading)
        if self._may_be_starting(server, self.regions.get(region, source), reading):
            reading = replace(reading, outcome=_STARTING)
        if region_list.has_jobs_token:
            # A failed read gets the validity, too. Otherwise the problem of the token would end with the token.
            reading = replace(reading, token=self._find_jobs_token(server, transport, region_list.timeout))
        answer = reading.outcome
        if isinstance(answer, Failure):
            self._record_poll(server.agent, reading)
            return reading
        if not self._is_still_server_of(region, server.agent):
            return None
        asked = describe_server(server, has_closed_connection=reading.was_closed)
        entry = self.regions.record(region, reading, asked, skew)
        if entry is None:
            return reading  # A reload has disabled the region list, or has started a newer read.
        if skew not in (0, previous_skew):
            _log.warning(
                "clocks differ", nomad_cluster=region.cluster, nomad_region=region.name, nomad_ahead_seconds=skew
            )
        receipt = Receipt(answer.invalid_fields, {**answer.omitted, **entry.rendered.omitted})
        self._record_poll(server.agent, replace(reading, outcome=receipt))
        # The other servers are no longer asked. Discard their old failures, which would otherwise be shown forever.
        others = [other.agent for other in self.agents.servers_of(region) if other.agent != server.agent]
        self.agents.clear(source, others)
        self.on_listing(entry.listing)
        if region_list.has_jobs_token and transport.jobs_token and server.acl_enabled:
            send = partial(transport.get, with_jobs_token=True)
            self.tokens.log_use(region, "jobs", transport.jobs_token, send, region_list.timeout)
        return reading

    def _may_be_starting(self, server: Snapshot, last: Listing[Any, Any] | None, reading: Reading[Any]) -> bool:
        """Return whether the server may have rejected the token only because it has just restarted.

        A server rejects every token until it has replayed its Raft log. ``last`` is the region's last successful read.
        """
        outcome = reading.outcome
        if not isinstance(outcome, Failure) or outcome.reason is not FailureReason.UNAUTHORIZED:
            return False
        if not (reading.was_closed or server.history.may_have_restarted):
            return False
        # Behind a gateway that closes every connection, each read looks like the first after a restart.
        # So believe the rejection as soon as the last successful read is out of date.
        return last is not None and last.is_fresh(self.clock())

    def _find_jobs_token(self, server: Snapshot, transport: PollTransport, seconds: float) -> Validity | None:
        """Return the validity of the jobs token that a server has just received, if that token expires."""
        token = transport.jobs_token
        if token is None or server.acl_enabled is False:
            return None
        return self.tokens.find(server.agent.cluster, token, partial(transport.get, with_jobs_token=True), seconds)

    def _is_still_server_of(self, region: RegionKey, agent: Agent) -> bool:
        """Return whether ``agent`` is monitored as a server of ``region``, and no other agent has taken its address."""
        return any(server.agent == agent and not server.other_agent for server in self.agents.servers_of(region))

    def _previous_answer(self, server: Snapshot, region: RegionKey, source: RegionSource[A, Any]) -> A | None:
        """Return the newest answer if it came from the cluster of ``server``, so that their indexes are comparable."""
        listing = self.regions.get(region, source)
        if listing and listing.server.is_in_same_cluster(describe_server(server)):
            return listing.answer
        return None

    def _record_poll(self, agent: Agent, reading: Reading[Any]) -> None:
        changes = self.agents.record(agent, reading)
        if changes:
            self.on_changes(changes)


def _could_another_server_answer(reading: Reading[Any]) -> bool:
    """Return whether a poll has failed for a reason that may not apply to the other servers."""
    # Every server has the same list, so a list that is too long would only be sent again.
    return isinstance(reading.outcome, Failure) and reading.outcome.reason is not FailureReason.TOO_LARGE
