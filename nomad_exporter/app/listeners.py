"""What is served, and to whom: all pages to allowed clients, and probes to everyone at addresses of their own."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Sequence

from nomad_exporter.base import clock
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.model import ServerConfig
from nomad_exporter.config.web_current import CurrentWebConfig
from nomad_exporter.server.guard import Guard
from nomad_exporter.server.http import request_response
from nomad_exporter.server.listen import CannotListen, Listen, address_of, inherited, listen
from nomad_exporter.server.protocol import limited_protocol
from nomad_exporter.server.uvicorn import Listener
from nomad_exporter.web.middleware import with_limit, with_metrics, with_prefix, without_details
from nomad_exporter.web.routes import PROBE_ROUTES, ROUTES, build_routes, responder
from nomad_exporter.web.site import Site

PROBE_SHARE = 1 / 3
"""The share of all connections that is left to probes, if they have addresses of their own."""

GetSite = Callable[[], Site]


def check_telemetry_path(config: ServerConfig) -> None:
    """Raise ConfigError if the path of the metrics is already the path of something else."""
    others = {route.path for route in ROUTES} - {"/", "/metrics"}
    if config.telemetry_path in others:
        raise ConfigError("telemetry_path", f"must not be the path of another page (got {config.telemetry_path!r})")


def open_listeners(
    config: ServerConfig, web: CurrentWebConfig, get_site: GetSite, max_connections: int
) -> list[Listener]:
    """Return the listeners that ``config`` describes. Raises ConfigError if an address cannot be used."""
    probe_connections = round(max_connections * PROBE_SHARE) if config.probe_listen else 0
    main = _open_main(config, web, get_site, max_connections - probe_connections)
    if not config.probe_listen:
        return [main]
    return [main, _open_probes(config, get_site, probe_connections)]


def _open_main(config: ServerConfig, web: CurrentWebConfig, get_site: GetSite, max_connections: int) -> Listener:
    """Return the listener for all pages. Every request passes the functions from the last to the first."""
    routes = build_routes(config.telemetry_path)
    respond = responder(get_site, clock.now, routes)
    respond = with_limit(respond, config.telemetry_path, config.max_requests)
    respond = with_prefix(respond, config.route_prefix)
    respond = Guard(lambda: web.value).protect(respond) if config.web_config_file else respond
    paths = {config.route_prefix + route.path for route in routes}
    respond = with_metrics(respond, paths, get_site().self_metrics, time.monotonic)
    return Listener(
        sockets=_inherit() if config.systemd_socket else _listen("listen", config.listen, config.socket_mode),
        application=request_response(respond),
        protocol=limited_protocol(max_connections),
        get_context=lambda: web.value.context,
    )


def _open_probes(config: ServerConfig, get_site: GetSite, max_connections: int) -> Listener:
    """Return the plain listener for probes, which a kubelet without a certificate or a password can send."""
    respond = responder(get_site, clock.now, PROBE_ROUTES)
    respond = respond if config.probe_details else without_details(respond)
    respond = with_metrics(respond, {route.path for route in PROBE_ROUTES}, get_site().self_metrics, time.monotonic)
    return Listener(
        sockets=_listen("probe_listen", config.probe_listen, config.socket_mode),
        application=request_response(respond),
        protocol=limited_protocol(max_connections),
    )


def _listen(field: str, addresses: Sequence[Listen], mode: int) -> list[socket.socket]:
    try:
        return [listen(address, mode) for address in addresses]
    except CannotListen as error:
        raise ConfigError(field, str(error)) from None


def _inherit() -> list[socket.socket]:
    try:
        sockets = inherited()
    except CannotListen as error:
        problem = f"requires ListenStream= and no Accept=yes in the socket unit: {error}"
        raise ConfigError("systemd_socket", problem) from None
    if not sockets:
        raise ConfigError("systemd_socket", "requires a socket unit: systemd has passed no socket")
    return sockets


def format_address(listening: socket.socket) -> str:
    """Return the address of a socket; its port may have been chosen by the system."""
    return str(address_of(listening))
