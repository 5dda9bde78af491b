"""The exporter: wires all parts together, and starts, reloads and stops them."""

from __future__ import annotations

import math
import operator
import threading
from collections.abc import Callable
from functools import partial
from typing import Any

from nomad_exporter.agents.metrics.render import Rendered, render_agent, render_agent_minimally
from nomad_exporter.agents.poller import Poller, PollReport
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.store import Render, Store
from nomad_exporter.app.fleet import Fleet, find_rests, poll_name, usual_interval
from nomad_exporter.app.listeners import curl_command
from nomad_exporter.app.nodes import wire_nodes
from nomad_exporter.app.runtime import SYSTEM_RUNTIME, Runtime
from nomad_exporter.app.warnings import (
    files_for,
    log_intervals_of_clients,
    log_warnings,
    warn_of_file_limit,
    warn_of_required_restart,
)
from nomad_exporter.base import logs
from nomad_exporter.base.certificates import Chain
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.model import Config
from nomad_exporter.config.reload import reject_unsafe_reload
from nomad_exporter.discovery.discoverer import CLIENT_CHANGE_SECONDS, SERVER_CHANGE_SECONDS, Discoverer
from nomad_exporter.discovery.discoverer import poll_name as discovery_poll_name
from nomad_exporter.discovery.fleet import whole_fleet, without_duplicates
from nomad_exporter.discovery.log import log_discoveries
from nomad_exporter.drain.room.model import PAUSE_SECONDS
from nomad_exporter.http_server.server import CallSoon
from nomad_exporter.http_server.systemd import ALIVE, READY, STOPPING, Notify, reloading
from nomad_exporter.jobs.read.check_results import RegionChecks
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nodes.pace import Pacer
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import Agent, RegionKey, Secret
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import SELF, AgentSource, enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.output.events.limits import BURST_SECONDS
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.output.metrics.lines import Sections
from nomad_exporter.problems.recorder import Recorder
from nomad_exporter.problems.situation.region_jobs import region_checks
from nomad_exporter.problems.situation.unproven_clients import can_find_unproven_nodes, find_unproven_nodes
from nomad_exporter.problems.watch import CALM_TICK_SECONDS, TICK_SECONDS, Watch
from nomad_exporter.regions.lists import Listing
from nomad_exporter.regions.metrics import render_listing
from nomad_exporter.regions.reader import RegionReader
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.schedule.schedule import Schedule
from nomad_exporter.schedule.timetable import ScheduledPoll, Timetable
from nomad_exporter.web.app_state import AppState, ReloadError
from nomad_exporter.web.self_metrics import SelfMetrics

STOP_SECONDS = 0.5
"""How long to wait for running polls to end, after their connections were closed."""

READY_SECONDS = 1.0
"""The time between two attempts to report to systemd that a start or a reload has ended."""

SYSTEMD_CHORE = "message to systemd"
_VERDICTS_CHORE = "check of verdicts and problems"

LoadConfig = Callable[[], Config]
"""Loads the configuration again. Raises ConfigError or DocumentError."""

_log = logs.get_logger(__name__)


class Exporter:
    """All parts of the exporter, and the ``app_state`` that serves what they know.

    ``dropped_lines`` returns how many lines the log has dropped. ``file_limit`` is the limit of open files of the
    process, and ``max_descriptor`` is the highest file descriptor that polls may use. ``notify`` sends a message to
    systemd. ``on_fleet`` is called for each new fleet, and is told whether that fleet is large.
    ``web_chain`` returns the certificates of the exporter's own port. Only the demo sets ``alert_speed`` and
    ``room_pause``.
    """

    def __init__(
        self,
        config: Config,
        load_config: LoadConfig,
        *,
        dropped_lines: Callable[[], int] = lambda: 0,
        web_chain: Callable[[], Chain] = tuple,
        max_descriptor: float = math.inf,
        file_limit: float = math.inf,
        notify: Notify = lambda _: True,
        on_fleet: Callable[[bool], None] = lambda _: None,
        runtime: Runtime = SYSTEM_RUNTIME,
        alert_speed: float = 1.0,
        room_pause: float = PAUSE_SECONDS,
    ) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._web_chain = web_chain
        self._notify = notify
        self._on_fleet = on_fleet
        self._has_reported_ready = False
        self._file_limit = file_limit
        self._room_pause = room_pause

        self._load_config = load_config
        self._initial_config = config
        self.address = config.server.listen[0]
        """Where the exporter listens. Whoever opens the port corrects this, because systemd may choose the address."""
        self._loaded_config = config
        self._fleet_config = config  # The loaded configuration, with the discovered agents added.
        self._apply_lock = threading.Lock()  # Lets one reload or one result of discovery be applied at a time.
        # Without this lock, ``_apply`` could list all polls just before ``_update_region`` adds the poll of a new
        # region, and then replace the schedule's polls with that outdated list.
        self._polls_lock = threading.Lock()

        self.self_metrics = SelfMetrics(dropped_lines, has_process=not config.server.disable_exporter_metrics)
        self.record_reload("configuration", is_successful=True)
        self._agents = Store(config.agents, _agent_renderer(config))
        self._regions = RegionStore(render_listing)
        self._event_log = EventLog(self._clock)
        self._watch = Watch(self._event_log, lambda: self.app_state, self._clock, self._hasten_verdicts)
        self._recorder = Recorder(lambda: self.app_state, self._clock, self._watch.log_changes, alert_speed, self._curl)
        self._sections = Sections()

        self._tokens = Tokens(self._clock)
        self._workers = runtime.workers("poll")
        self._credentials = SharedCredentials(self._workers.waiting, can_keep_threads=True)
        self._network = Network(max_descriptor=max_descriptor, waiting=self._workers.waiting)
        self._pacer = Pacer(
            self._agents,
            clock=self._clock,
            hasten=self._hasten_poll,
            interval_of=lambda source: usual_interval(source, self._fleet_config.poll),
            thresholds=lambda: self._fleet_config.thresholds,
            is_fleet_large=lambda: self._fleet_config.poll.has_large_fleet,
        )
        self._fleet = Fleet(self._connect, self._build_poller, self._pacer)
        self._region_reader = RegionReader(
            agents=self._agents,
            regions=self._regions,
            find_transport=self._fleet.find_transport,
            tokens=self._tokens,
            clock=self._clock,
            on_changes=self._watch.log_changes,
            on_listing=self._follow_listing,
            without_blocking_polls=self._workers.waiting,
        )
        self._discoverer = Discoverer(
            self._agents,
            self._regions,
            clock=self._clock,
            transport=runtime.transport,
            waiting=self._workers.waiting,
            on_round=runtime.chore("discovery", self._apply).request,
        )
        self._discoveries = self._discoverer.configure(config.seeds)
        # This takes over new discoveries only after their agents are polled with the new tokens.
        self._polled_discoveries = self._discoveries

        self._replace_agents(config)
        self._replace_region_lists(config)
        self._schedule: Schedule = runtime.schedule(
            polls=self._scheduled_polls(),
            clock=self._clock,
            timetable=Timetable(),
            workers=self._workers,
            on_activity=self._agents.record_activity,
            on_skip=self.self_metrics.count_skipped_polls,
            on_clock_step=self.self_metrics.count_clock_step,
        )
        self.request_reload = runtime.chore("reload", self.reload, ReloadError).request
        self.app_state = self._build_app_state(config)

    def start(self) -> None:
        """Start polling."""
        self._agents.record_activity(self._clock())
        self.add_chore(_VERDICTS_CHORE, CALM_TICK_SECONDS, self._tick)
        self._schedule.start()
        self._watch.request_tick()
        self._schedule.hasten_chore(SYSTEMD_CHORE, READY_SECONDS)

    def stop(self) -> bool:
        """Stop polling, and close all connections. Return whether all running polls have ended."""
        self._notify(STOPPING)
        self._agents.stop()
        self._schedule.stop()
        self._fleet.close()
        have_polls_ended = self._schedule.join(STOP_SECONDS)
        self._event_log.flush()
        return have_polls_ended

    def add_chore(self, name: str, seconds: float, work: Callable[[], None], through: CallSoon = operator.call) -> None:
        """Run ``work`` every ``seconds`` in a thread of its own.

        ``through`` receives the function that starts a run, and must call that function. Pass the event loop's
        ``call_soon`` for work that must run only while the event loop responds.
        """
        chore = self._runtime.chore(name, work)
        self._schedule.add_chore(name, seconds, lambda: through(chore.request))

    def report_to_systemd(self) -> None:
        """Reset systemd's watchdog if the exporter still polls. Also report readiness if that is still outstanding."""
        if not self._has_reported_ready:
            self._report_ready()
        if self.app_state.is_polling(self._clock()):
            self._notify(ALIVE)

    def _report_ready(self) -> None:
        """Tell systemd that the start or a reload has ended.

        Try again soon if the first polls have not ended, or if the message cannot be sent.
        """
        self._has_reported_ready = not self._agents.pending and self._notify(READY)
        if not self._has_reported_ready:
            self._schedule.hasten_chore(SYSTEMD_CHORE, READY_SECONDS)

    def reload(self) -> None:
        """Load the configuration again and apply it. If it is wrong, log that, change nothing and raise ReloadError.

        Any other exception also counts as a failed reload, but can leave a part of the configuration applied.
        An agent with unchanged settings keeps its connections, its scheduled polls and its snapshot.
        """
        self._notify(reloading(self._clock()))
        try:
            self._reload()
        except Exception:
            self.record_reload("configuration", is_successful=False)
            raise
        finally:
            self._report_ready()

    def _reload(self) -> None:
        try:
            config = self._load_config()
            reject_unsafe_reload(self._loaded_config, config)
        except (ConfigError, DocumentError) as error:
            _log.error("reload failed, keeping the current configuration", error=error)
            raise ReloadError(str(error)) from None
        log_warnings(config.warnings)
        warn_of_required_restart(self._initial_config, config)
        self._loaded_config = config
        self._apply()
        self.record_reload("configuration", is_successful=True)
        _log.info("reloaded", agents=self._agents.size)

    def record_reload(self, file: str, is_successful: bool) -> None:
        """Record in the metrics that a reload of this kind of ``file`` has ended."""
        self.self_metrics.record_reload(file, self._clock() if is_successful else None)

    def _apply(self) -> None:
        """Apply the loaded configuration together with the newest results of discovery.

        Read no file, because somebody may be in the middle of editing it.
        """
        with self._apply_lock:
            loaded = self._loaded_config
            self._update_discoveries(loaded)
            config = loaded.for_fleet(whole_fleet(loaded.agents, self._discoveries))
            self._report_growth(config, is_discovered=config is not loaded)
            if config != self._fleet_config:
                self._agents.record_activity(self._clock())
                self._replace_agents(config)
            elif self._discoveries:
                # Equal agents can still have new registrations or certificates, because these are not compared.
                self._agents.replace(config.agents, waits_for_clients=not config.poll.has_large_fleet)
            self._replace_region_lists(config)
            with self._polls_lock:
                self._schedule.replace(self._scheduled_polls())
            self._polled_discoveries = self._discoveries
            self.app_state = self._build_app_state(config)
        self._watch.request_tick()

    def _update_discoveries(self, config: Config) -> None:
        """Take over the newest results of discovery, without the agents that ``config`` lists, and log what is new."""
        before = self._discoveries
        polled = [entry.snapshot for entry in self._agents.entries()]
        found = self._discoverer.configure(config.seeds)
        self._discoveries = tuple(without_duplicates(discovery, config.agents, polled) for discovery in found)
        log_discoveries(before, self._discoveries)

    def _report_growth(self, config: Config, *, is_discovered: bool) -> None:
        """Log once that the fleet in ``config`` has other intervals, or has outgrown the limit of open files."""
        if config.poll.long_intervals != self._fleet_config.poll.long_intervals:
            log_intervals_of_clients(config.poll)
        if is_discovered and config.poll != self._fleet_config.poll:
            log_warnings(config.warnings)
        had_enough_files = files_for(self._fleet_config) <= self._file_limit
        if had_enough_files:
            warn_of_file_limit(config, self._file_limit)

    def _replace_agents(self, config: Config) -> None:
        self._on_fleet(config.poll.has_large_fleet)
        self._agents.replace(config.agents, waits_for_clients=not config.poll.has_large_fleet)
        self._agents.render_with(_agent_renderer(config))
        self._fleet.apply(config)
        self._pacer.forget_removed()
        consul = [config.checks.consul] if config.checks.consul else []
        self._credentials.keep([*config.agents, *consul])
        self._fleet_config = config

    def _replace_region_lists(self, config: Config) -> None:
        """Configure what is read from regions, and discard what both stores know from sources that are now disabled."""
        self._regions.keep(self._agents.regions())
        region_lists = [wire_nodes(config, self._discoveries)]
        if config.jobs.clusters:
            # An exporter beside one agent reads no jobs, and saves the memory of that code.
            from nomad_exporter.app.jobs import wire_jobs, wire_room

            find_nodes = partial(self._regions.get, source=NODES)
            find_jobs = partial(self._regions.get, source=JOBS)
            find_silent_nodes = partial(find_unproven_nodes, agents=self._agents, regions=self._regions)
            are_silent_nodes_known = partial(
                can_find_unproven_nodes,
                agents=self._agents,
                regions=self._regions,
                has_large_fleet=config.poll.has_large_fleet,
            )
            consul = self._fleet.consul.get if self._fleet.consul else None
            region_lists += wire_jobs(
                config, find_nodes, self._find_checks, consul, find_jobs, find_silent_nodes, are_silent_nodes_known
            )
            region_lists.append(wire_room(config, self._regions, self._clock, self._room_pause))
        self._regions.configure(region_lists)
        region_sources = [region_list.source for region_list in self._regions.region_lists]
        self._agents.keep([*_agent_sources(config), *region_sources])
        # A region list can also be disabled for some clusters only.
        for region_list in self._regions.region_lists:
            for region in self._agents.regions():
                if not region_list.covers(region):
                    self._agents.clear(region_list.source, [server.agent for server in self._agents.servers_of(region)])

    def _find_checks(self, region: RegionKey) -> RegionChecks:
        return region_checks(region, self._agents, self._regions, self._clock())

    def _scheduled_polls(self) -> list[ScheduledPoll]:
        """Return all polls: of discovery, of regions and of agents, in the order in which they first run."""
        interval = self._fleet_config.settings.discover_interval
        timeout = self._fleet_config.poll.timeout
        polls = [self._discoverer.scheduled_poll(discovery, interval, timeout) for discovery in self._discoveries]
        for region in sorted(self._agents.regions()):
            polls += self._region_reader.scheduled_polls(region)
        return polls + self._fleet.scheduled_polls()

    def _connect(self, agent: Agent) -> Transport:
        return self._runtime.transport(agent, self._credentials, self._network)

    def _build_poller(self, config: Config) -> Poller:
        return Poller(
            store=self._agents,
            find_transport=self._fleet.find_transport,
            tokens=self._tokens,
            clock=self._clock,
            seconds=config.poll.timeout,
            sources=_agent_sources(config),
            rests=find_rests(config.poll),
            has_large_fleet=config.poll.has_large_fleet,
            max_leader_contact=config.thresholds.max_leader_contact,
            on_report=self._follow_poll,
        )

    def _build_app_state(self, config: Config) -> AppState:
        return AppState(
            self._agents,
            config.thresholds,
            self_metrics=self.self_metrics,
            regions=self._regions,
            reload=self.request_reload if config.enable_lifecycle else None,
            recent_events=self._event_log.recent_events,
            fleet_state=self._watch.fleet_state,
            discoveries=self._discoveries,
            ignored_discovery=config.ignored_discovery,
            failed_reloads=self.self_metrics.failed_reloads,
            web_chain=self._web_chain,
            record_of=self._recorder.newest,
            sections=self._sections,
            pacer=self._pacer if config.poll.long_intervals else None,
            pausing_polls=self._workers.pausing,
            own_agent=config.own_agent,
            ui_urls=config.ui_urls,
            base_url=self._initial_config.server.base_url,  # A reload does not change the listeners.
            are_jobs_switched_off=config.jobs.is_switched_off,
        )

    def _curl(self, path: str) -> str:
        prefix = self._initial_config.server.route_prefix
        return curl_command(self.address, prefix + path, has_tls=bool(self._web_chain()))

    def _tick(self) -> None:
        try:
            self._watch.tick()
            self._recorder.step()
        finally:
            if self._agents.size != 1 or not self._recorder.is_calm:
                self._schedule.hasten_chore(_VERDICTS_CHORE, TICK_SECONDS)

    def _hasten_verdicts(self) -> None:
        self._schedule.hasten_chore(_VERDICTS_CHORE, BURST_SECONDS)

    def _hasten_poll(self, agent: Agent, source: AgentSource[Any], seconds: float, ends_backoff: bool) -> None:
        self._schedule.hasten(poll_name(agent, source), seconds, ends_backoff)

    def _follow_listing(self, listing: Listing[Any, Any]) -> None:
        self._watch.request_tick()
        if listing.region_list.source is NODES and self._fleet_config.poll.long_intervals:
            self._pacer.follow_nodes(listing.region, listing.answer.listed)

    def _follow_poll(self, report: PollReport) -> None:
        """Ask for the work that a poll has made urgent."""
        if not report.is_routine:
            self._watch.log_changes(report.events)
        for server in report.behind:
            # A single answer leaves open whether the server stores nothing, or whether its leader is just busy.
            self._hasten_poll(server, SELF, REPLICATION_SECONDS, ends_backoff=False)
        if report.has_returned:
            # Only self shows which agent has returned, and whether it votes. The polls of self may be in backoff.
            self._hasten_poll(report.agent, SELF, 0.0, ends_backoff=True)
        for region in report.changed_regions:
            self._update_region(region)
        if report.has_membership_changed:
            self._hasten_discovery(report.agent)
        if report.accepted_token:
            self._log_use_of_token(report.agent, *report.accepted_token)

    def _log_use_of_token(self, agent: Agent, region: RegionKey, token: Secret) -> None:
        """Log that a token is in use, unless the discovered clients of the region do not get it yet."""
        discoveries = [discovery for discovery in self._polled_discoveries if discovery.cluster == agent.cluster]
        if any(discovery.do_clients_lack(agent, region.name, token) for discovery in discoveries):
            return
        transport = self._fleet.find_transport(agent)
        if transport:
            self._tokens.log_use(region, "agent", token, transport.get, self._fleet_config.poll.timeout)

    def _hasten_discovery(self, agent: Agent) -> None:
        seconds = CLIENT_CHANGE_SECONDS if agent.is_client else SERVER_CHANGE_SECONDS
        for discovery in self._discoveries:
            if discovery.cluster == agent.cluster:
                self._schedule.hasten(discovery_poll_name(discovery), seconds)

    def _update_region(self, region: RegionKey) -> None:
        """Start reading a region that has its first server, or stop reading a region that has lost its last server."""
        with self._polls_lock:
            polls = self._region_reader.scheduled_polls(region)
            if self._agents.servers_of(region):
                for poll in polls:
                    self._schedule.add(poll)
                return
            for poll in polls:
                self._schedule.remove(poll.name)
        with self._workers.waiting():  # The store of regions may be rendering a long list.
            self._regions.keep(self._agents.regions())


def _agent_renderer(config: Config) -> Render[Rendered]:
    return render_agent_minimally if config.settings.minimal_client_metrics else render_agent


def _agent_sources(config: Config) -> tuple[AgentSource[Any], ...]:
    return enabled_sources(autopilot=config.thresholds.autopilot)
