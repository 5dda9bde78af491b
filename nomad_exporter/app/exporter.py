"""The wiring of all parts, and their start, reload and stop."""

from __future__ import annotations

import gc
import logging
import math
import operator
import os
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields
from functools import partial
from itertools import chain
from typing import Any

from nomad_exporter import __version__
from nomad_exporter.agents.poller import Poller, PollGroup
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.store import Store
from nomad_exporter.app.listeners import format_address, open_listeners
from nomad_exporter.app.open_files import needed_files, raise_file_limit, share_files
from nomad_exporter.base import clock, logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.base.text import shorten
from nomad_exporter.changes.fleet_state import FleetState, next_state
from nomad_exporter.changes.limits import BURST_SECONDS
from nomad_exporter.changes.log import CHECK_SECONDS, ChangeLog
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.intervals import PollConfig
from nomad_exporter.config.model import Config
from nomad_exporter.config.reload import reject_unsafe_reload
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.config.watch import WATCH_SECONDS, FileWatch
from nomad_exporter.config.web_current import WEB_WATCH_SECONDS, CurrentWebConfig
from nomad_exporter.discovery.discoverer import CLIENT_NEWS_SECONDS, NEWS_SECONDS, Discoverer, poll_name
from nomad_exporter.discovery.fleet import whole_fleet, without_duplicates
from nomad_exporter.discovery.log import log_discoveries
from nomad_exporter.discovery.node_names import node_names
from nomad_exporter.metrics.render import render_agent
from nomad_exporter.metrics.self_metrics import SelfMetrics
from nomad_exporter.nomad.agent import Agent, AgentKey
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport, find_transport
from nomad_exporter.nomad.sources import HEALTH, SELF, Source, enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.schedule.chores import Chore
from nomad_exporter.schedule.schedule import Schedule
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll, Timetable
from nomad_exporter.schedule.workers import Workers
from nomad_exporter.server.guard import WebConfig
from nomad_exporter.server.systemd import ALIVE, READY, STOPPING, Notify, alive_interval, notifier, reloading
from nomad_exporter.server.uvicorn import CallSoon, Listener, serve
from nomad_exporter.web.site import ReloadError, Site

STOP_SECONDS = 0.5
"""How long to wait for running polls to end, after their connections were closed."""

READY_SECONDS = 1.0
"""The time between two attempts to report to systemd that a start or a reload has ended."""

GC_THRESHOLDS = (700, 1, 1000)
"""Collect new objects often, and all objects seldom; each collection stops all threads.

The collector counts only the growth in objects, and polls replace theirs. By default, new objects would pile up for
pauses of 50 ms with 5,000 agents. A full collection takes 0.4 s and finds next to nothing: polls leave no cycles.
"""

LoadConfig = Callable[[], Config]
"""Loads the configuration again. Raises ConfigError or DocumentError."""

_VERDICTS, _SYSTEMD = "check of verdicts", "message to systemd"
"""The names of the chores that can be hastened."""

_log = logs.get_logger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class Runtime:
    """The clock, and the constructors of all parts that use threads or sockets. A simulation replaces them."""

    clock: Clock = clock.now
    transport: Callable[[Agent, SharedCredentials, Network], Transport] = Transport
    schedule: Callable[..., Schedule] = Schedule
    workers: Callable[[str], Workers] = Workers
    chore: Callable[..., Chore] = Chore


SYSTEM_RUNTIME = Runtime()


def run(config: Config, load_config: LoadConfig, watch: FileWatch | None = None) -> int:
    """Poll and serve until SIGTERM or SIGINT, then return the exit code. Raise ConfigError if a port cannot be used."""
    gc.set_threshold(*GC_THRESHOLDS)
    log = logs.set_up(config.log_level, config.log_format)
    web = CurrentWebConfig(
        config.server.web_config_file,
        on_reload=lambda is_in_use: exporter.record_reload("web configuration", is_in_use),
    )
    files = share_files(raise_file_limit())
    exporter = Exporter(
        config,
        load_config,
        dropped_lines=lambda: log.dropped,
        max_descriptor=files.polls,
        file_limit=files.limit,
        notify=notifier(os.environ),
    )
    listeners = open_listeners(config.server, web, lambda: exporter.site, files.connections)
    _log_start(config, web.value, listeners, files.limit)

    def reload_if_changed() -> None:
        if watch and watch.has_changed():
            exporter.request_reload()

    def start(call_soon: CallSoon) -> None:
        if watch:
            exporter.add_chore("watch of the configuration", WATCH_SECONDS, reload_if_changed)
        if config.server.web_config_file:
            exporter.add_chore("watch of the web configuration", WEB_WATCH_SECONDS, web.refresh)
        if seconds := alive_interval(os.environ):
            # Through the event loop, so that a sign of life also proves that responses go on.
            exporter.add_chore(_SYSTEMD, seconds, exporter.report_to_systemd, through=call_soon)
        exporter.start()

    serve(listeners, on_start=start, on_hangup=exporter.request_reload)
    _log.info("stopping")
    if not exporter.stop():
        # A poll still runs, and cannot be interrupted.
        logging.shutdown()
        os._exit(0)
    return 0


class Exporter:
    """All parts of the exporter, and the ``site`` that serves what they know. Only ``_apply`` replaces parts.

    ``dropped_lines`` returns the number of dropped lines of the log. Polls use no file descriptor greater than
    ``max_descriptor``, of the ``file_limit`` of the process. ``notify`` sends messages to systemd.
    """

    def __init__(
        self,
        config: Config,
        load_config: LoadConfig,
        *,
        dropped_lines: Callable[[], int] = lambda: 0,
        max_descriptor: float = math.inf,
        file_limit: float = math.inf,
        notify: Notify = lambda _: True,
        runtime: Runtime = SYSTEM_RUNTIME,
    ) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._notify, self._is_ready, self._file_limit = notify, False, file_limit
        self._initial_config, self._config, self._load_config = config, config, load_config
        self.self_metrics = SelfMetrics(dropped_lines, has_process=not config.server.disable_exporter_metrics)
        self.record_reload("configuration", True)
        self._store = Store(config.agents, render_agent)
        self._change_log = ChangeLog(
            self._clock, self._update, request_check=lambda: self._schedule.hasten_chore(_VERDICTS, BURST_SECONDS)
        )
        self._tokens = Tokens(self._clock)
        self._workers = runtime.workers("poll")
        self._credentials = SharedCredentials(self._workers.waiting)
        self._network = Network(max_descriptor=max_descriptor, waiting=self._workers.waiting)
        self._transports: Mapping[AgentKey, Transport] = {}
        self._agent_jobs: Mapping[AgentKey, Sequence[ScheduledPoll]] = {}
        self._lock = threading.Lock()
        self._discoverer = Discoverer(
            self._store,
            clock=self._clock,
            transport=runtime.transport,
            waiting=self._workers.waiting,
            on_round=runtime.chore("discovery", self._apply).request,
        )
        self._discoveries = self._discoverer.configure(config.seeds)
        self._applied = config
        self._replace_agents(config)
        self._schedule: Schedule = runtime.schedule(
            polls=self._jobs(),
            clock=self._clock,
            timetable=Timetable(),
            workers=self._workers,
            on_activity=self._store.record_activity,
            on_skip=self.self_metrics.count_skipped_polls,
            on_clock_step=self.self_metrics.count_clock_step,
        )
        self.request_reload = runtime.chore("reload", self.reload, ReloadError).request
        self.site = self._site(config)

    def start(self) -> None:
        """Start polling."""
        self._store.record_activity(self._clock())
        self.add_chore(_VERDICTS, CHECK_SECONDS, self._change_log.check)
        self._schedule.start()
        self._schedule.hasten_chore(_SYSTEMD, READY_SECONDS)

    def add_chore(self, name: str, seconds: float, work: Callable[[], None], through: CallSoon = operator.call) -> None:
        """Run ``work`` every ``seconds`` in a thread of its own; each request for it passes ``through`` a function."""
        chore = self._runtime.chore(name, work)
        self._schedule.add_chore(name, seconds, lambda: through(chore.request))

    def report_to_systemd(self) -> None:
        """Report that the exporter is ready, unless systemd knows it, and that it polls."""
        if not self._is_ready:
            self._report_ready()
        if self.site.is_polling(self._clock()):
            self._notify(ALIVE)

    def _report_ready(self) -> None:
        """Report to systemd that the start or a reload has ended, or else try again soon."""
        self._is_ready = not self._store.pending and self._notify(READY)
        if not self._is_ready:
            self._schedule.hasten_chore(_SYSTEMD, READY_SECONDS)

    def stop(self) -> bool:
        """Stop polling and close all connections; return whether all running polls ended."""
        self._notify(STOPPING)
        self._store.stop()
        self._schedule.stop()
        for transport in self._transports.values():
            transport.close()
        ended = self._schedule.join(STOP_SECONDS)
        self._change_log.flush()
        return ended

    def reload(self) -> None:
        """Load the configuration again and apply it. If it is wrong, log that, change nothing and raise ReloadError.

        An agent with unchanged settings keeps its connections, its poll jobs and its snapshot.
        """
        self._notify(reloading(self._clock()))
        try:
            self._reload()
        finally:
            self._report_ready()

    def _reload(self) -> None:
        try:
            config = self._load_config()
            reject_unsafe_reload(self._config, config)
        except (ConfigError, DocumentError) as error:
            self.record_reload("configuration", False)
            _log.error("reload failed, keeping the current configuration", error=error)
            raise ReloadError(str(error)) from None
        _log_warnings(config.warnings)
        _log_restart_required(self._initial_config, config)
        self._config = config
        self._apply()
        self.record_reload("configuration", True)
        _log.info("reloaded", agents=self._store.size)

    def record_reload(self, file: str, is_successful: bool) -> None:
        """Record the end of a reload of a kind of file in the metrics."""
        self.self_metrics.record_reload(file, self._clock() if is_successful else None)

    def _apply(self) -> None:
        """Apply the configuration and the newest discoveries. It reads no file: an unfinished edit stays out."""
        with self._lock:
            config, before = self._config, self._discoveries
            polled = [entry.snapshot for entry in self._store.entries()]
            found = self._discoverer.configure(config.seeds)
            self._discoveries = tuple(without_duplicates(each, config.agents, polled) for each in found)
            log_discoveries(before, self._discoveries)
            fleet = config.for_fleet(whole_fleet(config.agents, self._discoveries))
            if fleet is not config and fleet.poll != self._applied.poll:
                _log_warnings(fleet.warnings)
            if needed_files(len(self._applied.agents)) <= self._file_limit:
                _warn_of_file_limit(fleet, self._file_limit)
            if fleet != self._applied:
                self._store.record_activity(self._clock())
                self._replace_agents(fleet)
            elif self._discoveries:
                self._store.replace(fleet.agents)  # The servers may report something new about the same agents.
            self._store.name_nodes(node_names(self._discoveries))
            self._schedule.replace(self._jobs())
            self.site = self._site(fleet)

    def _replace_agents(self, config: Config) -> None:
        """Poll the agents of ``config``. Only those that changed get new connections and jobs."""
        kept = {agent.key: found for agent in config.agents if (found := find_transport(self._transports, agent))}
        removed = [transport for key, transport in self._transports.items() if key not in kept]
        has_same_polls = (config.poll, config.thresholds) == (self._applied.poll, self._applied.thresholds)
        jobs = {key: self._agent_jobs[key] for key in kept} if has_same_polls else {}
        self._store.replace(config.agents)
        self._store.keep(enabled_sources(autopilot=config.thresholds.autopilot))
        self._transports = {agent.key: kept.get(agent.key) or self._transport(agent) for agent in config.agents}
        self._agent_jobs = {agent.key: jobs.get(agent.key) or self._jobs_of(agent, config) for agent in config.agents}
        self._applied, self._poller = config, self._build_poller(config)
        self._credentials.keep(config.agents)
        for transport in removed:
            transport.close()

    def _transport(self, agent: Agent) -> Transport:
        return self._runtime.transport(agent, self._credentials, self._network)

    def _build_poller(self, config: Config) -> Poller:
        return Poller(
            store=self._store,
            find_wire=partial(find_transport, self._transports),
            tokens=self._tokens,
            clock=self._clock,
            seconds=config.poll.timeout,
            sources=enabled_sources(autopilot=config.thresholds.autopilot),
            on_changes=self._change_log.log_changes,
            # One answer leaves open whether a server stores nothing or its leader is busy.
            on_behind=lambda agent: self._schedule.hasten(_job_name(agent, SELF), REPLICATION_SECONDS),
            # Only self shows who has returned, and its own polls may have been put off.
            on_return=lambda agent: self._schedule.hasten(_job_name(agent, SELF), 0.0, ends_backoff=True),
            on_membership_change=self._hasten_discovery,
        )

    def _hasten_discovery(self, agent: Agent) -> None:
        seconds = CLIENT_NEWS_SECONDS if agent.is_client else NEWS_SECONDS
        for discovery in self._discoveries:
            if discovery.cluster == agent.cluster:
                self._schedule.hasten(poll_name(discovery), seconds)

    def _jobs(self) -> list[ScheduledPoll]:
        interval, timeout = self._applied.settings.discover_interval, self._applied.poll.timeout
        # The first polls are in this order: health of all agents first, so that self finds an open connection.
        polls = chain.from_iterable(zip(*self._agent_jobs.values(), strict=True))
        return [*(self._discoverer.scheduled_poll(each, interval, timeout) for each in self._discoveries), *polls]

    def _jobs_of(self, agent: Agent, config: Config) -> list[ScheduledPoll]:
        return [
            self._job(agent, source, group, interval)
            for source in enabled_sources(autopilot=config.thresholds.autopilot)
            for group, interval in _intervals(source, config.poll).items()
        ]

    def _job(self, agent: Agent, source: Source[Any], group: PollGroup, interval: float) -> ScheduledPoll:
        # An agent with another address or ID is another agent, whose job is new.
        return ScheduledPoll(
            name=_job_name(agent, source, group),
            interval=interval,
            action=partial(self._poll, agent, source),
            is_wanted=partial(self._wants, agent, source, group),
            target=agent,
        )

    # A reload replaces the poller, and keeps the jobs of unchanged agents.

    def _poll(self, agent: Agent, source: Source[Any], lateness: float) -> PollOutcome:
        return self._poller.poll(agent, source, lateness)

    def _wants(self, agent: Agent, source: Source[Any], group: PollGroup) -> bool:
        return self._poller.wants(agent, source, group)

    def _update(self, known: FleetState, now: Instant) -> FleetState:
        fleet = [entry.snapshot for entry in self._store.entries()]
        return next_state(known, fleet, self._store.polled_clusters, now, self.site.thresholds)

    def _site(self, config: Config) -> Site:
        reload = self.request_reload if config.enable_lifecycle else None
        return Site(
            self._store,
            self.self_metrics,
            config.thresholds,
            reload=reload,
            recent_events=self._change_log.recent_events,
            fleet_state=self._change_log.fleet_state,
            discoveries=self._discoveries,
            own_agent=self._config.own_agent,
        )


def _job_name(agent: Agent, source: Source[Any], group: PollGroup = PollGroup.ALL) -> str:
    place = f"{agent.address} {agent.id}" if agent.id else agent.address
    return f"{agent.cluster}/{agent.name} {place} {source.name}{group.value}"


def _intervals(source: Source[Any], poll: PollConfig) -> Mapping[PollGroup, float]:
    """Return the interval between polls of ``source`` for each group of agents."""
    if source is not HEALTH:
        return {PollGroup.ALL: poll.interval}
    if poll.client_health_interval is None:
        return {PollGroup.ALL: poll.health_interval}
    # An agent has a job for each group, as its role is only known from its answers, and can change.
    return {PollGroup.OTHERS: poll.health_interval, PollGroup.CLIENTS: poll.client_health_interval}


def _log_start(config: Config, web: WebConfig, listeners: Sequence[Listener], file_limit: int) -> None:
    seeds = [f"discover={seed.agent.address}" for seed in config.seeds]
    _log.info(
        "started",
        version=__version__,
        agents=len(config.agents),
        monitoring=",".join(shorten(seeds + [f"{agent.name}={agent.address}" for agent in config.agents])),
        serving=_addresses(listeners[:1]),
        scheme="https" if web.context else "http",
    )
    if config.server.probe_listen:
        _log.info("serving probes", address=_addresses(listeners[1:]))
    for error in web.errors:
        _log.error(error)
    _log_warnings((*config.warnings, *web.warnings))
    _warn_of_file_limit(config, file_limit)


def _warn_of_file_limit(config: Config, file_limit: float) -> None:
    needed = needed_files(len(config.agents))
    if file_limit < needed:
        _log.warning("limit of open files is too low for this number of agents", limit=file_limit, needed=needed)


def _addresses(listeners: Iterable[Listener]) -> str:
    return ",".join(format_address(listening) for listener in listeners for listening in listener.sockets)


def _log_warnings(warnings: Iterable[str]) -> None:
    for warning in warnings:
        _log.warning(warning)


def _log_restart_required(initial: Config, config: Config) -> None:
    """Log the settings that differ from those at the start, but cannot be changed by a reload."""
    before, after = _fixed_settings(initial), _fixed_settings(config)
    for field in before:
        if before[field] != after[field]:
            # Only the file can have changed since the start.
            _log.warning("setting requires a restart", setting=f"{SETTINGS[field].section}.{SETTINGS[field].key}")


def _fixed_settings(config: Config) -> Mapping[str, object]:
    """Return the settings that only a restart can change, by field of ``Settings``."""
    server = {field.name: getattr(config.server, field.name) for field in fields(config.server)}
    return {**server, "log_level": config.log_level, "log_format": config.log_format}
