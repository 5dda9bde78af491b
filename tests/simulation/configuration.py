"""What the operator writes into the exporter's configuration, and how the real loader reads it."""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from functools import lru_cache
from ipaddress import ip_address, ip_network
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from nomad_exporter.config.load import load_config
from nomad_exporter.config.model import Config
from nomad_exporter.config.parsers import agent_url
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import SETTINGS
from tests.simulation.datacenter import Datacenter
from tests.simulation.machines import BALANCER, OTHER_NETWORK, OUTSIDE_NETWORK, OWN_NETWORK, address_of
from tests.support.settings import DEFAULTS
from tests.support.sim_requests import MONITOR

NARROW_ALLOW = (f"{OWN_NETWORK}.0/24", f"{OTHER_NETWORK}.0/24")
WIDE_ALLOW = (*NARROW_ALLOW, f"{OUTSIDE_NETWORK}.0/24")

OWN_NAME = "s1"
"""The name of the server beside which the exporter runs, in the layouts that have one."""


class Entry(NamedTuple):
    """An agent that the configuration names."""

    name: str
    address: str
    is_client: bool = False


@dataclass(frozen=True, slots=True)
class Configuration:
    """The exporter's configuration. Addresses are host and port. All intervals are the defaults."""

    has_token: bool
    listed: tuple[Entry, ...] = ()
    seeds: tuple[str, ...] = ()
    allow: tuple[str, ...] = NARROW_ALLOW
    is_beside_server: bool = False
    revision: int = 0
    """A label of all agents, so that a reload can change them without changing their addresses."""

    def listed_address(self, name: str) -> str | None:
        """Return the address under which a name is listed, or None."""
        return next((entry.address for entry in self.listed if entry.name == name), None)

    def trusts(self, host: str) -> bool:
        """Return whether the token may be sent to a host."""
        named = [*self.seeds, *(entry.address for entry in self.listed)]
        if any(address.startswith(f"{host}:") for address in named):
            return True
        return bool(self.seeds) and _is_in_networks(host, self.allow)


@lru_cache
def _is_in_networks(host: str, networks: tuple[str, ...]) -> bool:
    return any(ip_address(host) in ip_network(network) for network in networks)


def up_to_date(configuration: Configuration, datacenter: Datacenter) -> Configuration:
    """Return the configuration with the present names and addresses of the agents."""
    layout = datacenter.history.layout
    named = datacenter.named()
    if layout == "listed":
        listed = (Entry(name, address_of(agent.setup), not agent.server) for name, agent in named.items())
        return replace(configuration, listed=tuple(listed))
    if layout == "balancer seed":
        return replace(configuration, seeds=(BALANCER,))
    if layout.startswith("beside server"):
        own = named[OWN_NAME] if layout == "beside server" else datacenter.world.agents[OWN_NAME]
        address = address_of(own.setup)
        return replace(configuration, listed=(Entry(OWN_NAME, address),), seeds=(address,), is_beside_server=True)
    clients = [agent for agent in datacenter.agents() if not agent.server]
    candidates = clients if layout == "client seed" else datacenter.servers()
    seeds = candidates[: 2 if layout == "two seeds" else 1]
    return replace(configuration, seeds=tuple(address_of(agent.setup) for agent in seeds))


@lru_cache(256)
def load(configuration: Configuration) -> Config:
    """Return what the exporter makes of a configuration: of flags beside a server, and otherwise of a file."""
    if configuration.is_beside_server:
        environment = {"NOMAD_TOKEN": MONITOR} if configuration.has_token else {}
        return _load(_flags(configuration), environment, None)
    with TemporaryDirectory() as directory:
        file = Path(directory, "fleet.yml")
        file.write_text(json.dumps(_document(configuration)))
        return load_file(file)


def load_file(file: Path) -> Config:
    """Return what the exporter makes of a configuration file, without flags or environment variables."""
    return _load({}, {}, file)


def _load(flags: dict[str, Any], environment: dict[str, str], file: Path | None) -> Config:
    raw = RawSettings(
        values={**DEFAULTS, **flags},
        flags=frozenset(flags),
        defaults=frozenset(SETTINGS.keys() - flags.keys()),
        environment=environment,
        file=file,
    )
    return load_config(raw, "exporter", lambda agent: agent.name)


def _flags(configuration: Configuration) -> dict[str, Any]:
    return {
        "address": agent_url(f"http://{configuration.seeds[0]}"),
        "agent_name": OWN_NAME,
        "discover": True,
        "servers_only": True,
        "allow": tuple(map(ip_network, configuration.allow)),
    }


def _document(configuration: Configuration) -> dict[str, Any]:
    defaults: dict[str, Any] = {"labels": {"revision": f"r{configuration.revision}"}}
    if configuration.has_token:
        defaults["token"] = MONITOR
    if configuration.seeds:
        seeds = [{"address": f"http://{seed}", "allow": configuration.allow} for seed in configuration.seeds]
        return {"defaults": defaults, "discover": seeds}
    agents = [
        {"name": entry.name, "address": f"http://{entry.address}", **({"role": "client"} if entry.is_client else {})}
        for entry in configuration.listed
    ]
    return {"defaults": defaults, "agents": agents}
