"""The process of the exporter: sets up the log, the limits and the listeners, and serves until a signal arrives.

It also tunes the interpreter so that no thread stops the others for long, and makes the C library give memory back.
"""

from __future__ import annotations

import gc
import logging
import os
import sys
from collections.abc import Callable, Iterable, Sequence

from nomad_exporter import __version__
from nomad_exporter.app.exporter import SYSTEMD_CHORE, Exporter, LoadConfig
from nomad_exporter.app.listeners import format_address, open_listeners
from nomad_exporter.app.open_files import raise_file_limit, share_files
from nomad_exporter.app.warnings import log_warnings, warn_of_file_limit
from nomad_exporter.base import logs
from nomad_exporter.base.text import shorten
from nomad_exporter.config.model import Config
from nomad_exporter.config.watch import WATCH_SECONDS, FileWatch
from nomad_exporter.config.web_current import WEB_WATCH_SECONDS, CurrentWebConfig
from nomad_exporter.drain.room.model import PAUSE_SECONDS, PAUSE_VARIABLE
from nomad_exporter.http_server.guard import WebConfig
from nomad_exporter.http_server.listen import address_of
from nomad_exporter.http_server.server import CallSoon, Listener, serve
from nomad_exporter.http_server.systemd import alive_interval, notifier
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.problems.alerts.context import SPEED_VARIABLE

_log = logs.get_logger(__name__)

_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3

GC_THRESHOLDS = (700, 1, 2**30)
"""Make the garbage collector check new objects often, and leave the check of all objects to ``FullCollections``.

The collector starts when the number of objects has grown, but polls only replace objects. With the default thresholds,
new objects would pile up, and cause pauses of 50 ms with 5,000 agents.
"""

GC_CHECK_SECONDS = 30.0

MAX_GROWTH = 1.5
"""By what factor the memory may grow before all objects are checked."""

USUAL_SWITCH_SECONDS = 0.005
"""How long a thread that computes may keep another thread waiting. This is Python's default."""

SHORT_SWITCH_SECONDS = 0.0005
"""The shorter switch interval for a large fleet. Without it, polls would pile up during a scrape of several seconds.

Each waiting thread wakes up this often, which takes too much CPU time if hundreds of threads wait. So only a large
fleet gets this interval, because the polls of its clients start in small bursts.
"""


def run(config: Config, load_config: LoadConfig, watch: FileWatch | None = None) -> int:
    """Poll and serve until SIGTERM or SIGINT, then return the exit code. Raise ConfigError if a port cannot be used."""
    gc.freeze()  # The modules stay until the end, so no collection needs to look at them.
    gc.set_threshold(*GC_THRESHOLDS)
    release_large_blocks()
    log = logs.set_up(config.log_level, config.log_format)
    web = CurrentWebConfig(
        config.server.web_config_file,
        on_reload=lambda is_successful: exporter.record_reload("web configuration", is_successful),
    )
    files = share_files(raise_file_limit())
    exporter = Exporter(
        config,
        load_config,
        dropped_lines=lambda: log.dropped,
        web_chain=lambda: web.value.chain,
        max_descriptor=files.polls,
        file_limit=files.limit,
        notify=notifier(os.environ),
        on_fleet=_set_switch_interval,
        alert_speed=float(os.environ.get(SPEED_VARIABLE, "1")),
        room_pause=float(os.environ.get(PAUSE_VARIABLE, PAUSE_SECONDS)),
    )
    listeners = open_listeners(config.server, web, lambda: exporter.app_state, files.connections)
    exporter.address = address_of(listeners[0].sockets[0])
    _log_start(config, web.value, listeners, files.limit)

    def reload_if_changed() -> None:
        if watch and watch.has_changed():
            exporter.request_reload()

    def start(call_soon: CallSoon) -> None:
        if watch:
            exporter.add_chore("watch of the configuration", WATCH_SECONDS, reload_if_changed)
        if config.server.web_config_file:
            exporter.add_chore("watch of the web configuration", WEB_WATCH_SECONDS, web.refresh)
        full_collections = FullCollections(is_starting=lambda: exporter.app_state.store.pending > 0)
        exporter.add_chore("garbage collection", GC_CHECK_SECONDS, full_collections.check)
        alive_seconds = alive_interval(os.environ)
        if alive_seconds:
            # The report passes through the event loop, so it also proves that the exporter still responds.
            exporter.add_chore(SYSTEMD_CHORE, alive_seconds, exporter.report_to_systemd, through=call_soon)
        exporter.start()

    serve(listeners, on_start=start, on_hangup=exporter.request_reload)
    _log.info("stopping")
    have_polls_ended = exporter.stop()
    if not have_polls_ended:
        # A poll cannot be interrupted, and a normal exit could wait for it.
        logging.shutdown()
        os._exit(0)
    return 0


def _log_start(config: Config, web: WebConfig, listeners: Sequence[Listener], file_limit: int) -> None:
    seeds = [f"discover={seed.agent.address}" for seed in config.seeds]
    agents = [f"{agent.name}={agent.address}" for agent in config.agents]
    _log.info(
        "started",
        version=__version__,
        agents=len(config.agents),
        monitoring=",".join(shorten(seeds + agents)),
        serving=_addresses(listeners[:1]),
        scheme="https" if web.context else "http",
    )
    if config.server.probe_listen:
        _log.info("serving probes", address=_addresses(listeners[1:]))
    log_warnings((*config.warnings, *web.warnings))
    warn_of_file_limit(config, file_limit)


def _addresses(listeners: Iterable[Listener]) -> str:
    return ",".join(format_address(listening) for listener in listeners for listening in listener.sockets)


def release_large_blocks() -> None:
    """Have blocks of a mebibyte or more released when they are freed. Do nothing if the C library lacks mallopt(3).

    By default, glibc raises its thresholds to the largest block so far, and then keeps such blocks for each thread.
    The list of 10,000 jobs has 7 MB, and any worker may read it.
    """
    try:
        import ctypes

        mallopt = ctypes.CDLL(None).mallopt
    except (ImportError, OSError, AttributeError):
        return  # Python can also be built without ctypes, or be linked statically.
    mallopt(_M_MMAP_THRESHOLD, MIB)
    mallopt(_M_TRIM_THRESHOLD, 2 * MIB)


def _set_switch_interval(has_large_fleet: bool) -> None:
    """Choose how soon the interpreter switches between threads."""
    sys.setswitchinterval(SHORT_SWITCH_SECONDS if has_large_fleet else USUAL_SWITCH_SECONDS)


class FullCollections:
    """Lets the garbage collector check all objects, but only if the memory in use has grown.

    Such a run stops all threads, for over a second with 20,000 agents. It finds next to nothing, because polls leave no
    cycles of references. ``is_starting`` returns whether growth is still expected.
    """

    def __init__(self, is_starting: Callable[[], bool]) -> None:
        self._is_starting = is_starting
        self._expected_blocks: int | None = None

    def check(self) -> None:
        """Collect all garbage if the memory has grown by ``MAX_GROWTH`` since the start or the last collection."""
        blocks = sys.getallocatedblocks()
        if self._is_starting():
            self._expected_blocks = None
        elif self._expected_blocks is None or blocks < self._expected_blocks:
            self._expected_blocks = blocks
        elif blocks >= MAX_GROWTH * self._expected_blocks:
            gc.collect()
            self._expected_blocks = sys.getallocatedblocks()
