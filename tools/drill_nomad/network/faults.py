"""The faults of the network, each as the traffic that machines no longer receive."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import Enum
from typing import NamedTuple

EXPORTER = "exporter"
"""The name of the exporter's machine."""


class Traffic(Enum):
    """What a machine does not receive. The value is the end of a rule of nftables."""

    ALL = "drop"
    HTTP = "tcp dport {ports.http} drop"
    HTTP_WITH_RESET = "tcp dport {ports.http} reject with tcp reset"
    RPC = "tcp dport {ports.rpc} drop"
    NEW_RPC = "tcp dport {ports.rpc} tcp flags & (syn | ack) == syn drop"
    GOSSIP = "meta l4proto {{ tcp, udp }} th dport {ports.serf} drop"
    SOME_PACKETS = "numgen random mod 100 < 30 drop"
    LARGE_PACKETS = "meta length > 1400 drop"
    OPEN_CONNECTIONS = "tcp sport . tcp dport {{ {connections} }} drop"
    """The connections that exist when the fault begins, as behind a NAT that has lost its table."""


class Block(NamedTuple):
    """Traffic from one machine that does not arrive at another machine."""

    source: str
    target: str
    traffic: Traffic


Machines = Sequence[str]


def one_way(sources: Machines, targets: Machines, traffic: Traffic = Traffic.ALL) -> list[Block]:
    """Return the blocks from each source to each other target."""
    return [Block(source, target, traffic) for source in sources for target in targets if source != target]


def both_ways(one_side: Machines, other_side: Machines, traffic: Traffic = Traffic.ALL) -> list[Block]:
    """Return the blocks between two sides."""
    return one_way(one_side, other_side, traffic) + one_way(other_side, one_side, traffic)


class Group(Enum):
    """The servers that a fault can hit."""

    ONE = "any one server"
    TWO = "any two servers"
    LEADER = "the leader"
    FOLLOWERS = "all followers"
    MINORITY = "the largest minority"
    MAJORITY = "a majority, but not all servers"
    ALL = "all servers"


class Fault(NamedTuple):
    """A kind of fault."""

    name: str
    group: Group
    blocks: Callable[[Machines, Machines], list[Block]]
    """Takes the servers that the fault hits, and the other servers."""


def _split_in_three(servers: Machines, _: Machines) -> list[Block]:
    first, second, third = (servers[start::3] for start in range(3))
    return both_ways(first, [*second, *third]) + both_ways(second, third)


OUTAGES = (
    Fault("no-majority", Group.ALL, _split_in_three),
    Fault("rpc-closed-everywhere", Group.ALL, lambda hit, _: one_way(hit, hit, Traffic.RPC)),
    Fault("large-packets-lost-everywhere", Group.ALL, lambda hit, _: one_way(hit, hit, Traffic.LARGE_PACKETS)),
)
"""The faults with which no write can succeed."""

_BETWEEN_SERVERS = (
    Fault("isolated", Group.ONE, both_ways),
    Fault("two-isolated", Group.TWO, both_ways),
    Fault("link-cut", Group.TWO, lambda hit, _: one_way(hit, hit)),
    Fault("link-cut-one-way", Group.TWO, lambda hit, _: one_way(hit[:1], hit[1:])),
    Fault("followers-cut-apart", Group.FOLLOWERS, lambda hit, _: one_way(hit, hit)),
    Fault("receives-nothing", Group.ONE, lambda hit, others: one_way(others, hit)),
    Fault("rpc-closed", Group.ONE, lambda hit, others: one_way(others, hit, Traffic.RPC)),
    Fault("rpc-of-leader-closed", Group.LEADER, lambda hit, others: one_way(others, hit, Traffic.RPC)),
    Fault("no-new-rpc-connections", Group.ALL, lambda hit, _: one_way(hit, hit, Traffic.NEW_RPC)),
    Fault("gossip-closed", Group.ONE, lambda hit, others: one_way(others, hit, Traffic.GOSSIP)),
    Fault("packets-lost", Group.ONE, lambda hit, others: both_ways(hit, others, Traffic.SOME_PACKETS)),
    Fault("large-packets-lost", Group.ONE, lambda hit, others: both_ways(hit, others, Traffic.LARGE_PACKETS)),
)

_WITH_EXPORTER = (
    Fault("http-dropped", Group.ONE, lambda hit, _: one_way([EXPORTER], hit, Traffic.HTTP)),
    Fault("http-rejected", Group.ONE, lambda hit, _: one_way([EXPORTER], hit, Traffic.HTTP_WITH_RESET)),
    Fault("most-http-dropped", Group.MAJORITY, lambda hit, _: one_way([EXPORTER], hit, Traffic.HTTP)),
    Fault("most-http-rejected", Group.MAJORITY, lambda hit, _: one_way([EXPORTER], hit, Traffic.HTTP_WITH_RESET)),
    Fault("exporter-with-minority", Group.MINORITY, lambda hit, others: both_ways([EXPORTER, *hit], others)),
    Fault("minority-cut-off", Group.MINORITY, lambda hit, others: both_ways(hit, [EXPORTER, *others])),
    Fault("exporter-loses-packets", Group.MAJORITY, lambda hit, _: both_ways([EXPORTER], hit, Traffic.SOME_PACKETS)),
    Fault("large-answers-lost", Group.MAJORITY, lambda hit, _: one_way(hit, [EXPORTER], Traffic.LARGE_PACKETS)),
    Fault(
        "connections-forgotten",
        Group.ONE,
        lambda hit, others: both_ways(hit, [EXPORTER, *others], Traffic.OPEN_CONNECTIONS),
    ),
)

PARTIAL_FAULTS = (*_BETWEEN_SERVERS, *_WITH_EXPORTER)

FAULTS = (*OUTAGES, *PARTIAL_FAULTS)
