"""How Prometheus and people reach the exporter."""

from __future__ import annotations

from dataclasses import dataclass

import click

from nomad_exporter.config.model import ServerConfig
from nomad_exporter.nomad.agent import advertised_address, join_host_port

ADDRESS_FLAG = "--exporter-address"

_LOOPBACK_OF_WILDCARD = {"": "localhost", "0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104  # Nothing listens here.


@dataclass(frozen=True, slots=True, kw_only=True)
class Endpoint:
    """The exporter's web server, as Prometheus sees it."""

    scheme: str
    address: str
    """``host:port``."""
    route_prefix: str
    metrics_path: str
    """The whole path of the metrics, including the ``route_prefix``."""
    user: str
    """The user for basic authentication, or an empty text if no password is required."""
    external_url: str
    """The URL at which people reach the exporter, or an empty text if they use the same address as Prometheus."""

    @property
    def url(self) -> str:
        """The URL that all paths start with, without a slash at its end."""
        return f"{self.scheme}://{self.address}{self.route_prefix}"

    @property
    def port(self) -> int:
        """The port of the address."""
        return int(self.address.rpartition(":")[2])

    @property
    def is_local(self) -> bool:
        """Whether the address works only on the exporter's own machine."""
        address = advertised_address("http", self.address)
        return address is not None and address.is_local


def parse_address(text: str) -> str:
    """Return the ``host:port`` in ``text``. Raises ValueError unless the text names one machine and a port."""
    address = advertised_address("http", text)
    if address is None:
        raise ValueError("must be a host and a port, such as exporter.example.org:9441")
    return address.host_port


def find_endpoint(server: ServerConfig, address: str | None) -> Endpoint:
    """Return the endpoint of an exporter with these settings. Without an ``address``, use the first TCP listener.

    Raises UsageError if no address is known, and ConfigError or DocumentError for a wrong web configuration file.
    """
    # Imported here, because the TLS library would slow down --help.
    from nomad_exporter.config.web_current import load_web_config

    web = load_web_config(server.web_config_file)
    return Endpoint(
        scheme="https" if web.context else "http",
        address=address or _listen_address(server),
        route_prefix=server.route_prefix,
        metrics_path=server.route_prefix + server.telemetry_path,
        user=next(iter(web.users), ""),
        external_url=server.external_url,
    )


def _listen_address(server: ServerConfig) -> str:
    with_port = [listen for listen in server.listen if listen.port]
    if server.systemd_socket or not with_port:
        raise click.UsageError(f"{ADDRESS_FLAG} is required, because the settings name no TCP port of the exporter")
    listen = with_port[0]
    host = _LOOPBACK_OF_WILDCARD.get(listen.host, listen.host)
    return join_host_port(host, listen.port)
