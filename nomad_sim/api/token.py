"""``/v1/acl/``: what the servers know about the token of a request. Each token has one policy, and no role."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any

from nomad_sim.api.acl import ALL_NAMESPACES, MANAGEMENT, Acl, Capabilities
from nomad_sim.api.forwarding import route_to
from nomad_sim.api.http import ApiRequest, ApiResponse, Pending, error_response, json_response
from nomad_sim.api.region import NEVER, error_reply
from nomad_sim.model.agents import Agent
from nomad_sim.model.world import World

POLICY_PREFIX = "/v1/acl/policy/"

POLICY_NAME = "monitoring"


def describe_own_token(acl: Acl, world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the type and the policy of the token. No simulated token expires."""

    def describe(capabilities: Capabilities) -> Mapping[str, Any]:
        description = {"SecretID": request.token, "CreateTime": NEVER}
        if capabilities == MANAGEMENT:
            return {**description, "Type": "management", "Policies": None}
        return {**description, "Type": "client", "Policies": [POLICY_NAME]}

    return _answer(acl, world, agent, request, describe)


def read_own_policy(acl: Acl, world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Return the policy of the token, whatever name the request has."""
    return _answer(acl, world, agent, request, lambda held: {"Name": POLICY_NAME, "RulesJSON": _rules(held)})


def _answer(
    acl: Acl, world: World, agent: Agent, request: ApiRequest, body_of: Callable[[Capabilities], Mapping[str, Any]]
) -> ApiResponse | Pending:
    """Respond with a body about the capabilities of the token. Every version has the errors of Nomad 1.6."""
    target = route_to(world, agent, request)
    if not isinstance(target, Agent):
        return error_reply(agent, target)
    if not target.setup.acl:
        return error_response(agent.setup.version, 400, "ACL support disabled")
    capabilities = acl.capabilities(request.token)
    if capabilities is None:
        return error_response(agent.setup.version, 404, "ACL token not found")
    return json_response(body_of(capabilities), request)


def _rules(capabilities: Capabilities) -> Mapping[str, Any]:
    rules: dict[str, Any] = {}
    by_namespace = defaultdict(list)
    # In this order, "write" replaces "read".
    for capability in sorted(capabilities):
        if ":" in capability:
            block, disposition = capability.split(":")
            rules[block.capitalize()] = {"Policy": disposition}
        else:
            namespace, _, name = capability.rpartition("/")
            by_namespace[namespace or ALL_NAMESPACES].append(name)
    rules["Namespaces"] = [{"Name": name, "Policy": "", "Capabilities": held} for name, held in by_namespace.items()]
    return rules
