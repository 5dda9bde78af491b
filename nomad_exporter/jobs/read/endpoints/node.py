"""``/v1/node/ID``: what a client offers. The list of nodes has neither the attributes nor the meta of a client."""

from __future__ import annotations

import re

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import escape
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder
from nomad_exporter.nomad.session import NomadRequest

_PORT_RANGE = re.compile(r"([0-9]{1,5})(?:\s*-\s*([0-9]{1,5}))?")


class Cpu(Struct, frozen=True, gc=False, rename="pascal"):
    """An amount of CPU, in MHz."""

    cpu_shares: int
    reserved_cores: list[int] | None = None


class MemoryAmount(Struct, frozen=True, gc=False):
    """An amount of memory."""

    megabytes: int = msgspec.field(name="MemoryMB")


class _Disk(Struct, frozen=True, gc=False):
    megabytes: int = msgspec.field(name="DiskMB")


class ClientAddress(Struct, frozen=True, gc=False, rename="pascal"):
    """An address of a client. Its ``alias`` is the name of its host network."""

    address: str
    alias: str
    reserved_ports: str = ""


class _Interface(Struct, frozen=True, gc=False, rename="pascal"):
    addresses: list[ClientAddress] | None = None


class _Network(Struct, frozen=True, gc=False, rename="pascal"):
    mode: str = ""


class _Amounts(Struct, frozen=True, gc=False, rename="pascal"):
    cpu: Cpu
    memory: MemoryAmount
    disk: _Disk


class _Capacity(_Amounts, frozen=True):
    networks: list[_Network] | None = None
    node_networks: list[_Interface] | None = None
    min_dynamic_port: int = 0
    max_dynamic_port: int = 0


class _ReservedPorts(Struct, frozen=True, gc=False, rename="pascal"):
    reserved_host_ports: str = ""


class _Reserved(_Amounts, frozen=True):
    networks: _ReservedPorts = _ReservedPorts()


class _Driver(Struct, frozen=True, gc=False, rename="pascal"):
    detected: bool = False
    healthy: bool = False


class HostVolume(Struct, frozen=True, gc=False, rename="pascal"):
    """A host volume of a client. Only a dynamic volume has an ``id``."""

    id: str = msgspec.field(name="ID", default="")
    read_only: bool = False


class Client(Struct, frozen=True, gc=False, kw_only=True, rename="pascal"):
    """A client that can get allocations."""

    id: str = msgspec.field(name="ID")
    name: str
    datacenter: str
    node_class: str = ""
    node_pool: str | None = None
    """None before Nomad 1.6."""
    attributes: dict[str, str] | None = None
    meta: dict[str, str] | None = None
    drivers: dict[str, _Driver | None] | None = None
    host_volumes: dict[str, HostVolume] | None = None
    node_max_allocs: int = 0
    capacity: _Capacity = msgspec.field(name="NodeResources")
    reserved: _Reserved = msgspec.field(name="ReservedResources")

    @property
    def addresses(self) -> list[ClientAddress]:
        """The addresses on which Nomad hands out ports."""
        return [address for interface in self.capacity.node_networks or () for address in interface.addresses or ()]

    @property
    def network_modes(self) -> set[str]:
        """The modes of the networks that the client can set up, such as ``bridge``."""
        return {network.mode or "host" for network in self.capacity.networks or ()}

    @property
    def dynamic_ports(self) -> range:
        """The ports from which Nomad chooses a dynamic port."""
        return range(self.capacity.min_dynamic_port or 20_000, (self.capacity.max_dynamic_port or 32_000) + 1)

    def reserved_ports(self, address: ClientAddress) -> list[range]:
        """Return the ports of an address that the client's configuration keeps from Nomad."""
        text = f"{self.reserved.networks.reserved_host_ports},{address.reserved_ports}"
        return [range(int(first), int(last or first) + 1) for first, last in _PORT_RANGE.findall(text)]

    def reserves(self, address: ClientAddress, port: int) -> bool:
        """Return whether a port of an address is among the ``reserved_ports``."""
        return any(port in ports for ports in self.reserved_ports(address))

    def has_healthy_driver(self, name: str) -> bool:
        """Return whether the client can run the tasks of a driver."""
        driver = (self.drivers or {}).get(name)
        return driver is not None and driver.detected and driver.healthy


_BODY = BoundedDecoder(Decoder(Client), SMALL_BODY_ENTRIES)


def client_request(node_id: str) -> NomadRequest[Client]:
    """Return the request for a client. It needs ``node:read``."""
    return NomadRequest(f"/v1/node/{escape(node_id)}", lambda reply: _BODY.decode(reply.body))
