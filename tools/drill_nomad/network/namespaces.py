"""A network with no way out, in which each machine is a network namespace with a firewall of its own.

The namespaces have no names and no mounts. Linux removes each namespace with its last process and its last open file.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import subprocess
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from pathlib import Path

from tools.drill_nomad.agents import Ports
from tools.drill_nomad.cluster import DrillError, find_program
from tools.drill_nomad.network.faults import Block, Traffic

SUBNET = IPv4Network("192.0.2.0/24")
"""Reserved for documentation, so no real machine has one of these addresses."""

_DRILL_HOST = SUBNET[254]

_LIBC = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWNET = 0x40000000
_OWN_NAMESPACE = Path("/proc/thread-self/ns/net")

_CHAIN = "ip drill faults"


class Network:
    """Machines at one bridge. The drill itself is at the bridge, and no fault touches its traffic."""

    def __init__(self, hosts: Mapping[str, str], launchers: Mapping[str, Sequence[str]]) -> None:
        self.launchers = launchers
        """For each machine, the beginning of a command that runs a program there."""
        self.blocks: frozenset[Block] = frozenset()
        self._hosts = hosts

    def block(self, blocks: Iterable[Block], ports: Ports) -> None:
        """Add blocks to the firewalls of their targets."""
        for block in blocks:
            connections = ""
            if block.traffic is Traffic.OPEN_CONNECTIONS:
                connections = ", ".join(self._connections(block))
                if not connections:
                    continue
            rule = block.traffic.value.format(ports=ports, connections=connections)
            source = self._hosts[block.source]
            _run(*self.launchers[block.target], "nft", f"add rule {_CHAIN} ip saddr {source} {rule}")
            self.blocks |= {block}

    def repair(self) -> None:
        """Remove all blocks."""
        for launcher in self.launchers.values():
            _run(*launcher, "nft", f"flush chain {_CHAIN}")
        self.blocks = frozenset()

    def _connections(self, block: Block) -> Iterator[str]:
        """Yield the port at the source and the port at the target of each connection, as nftables joins them."""
        command = ("ss", "--no-header", "--tcp", "--numeric", "state", "established", "dst", self._hosts[block.source])
        for line in _run(*self.launchers[block.target], *command).splitlines():
            target_port, source_port = (address.rpartition(":")[2] for address in line.split()[2:4])
            yield f"{source_port} . {target_port}"


def require_namespaces() -> None:
    """Raise ``DrillError`` unless this process can create a network with firewalls."""
    if os.geteuid() != 0:
        raise DrillError(f"the user must be root to create network namespaces (got the user ID {os.geteuid()})")
    for program in ("nft", "ip", "ss", "nsenter"):
        find_program(program)
    with closed_network({"trial": str(SUBNET[1])}):
        pass


@contextlib.contextmanager
def closed_network(hosts: Mapping[str, str]) -> Iterator[Network]:
    """Move this thread into a new network within the block. ``hosts`` has each machine's address in ``SUBNET``.

    The threads and processes that this thread starts within the block are in that network, too.
    """
    with _new_namespace(), contextlib.ExitStack() as open_files:
        _run("ip", "link", "add", "switch", "type", "bridge")
        _set_address((), "switch", str(_DRILL_HOST))
        launchers = {}
        for machine, host in hosts.items():
            with _new_namespace():
                namespace = open_files.enter_context(_OWN_NAMESPACE.open("rb"))
                _run("nft", f"add table ip drill; add chain {_CHAIN} {{ type filter hook input priority 0; }}")
            path = f"/proc/{os.getpid()}/fd/{namespace.fileno()}"
            launchers[machine] = ("nsenter", f"--net={path}")
            _run("ip", "link", "add", "name", machine, "type", "veth", "peer", "name", "eth0", "netns", path)
            _run("ip", "link", "set", "dev", machine, "master", "switch", "up")
            _set_address(launchers[machine], "eth0", host)
        yield Network(hosts, launchers)


@contextlib.contextmanager
def _new_namespace() -> Iterator[None]:
    """Move this thread into a network namespace that has only loopback within the block."""
    with _OWN_NAMESPACE.open("rb") as former:
        if _LIBC.unshare(_CLONE_NEWNET):
            error = os.strerror(ctypes.get_errno())
            raise DrillError(f"root must have CAP_SYS_ADMIN, as in a container with --privileged (got {error})")
        try:
            _run("ip", "link", "set", "dev", "lo", "up")
            yield
        finally:
            if _LIBC.setns(former.fileno(), _CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "cannot return to the former network namespace")


def _set_address(launcher: Sequence[str], device: str, host: str) -> None:
    _run(*launcher, "ip", "address", "add", f"{host}/{SUBNET.prefixlen}", "dev", device)
    _run(*launcher, "ip", "link", "set", "dev", device, "up")


def _run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise DrillError(f"`{' '.join(command)}` has failed: {done.stderr.strip()}")
    return done.stdout
