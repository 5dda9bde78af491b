"""The state of a region: its leader, raft peers, client nodes and autopilot health."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from nomad_sim import go
from nomad_sim.api.filters import matches
from nomad_sim.api.forwarding import RpcError, route_to, route_to_leader, route_to_server
from nomad_sim.api.http import JSON, ApiRequest, ApiResponse, Pending, error_response, json_response
from nomad_sim.api.nodes import node_stub, whole_node
from nomad_sim.model.agents import Agent
from nomad_sim.model.autopilot import ServerStats, is_healthy, member_of
from nomad_sim.model.nodes import Node
from nomad_sim.model.raft import LEADER
from nomad_sim.model.raft_log import VOTER, Peer
from nomad_sim.model.world import World
from nomad_sim.setup import Setup

NODE_PREFIX = "/v1/node/"

NEVER = "0001-01-01T00:00:00Z"

AUTOPILOT_RAFT_PROTOCOL = 3
"""The Raft protocol from which on autopilot reports the health of servers."""

_OLD_RAFT_PROTOCOL = "all servers must have raft_protocol set to 3 or higher to use this endpoint"

NO_STATS = ServerStats(-1e-9, 0, 0)
"""The stats of a server that autopilot has not reached; its last contact is -1 ns."""


def status_leader(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the RPC address of the leader; an empty string if the server knows none."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    leader = world.leader_of(target.name)
    return json_response(leader.setup.rpc_address if leader else "", request)


def status_peers(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the addresses of all servers in the raft configuration."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    return json_response([peer.address for peer in world.server(target.name).raft.log.configuration.peers], request)


def list_regions(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the regions in which gossip knows a server that is alive. This needs neither a token nor a leader."""
    target = route_to_server(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    gossip = world.server(target.name).gossip
    regions = {other.setup.region for other in world.agents.values()}
    return json_response(sorted(region for region in regions if gossip.alive(region)), request)


def raft_configuration(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the servers in the raft configuration, as ``nomad operator raft list-peers`` shows them."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    peers = world.server(target.name).raft.log.configuration.peers
    return json_response({"Index": 0, "Servers": [_raft_server(world, target, peer) for peer in peers]}, request)


def scheduler_configuration(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the main settings of the scheduler, as ``nomad operator scheduler get-config`` shows them."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    settings = {
        "MemoryOversubscriptionEnabled": False,
        "PauseEvalBroker": world.jobs[target.setup.region].is_paused,
        "RejectJobRegistration": False,
        "SchedulerAlgorithm": "binpack",
    }
    return json_response({"KnownLeader": True, "LastContact": 0, "SchedulerConfig": settings}, request)


def _raft_server(world: World, target: Agent, peer: Peer) -> dict[str, Any]:
    leader = world.leader_of(target.name)
    known = member_of(world.server(target.name).gossip, peer)
    return {
        "Address": peer.address,
        "ID": peer.id,
        "Leader": leader is not None and peer.id == leader.setup.raft_id,
        "Node": known.setup.member if known else "(unknown)",
        "RaftProtocol": str(known.setup.version.raft_protocol) if known else "unknown",
        "Voter": peer.suffrage == VOTER,
    }


def list_nodes(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the nodes of the region that match ``prefix`` and ``filter``; with ``per_page``, one page of them."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    nodes = world.nodes[target.setup.region]
    selected = [nodes[id_] for id_ in sorted(nodes) if id_.startswith(request.first("prefix"))]
    if target.setup.version.pages and (expression := request.first("filter")):
        try:
            selected = [node for node in selected if matches(expression, whole_node(node))]
        except ValueError as error:
            return error_response(agent.setup.version, 400, f"failed to read filter expression: {error}")
    page, following = _paginate(selected, request) if target.setup.version.pages else (selected, [])
    response = json_response([node_stub(node) for node in page], request)
    token = {"X-Nomad-Nexttoken": following[0].setup.id} if following else {}
    index = _index_of_list(world, target.setup)
    return replace(response, headers={**query_headers(world, target, index), **token})


def _index_of_list(world: World, server: Setup) -> int:
    """Return the index of the newest write to the table of nodes, or 1 if the table is empty."""
    indexes = [1, world.nodes_index(server.region)]
    if server.version.allocations_move_nodes_index:
        indexes += [node.allocation_index for node in world.nodes[server.region].values()]
    return max(indexes)


def _paginate(nodes: Sequence[Node], request: ApiRequest) -> tuple[Sequence[Node], Sequence[Node]]:
    """Return the nodes of the requested page, which begins at the ID ``next_token``, and those after it."""
    rest = [node for node in nodes if node.setup.id >= request.first("next_token")]
    size = request.first("per_page")
    end = int(size) if size.isdecimal() and int(size) else len(rest)
    return rest[:end], rest[end:]


def read_node(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the client node whose ID follows ``NODE_PREFIX`` in the path."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    node = world.nodes[target.setup.region].get(request.path.removeprefix(NODE_PREFIX))
    if node is None:
        return error_response(agent.setup.version, 404, "node not found")
    return replace(json_response(whole_node(node), request), headers=query_headers(world, target, node.modify_index))


def query_headers(world: World, server: Agent, index: int) -> dict[str, str]:
    """Return the headers with which a server answers a query of its state store."""
    raft = world.server(server.name).raft
    since = 0.0 if raft.state == LEADER or raft.last_contact is None else world.now - raft.last_contact
    return {
        "X-Nomad-Index": str(index),
        "X-Nomad-Knownleader": "true" if world.leader_of(server.name) else "false",
        "X-Nomad-Lastcontact": str(int(since * 1000)),
    }


def autopilot_health(world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the health of each server according to the leader; the status is 429 unless all are healthy."""
    target = route_to_leader(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    if min(server.setup.version.raft_protocol for server in world.servers()) < AUTOPILOT_RAFT_PROTOCOL:
        return error_response(agent.setup.version, 500, _OLD_RAFT_PROTOCOL)
    peers = world.server(target.name).raft.log.configuration.peers
    servers = [_server_health(world, target, peer) for peer in peers]
    healthy = all(server["Healthy"] for server in servers)
    voters = sum(server["Voter"] for server in servers)
    healthy_voters = sum(server["Voter"] and server["Healthy"] for server in servers)
    body: dict[str, Any] = {"FailureTolerance": max(0, healthy_voters - voters // 2 - 1), "Healthy": healthy}
    if agent.setup.version.autopilot_leader:
        body |= {"Leader": target.setup.raft_id, "Voters": [server["ID"] for server in servers if server["Voter"]]}
    response = json_response({**body, "Servers": servers}, request)
    if healthy:
        return response
    return ApiResponse(429, response.body, JSON if agent.setup.version.unhealthy_has_content_type else None)


def error_reply(agent: Agent, target: RpcError | Pending) -> ApiResponse | Pending:
    """Return the reply to a request that has not reached a server."""
    return target if isinstance(target, Pending) else error_response(agent.setup.version, 500, target.text)


def _server_health(world: World, leader: Agent, peer: Peer) -> dict[str, Any]:
    server = world.server(leader.name)
    known = member_of(server.gossip, peer)
    since = server.autopilot.healthy_since.get(peer.id)
    stats = server.autopilot.stats.get(peer.id, NO_STATS)
    return {
        "ID": peer.id,
        "Name": known.setup.member if known else "(unknown)",
        "Address": peer.address,
        "SerfStatus": known.status if known else "none",
        "Version": known.setup.version.build if known else "",
        "Leader": peer.id == server.raft.local_id,
        "LastContact": go.duration(stats.last_contact),
        "LastTerm": stats.last_term,
        "LastIndex": stats.last_index,
        "Healthy": is_healthy(server.autopilot, server.raft, server.gossip, peer),
        "Voter": peer.suffrage == VOTER,
        "StableSince": NEVER if since is None else go.rfc3339(since),
    }
