"""Stores with the readings that a test needs, and requests to the pages made from them."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from nomad_exporter.agents.judge.all_agents import judge_agents
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.page import agent_sections
from nomad_exporter.agents.metrics.render import Rendered, render_agent
from nomad_exporter.agents.poller import Poller, poll
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Entry, Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import Request, Respond, Response
from nomad_exporter.nomad.agent import Address, Agent, Credentials
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Health
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, SOURCES, Reply, Source, enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.output.metrics.formats import Format
from nomad_exporter.output.metrics.lines import Sections
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.record.record import Record, first_record, next_step
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.situation import Situation as WholeSituation
from nomad_exporter.problems.situation.situation import whole_situation
from nomad_exporter.problems.situation.stores import Stores
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.responder import responder
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support.answers import agent
from tests.support.recordings import Situation, situation
from tests.support.regions import region_store
from tests.support.rendering import exposition

NOW = Instant(wall=1_795_500_000.0, monotonic=5_000.0)
"""The instant at which every reading of these helpers begins and ends."""


def handle(app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the response to ``request``."""
    return asyncio.run(ask(responder(lambda: app_state, lambda: now), request))


async def ask(respond: Respond, request: Request) -> Response:
    return await respond(request)


def store_of(*readings: Reading[Any], name: str = "a1") -> Store[Rendered]:
    """Return a store that monitors one agent and has recorded ``readings`` of it."""
    monitored = agent(name)
    store = Store((monitored,), render_agent)
    for reading in readings:
        store.record(monitored, reading)
    return store


def fleet(*names: str) -> Store[Rendered]:
    """Return a store that monitors an agent of each name, none of which has been polled."""
    return Store(map(agent, names), render_agent)


def app_state_of(
    store: Store[Rendered], thresholds: Thresholds | None = None, regions: RegionStore[Any] | None = None
) -> AppState:
    """Return an app state of ``store``, by default with the default thresholds and with nothing known about regions."""
    regions = regions or region_store()
    return AppState(
        store, thresholds or Thresholds(), self_metrics=SelfMetrics(), regions=regions, record_of=first_look
    )


def first_look(known: Stores, now: Instant) -> RecordWithAlerts:
    """Return the record after a first step that has taken place just now. It has no alerts."""
    return RecordWithAlerts(record_of(whole_situation(known, now)))


def record_of(situation: WholeSituation) -> Record:
    """Return the record after a first step in this situation."""
    return next_step(first_record(situation.now), find_problems(situation), situation.now).record


def recorded(source: Source[Any], name: str, seconds: float = 4.0) -> Reading[Any]:
    """Return the reading of ``source`` in the recorded situation ``name``, with a timeout in seconds."""
    return poll(source, ReplayingTransport(situation(name)), lambda: NOW, seconds)


def health(answer: Health) -> Reading[Any]:
    """Return a reading of ``health`` with this answer."""
    return Reading(HEALTH, answer, NOW, 0.0)


def failed(
    source: Source[Any], reason: FailureReason = FailureReason.REFUSED, detail: str = "connection refused"
) -> Reading[Any]:
    """Return a failed reading of ``source``."""
    outcome: Any = Failure(reason, detail)
    return Reading(source, outcome, NOW, 0.0)


def get(target: str, **headers: str) -> Request:
    """Return a GET request for a path and query; ``_`` in the name of a header means ``-``."""
    path, _, query = target.partition("?")
    return Request("GET", path, query, {name.replace("_", "-"): value for name, value in headers.items()})


def page_of(entries: Sequence[Entry[Rendered]], at: Instant, max_age: float, format: Format) -> bytes:
    """Return the page of a fleet of exactly these agents, without clusters, judged with the default thresholds."""
    fleet = [entry.snapshot for entry in entries]
    judged_agents = judge_agents(fleet, fleet, at, Thresholds(max_age=max_age))
    groups = [(judged, [entry]) for judged, entry in zip(judged_agents, entries, strict=True)]
    return exposition(agent_sections(groups, [], at, max_age, Sections()), format)


# Polls without a schedule, sockets or threads.


def poll_wanted(poller: Poller, agent: Agent, sources: Iterable[Source[Any]] = SOURCES) -> None:
    """Poll each of the sources once that is wanted, one after the other."""
    for source in sources:
        if poller.wants(agent, source):
            poller.poll(agent, source)


AT = Instant(wall=1_800_000_000.0, monotonic=1000.0)
"""The instant of all polls and of the scrape."""

TIMEOUT = 4.0
MAX_AGE = 45.0
NO_CREDENTIALS = Credentials()
ADDRESS = Address("http", "127.0.0.1", 4646)


class ReplayingTransport:
    """A transport that returns recorded responses, and a timeout for those that took too long."""

    certificates = Certificates()
    closures = 0
    token = None
    jobs_token = None

    def __init__(self, situation: Situation) -> None:
        self._situation = situation

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply | Failure:
        recorded = self._situation.answer(path)
        if recorded.status is None or recorded.seconds > seconds:
            return Failure(FailureReason.TIMEOUT, "recorded so")
        return Reply(recorded.status, recorded.body)


def replay(agents: Mapping[str, Situation], credentials: Credentials = NO_CREDENTIALS) -> tuple[Entry[Rendered], ...]:
    """Return the entries of recorded agents, given by name, after one poll of every source.

    Autopilot is polled if the recording has an answer of autopilot.
    """
    fleet = [Agent(name, ADDRESS, credentials) for name in agents]
    store = Store(fleet, render_agent)
    transports = {each: ReplayingTransport(agents[each.name]) for each in fleet}
    for each in fleet:
        has_autopilot = AUTOPILOT.path in agents[each.name].answers
        poller = Poller(
            store=store,
            find_transport=transports.get,
            tokens=Tokens(lambda: AT),
            clock=lambda: AT,
            seconds=TIMEOUT,
            sources=enabled_sources(autopilot=has_autopilot),
            on_report=lambda *_: None,
        )
        poll_wanted(poller, each)
    return store.entries()
