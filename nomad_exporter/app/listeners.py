"""The listeners of the web server, and the command with which an operator reaches them.

The main listener serves all paths, with the TLS and the passwords of the web configuration. The optional probe listener
has addresses of its own, and serves only the probes, to everyone.
"""

from __future__ import annotations

import shlex
import socket
import time
from collections.abc import Callable, Sequence

from nomad_exporter.base import clock
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.model import ServerConfig
from nomad_exporter.config.web_current import CurrentWebConfig
from nomad_exporter.http_server.asgi import request_response
from nomad_exporter.http_server.guard import Guard
from nomad_exporter.http_server.listen import CannotListen, Listen, address_of, inherited, listen
from nomad_exporter.http_server.protocol import ConnectionLimits
from nomad_exporter.http_server.server import Listener
from nomad_exporter.nomad.agent import join_host_port
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.middleware import with_limit, with_metrics, with_prefix, without_details
from nomad_exporter.web.responder import responder
from nomad_exporter.web.routes import PROBE_ROUTES, build_routes

PROBE_SHARE = 1 / 3
"""The share of all connections that is reserved for the probe listener, if there is such a listener."""

GetSite = Callable[[], AppState]
"""Returns the current app state. A reload or a round of discovery replaces the app state."""

_WILDCARDS = ("", "0.0.0.0", "::")  # noqa: S104  # Nothing listens here.


def check_telemetry_path(config: ServerConfig) -> None:
    """Raise ConfigError if the path of the metrics is already the path of another route."""
    paths = [route.path for route in build_routes(config.telemetry_path)]
    if paths.count(config.telemetry_path) > 1:
        raise ConfigError("telemetry_path", f"must not be the path of another page (got {config.telemetry_path!r})")


def open_listeners(
    config: ServerConfig, web: CurrentWebConfig, get_app_state: GetSite, max_connections: int
) -> list[Listener]:
    """Return the listeners that ``config`` describes. Raises ConfigError if an address cannot be used."""
    if not config.probe_listen:
        return [_open_main(config, web, get_app_state, max_connections)]
    probe_connections = round(max_connections * PROBE_SHARE)
    main = _open_main(config, web, get_app_state, max_connections - probe_connections)
    probes = _open_probes(config, get_app_state, probe_connections)
    return [main, probes]


def _open_main(config: ServerConfig, web: CurrentWebConfig, get_app_state: GetSite, max_connections: int) -> Listener:
    """Return the listener for all paths."""
    # Each middleware wraps the handler before it. So a request passes them from the bottom to the top.
    routes = build_routes(config.telemetry_path)
    respond = responder(get_app_state, clock.now, routes)
    respond = with_limit(respond, config.telemetry_path, config.max_requests)
    respond = with_prefix(respond, config.route_prefix, config.base_url)
    if config.web_config_file:
        respond = Guard(lambda: web.value).protect(respond)
    paths = {config.route_prefix + route.path for route in routes}
    respond = with_metrics(respond, paths, get_app_state().self_metrics, time.monotonic)
    return Listener(
        sockets=_main_sockets(config),
        application=request_response(respond),
        limits=ConnectionLimits(max_connections),
        get_context=lambda: web.value.context,
    )


def _open_probes(config: ServerConfig, get_app_state: GetSite, max_connections: int) -> Listener:
    """Return the listener for probes. It has no TLS and no passwords, because a kubelet has no credentials."""
    respond = responder(get_app_state, clock.now, PROBE_ROUTES)
    if not config.probe_details:
        respond = without_details(respond)
    paths = {route.path for route in PROBE_ROUTES}
    respond = with_metrics(respond, paths, get_app_state().self_metrics, time.monotonic)
    return Listener(
        sockets=_listen("probe_listen", config.probe_listen, config.socket_mode),
        application=request_response(respond),
        limits=ConnectionLimits(max_connections),
    )


def _main_sockets(config: ServerConfig) -> list[socket.socket]:
    """Return the sockets of the main listener. Raises ConfigError."""
    if config.systemd_socket:
        return _sockets_from_systemd()
    return _listen("listen", config.listen, config.socket_mode)


def _listen(field: str, addresses: Sequence[Listen], mode: int) -> list[socket.socket]:
    """Return a listening socket for each address. Raises a ConfigError about the setting ``field``."""
    try:
        return [listen(address, mode) for address in addresses]
    except CannotListen as error:
        raise ConfigError(field, str(error)) from None


def _sockets_from_systemd() -> list[socket.socket]:
    """Return the sockets that systemd has passed to the process. Raises ConfigError."""
    try:
        sockets = inherited()
    except CannotListen as error:
        problem = f"requires ListenStream= and no Accept=yes in the socket unit: {error}"
        raise ConfigError("systemd_socket", problem) from None
    if not sockets:
        raise ConfigError("systemd_socket", "requires a socket unit: systemd has passed no socket")
    return sockets


def format_address(listening: socket.socket) -> str:
    """Return the address of a socket as text. If port 0 was configured, it has the port that the system chose."""
    return str(address_of(listening))


def curl_command(address: Listen, path: str, *, has_tls: bool) -> str:
    """Return a command for a shell that gets a ``path``, including any route prefix, from a listening ``address``."""
    words = ["curl", "-s"]
    host = join_host_port("localhost" if address.host in _WILDCARDS else address.host, address.port)
    if address.path:
        host = "localhost"
        is_abstract = address.path.startswith("@")
        words += ["--abstract-unix-socket", address.path[1:]] if is_abstract else ["--unix-socket", address.path]
    if has_tls:
        # The request stays on the machine, and the certificate rarely names that address.
        return shlex.join([*words, "--insecure", f"https://{host}{path}"])
    return shlex.join([*words, host + path])
