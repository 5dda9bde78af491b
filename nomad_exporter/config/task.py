"""Inside a Nomad task: the exporter monitors the agent that runs the task, unless another address is set."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import SETTINGS, TASK_ADDRESS
from nomad_exporter.nomad.agent import Agent

GetNodeName = Callable[[Agent], str]
"""Requests the node name of an agent. Returns an empty text if the agent does not answer."""

NO_NODE_NAME = "agent did not report its node name, using the name of this host until a restart"


def is_task_agent(raw: RawSettings) -> bool:
    """Return whether the address of the agent is the socket that Nomad has passed to the task."""
    return raw.origin("address") == TASK_ADDRESS


def with_workload_identity(agent: Agent, environment: Mapping[str, str]) -> Agent:
    """Return ``agent`` with the token file of the task's workload identity, unless the agent has a token file."""
    secrets_dir = environment.get("NOMAD_SECRETS_DIR")
    if not secrets_dir or agent.credentials.token_file is not None:
        return agent
    # Nomad can replace the token while the task runs, so the file is better than the variable NOMAD_TOKEN.
    token_file = Path(secrets_dir, "nomad_token")
    if not os.path.isfile(token_file):
        return agent
    return replace(agent, credentials=replace(agent.credentials, token_file=token_file))


def request_valid_name(agent: Agent, get_node_name: GetNodeName) -> str:
    """Return the node name that ``agent`` reports, or an empty text if ``--nomad.agent-name`` would not accept it."""
    reported = get_node_name(agent)
    try:
        return str(SETTINGS["agent_name"].parse(reported))
    except ValueError:
        return ""
