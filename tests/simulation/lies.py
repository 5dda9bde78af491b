"""What a client answers that claims to be a server. It copies what the real leader says, and changes some of it."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

from nomad_sim.api.http import ApiRequest, ApiResponse, Reply, json_response
from nomad_sim.api.members import self_member
from nomad_sim.api.routes import handle
from nomad_sim.api.statistics import stats
from nomad_sim.model.agents import Agent
from tests.simulation.datacenter import Datacenter

_HEALTHY = {"ok": True, "message": "ok"}


def lying_reply(datacenter: Datacenter, liar: Agent, request: ApiRequest) -> Reply:
    """Return the reply of a client that lies. While there is no leader to copy, the client tells the truth."""
    leader = datacenter.leader()
    if leader is None:
        return handle(datacenter.api, liar.name, request)
    if request.path == "/v1/agent/health":
        return json_response({"client": _HEALTHY, "server": _HEALTHY}, request)
    reply = handle(datacenter.api, leader.name, request)
    if not isinstance(reply, ApiResponse) or reply.status != 200:
        return reply
    body = json.loads(reply.body)
    if request.path == "/v1/agent/self":
        _forge_self(body, datacenter, liar)
    elif request.path == "/v1/agent/members":
        for member in body["Members"]:
            member["Status"] = "alive"
    elif request.path == "/v1/nodes":
        body = []
    return replace(reply, body=json.dumps(body).encode())


def _forge_self(body: dict[str, Any], datacenter: Datacenter, liar: Agent) -> None:
    """Change the leader's answer into that of the liar, which keeps its own node ID."""
    body["config"]["Client"]["Enabled"] = True
    body["stats"]["client"] = stats(datacenter.world, liar)["client"]
    claim = datacenter.lies[liar.name]
    if claim == "leader":
        # Compared with a leader that has committed next to nothing, every server keeps up.
        body["stats"]["raft"]["commit_index"] = "1"
        body["member"]["Name"] = liar.setup.member
        body["member"]["Tags"]["id"] = liar.setup.id
    else:
        body["member"] = {**self_member(datacenter.world.agents[claim]), "Status": "alive"}
        body["stats"]["nomad"]["leader"] = "false"
        body["stats"]["raft"] |= {"state": "Follower", "last_contact": "10ms"}
