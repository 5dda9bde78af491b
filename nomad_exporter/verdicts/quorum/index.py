"""The index of what the views of a Raft group report about each server."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.nomad.models import AutopilotServer, Member, Members, RaftServer, ServerKey, member_keys, server_key
from nomad_exporter.verdicts.quorum.group import RaftGroup, credible_views
from nomad_exporter.verdicts.quorum.view import UnseenServer, View


@dataclass(frozen=True, slots=True)
class Index:
    """What the views of a cluster report about servers, so that no voter is compared with every view or member."""

    names: Mapping[ServerKey, str]
    views: Mapping[ServerKey, Sequence[View]]
    """The views by what can identify their servers."""
    alive: frozenset[ServerKey] | None
    """The members that are alive for each healthy server; None if none of these reports its members."""
    alive_for_some: frozenset[ServerKey]
    """The members that are alive for at least one of them."""
    present_for_some: frozenset[ServerKey]
    """The members that at least one of them reports and that have not left."""
    confirmed: frozenset[str] | None
    """The IDs of the healthy voters in each autopilot answer from a healthy server; None if there is no answer."""
    warned: frozenset[str]
    """The IDs of the unhealthy servers in any of these answers."""
    repeated: frozenset[str]
    """The IDs of the servers of which one of these answers proves nothing."""
    has_unidentified: bool
    """Whether a voter that is not monitored under its own name may be one of the monitored agents."""
    unseen: Mapping[ServerKey, UnseenServer]
    """The monitored servers without a view, by what can identify them."""

    def name(self, server: RaftServer) -> str:
        """Return the server's name as a monitored agent, else its name in gossip, else its address."""
        if unseen := self.unseen_server(server):
            return unseen.agent
        return self.names.get(server_key(server), server.address)

    def views_of(self, server: RaftServer) -> Sequence[View]:
        """Return the views of ``server``."""
        return self.views.get(server_key(server), ())

    def unseen_server(self, server: RaftServer) -> UnseenServer | None:
        """Return what discovery knows of ``server``; None if the server has a view, or was not discovered."""
        return None if self.views_of(server) else self.unseen.get(server_key(server))

    def views_at_address_of(self, server: RaftServer) -> Sequence[View]:
        """Return the views of ``server``, and of another server that has taken over its address; some of them twice."""
        return *self.views.get(("address", server.address), ()), *self.views.get(("id", server.id), ())


def build_index(cluster: RaftGroup, has_unidentified: bool, unseen: Iterable[UnseenServer]) -> Index:
    """Return what the views of a cluster report; ``has_unidentified`` and ``unseen`` are as in ``Index``."""
    healthy = [view for view in credible_views(cluster) if view.is_healthy]
    alive = [_member_keys(view.gossip, lambda status: status == "alive") for view in healthy if view.gossip]
    present = [_member_keys(view.gossip, lambda status: status != "left") for view in healthy if view.gossip]
    autopilot = [{server.id: server for server in view.autopilot.servers} for view in healthy if view.autopilot]
    return Index(
        names=dict(reversed([(key, name) for member, name in _named_members(cluster) for key in member_keys(member)])),
        views=_by_server(cluster),
        alive=frozenset.intersection(*alive) if alive else None,
        alive_for_some=frozenset().union(*alive),
        present_for_some=frozenset().union(*present),
        confirmed=frozenset.intersection(*map(_healthy_voters, autopilot)) if autopilot else None,
        warned=frozenset(server.id for known in autopilot for server in known.values() if not server.healthy),
        repeated=frozenset().union(*(view.repeated for view in healthy if view.autopilot)),
        has_unidentified=has_unidentified,
        unseen={key: server for server in unseen for key in server.keys},
    )


def _by_server(cluster: RaftGroup) -> Mapping[ServerKey, Sequence[View]]:
    views: dict[ServerKey, list[View]] = defaultdict(list)
    for view in cluster:
        for key in member_keys(view.agent_self.member) if view.agent_self.member else ():
            views[key].append(view)
    return views


def _healthy_voters(servers: Mapping[str, AutopilotServer]) -> frozenset[str]:
    return frozenset(server.id for server in servers.values() if server.healthy and server.voter)


def _named_members(cluster: RaftGroup) -> Iterator[tuple[Member, str]]:
    """Yield each member with a name of its server; the name of a monitored agent comes before those in gossip."""
    yield from ((view.agent_self.member, view.agent) for view in cluster if view.agent_self.member)
    yield from ((member, member.name) for view in cluster for member in view.members)


def _member_keys(gossip: Members, has_status: Callable[[str], bool]) -> frozenset[ServerKey]:
    return frozenset(key for member in gossip.members if has_status(member.status) for key in member_keys(member))
