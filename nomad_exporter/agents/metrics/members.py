"""Families filled by an answer to ``/v1/agent/members``."""

from __future__ import annotations

from collections import Counter

from nomad_exporter.nomad.models import MEMBER_STATUSES, Member, Members
from nomad_exporter.nomad.sources.members import REGIONS_LIMIT
from nomad_exporter.output.metrics.family import Family, Samples, states


def _count_by_region_and_status(answer: Members) -> Samples:
    """Return the number of members for each region and status, zeros included."""
    numbers = Counter((member.region, member.status) for member in answer.members)
    regions = sorted({member.region for member in answer.members})
    samples = []
    for region in regions[:REGIONS_LIMIT]:
        for status in MEMBER_STATUSES:
            samples.append(((region, status), numbers[region, status]))
    return samples


def _statuses(answer: Members) -> Samples:
    """Return a sample for each member and each possible status. Leave out a member whose status is not known."""
    samples = []
    for member in answer.members:
        for (status,), value in states(member.status or None, MEMBER_STATUSES):
            samples.append(((member.name, status), value))
    return samples


def _info_labels(member: Member) -> tuple[str, ...]:
    return (
        member.name,
        member.id,
        member.address,
        member.region,
        member.datacenter,
        member.build,
        member.raft_version,
        _label_value(member.protocol),
        _label_value(member.delegate),
    )


def _label_value(number: int | None) -> str:
    return "" if number is None else str(number)


FAMILIES: tuple[Family[Members], ...] = (
    Family(
        "nomad_agent_members",
        "Servers known to this server through gossip, by region and status.",
        "members: Status, Tags.region",
        _count_by_region_and_status,
        ("nomad_region", "status"),
    ),
    Family(
        "nomad_agent_member_status",
        "Gossip status of the member: 1 for the current status, 0 for the others.",
        "members: Status",
        _statuses,
        ("member", "status"),
    ),
    Family(
        "nomad_agent_member_info",
        "Gossip metadata of the member; address is its RPC address.",
        "members: Name, Addr, Tags, ProtocolCur, DelegateCur",
        lambda answer: [(_info_labels(member), 1) for member in answer.members],
        ("member", "id", "address", "nomad_region", "datacenter", "build", "raft_version", "protocol", "delegate"),
    ),
)
