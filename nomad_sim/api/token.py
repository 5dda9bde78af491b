"""``/v1/acl/token/self``: what the servers know about the token of a request."""

from __future__ import annotations

from nomad_sim.api.acl import MANAGEMENT, Acl
from nomad_sim.api.forwarding import route_to
from nomad_sim.api.http import ApiRequest, ApiResponse, Pending, error_response, json_response
from nomad_sim.api.region import NEVER, error_reply
from nomad_sim.model.agents import Agent
from nomad_sim.model.world import World


def describe_own_token(acl: Acl, world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the type of the token. No simulated token expires, and every version has the errors of Nomad 1.6."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    if not target.setup.acl:
        return error_response(agent.setup.version, 400, "ACL support disabled")
    capabilities = acl.capabilities(request.token)
    if capabilities is None:
        return error_response(agent.setup.version, 404, "ACL token not found")
    kind = "management" if capabilities == MANAGEMENT else "client"
    return json_response({"SecretID": request.token, "Type": kind, "CreateTime": NEVER}, request)
