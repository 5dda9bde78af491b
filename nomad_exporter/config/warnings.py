"""Warnings: settings that are valid, but hardly what the user meant. Each is one line that names the source."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches

from nomad_exporter.config.file import AgentEntries
from nomad_exporter.config.parsers import agent_url
from nomad_exporter.config.settings import FILE_VARIABLE, PREFIX, SETTINGS, Settings
from nomad_exporter.nomad.agent import Address, Agent, Credentials
from nomad_exporter.verdicts.verdict import format_list

_MEANT: Mapping[str, str] = {
    FILE_VARIABLE: FILE_VARIABLE,
    **{setting.own_variable: setting.variables[0] for setting in SETTINGS.values()},
}
"""The variable to set, by the exporter's own variable of each setting: for a secret, which has none, Nomad's."""

_OF_SERVICE = re.compile(r"(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)")
"""What follows the prefix in the variables that Kubernetes sets for a service called nomad-exporter, or so."""


def variable_warnings(environment: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each variable of the exporter that no setting has, with the variable that is meant."""
    for name, value in environment.items():
        # NOMAD_EXPORTER_PORT is a URL if Kubernetes has set it, and a number if a user meant to set the port.
        is_of_service = bool(_OF_SERVICE.fullmatch(name.removeprefix(PREFIX))) or (
            name.endswith("_PORT") and "://" in value
        )
        if name.startswith(PREFIX) and _MEANT.get(name) != name and not is_of_service:
            # Without the common prefix, which would make all names similar.
            known = {other.removeprefix(PREFIX): variable for other, variable in _MEANT.items()}
            found = get_close_matches(name.removeprefix(PREFIX), known, 1, 0.7)
            hint = f", did you mean {known[found[0]]}?" if found else ""
            yield f"{name} is ignored: unknown variable{hint}"


def default_agent_warnings(settings: Settings, origins: Callable[[str], list[str]]) -> Iterator[str]:
    """Yield warnings about the URLs of the default agent; ``origins`` returns what has set a field."""
    if not settings.address.has_port:
        yield f"{''.join(origins('address')[:1])} {_no_port(settings.address.address)}"
    urls = {"address": settings.address, "proxy": settings.proxy}
    for field, instead in (("address", "NOMAD_HTTP_AUTH"), ("proxy", SETTINGS["proxy"].own_variable)):
        if (url := urls[field]) and url.user_info and (flag := origins(field)[0]).startswith("-"):
            yield f"{flag} has a password, which other users can see in the arguments; set {instead} instead"


_PORTS_OF_SCHEMES = {80, 443}
"""The port of an agent whose URL has none, which is rarely written."""


def file_warnings(listed: Sequence[AgentEntries], agents: Sequence[Agent]) -> Iterator[str]:
    """Yield warnings about the ``agents`` that a file lists with these entries."""
    first: dict[Address, Agent] = {}
    for entries, agent in zip(listed, agents, strict=True):
        node, address = entries["address"], agent.address
        if address.port in _PORTS_OF_SCHEMES and not agent_url(node.text()).has_port:
            yield node.describe(_no_port(address))
        if first.setdefault(address, agent) is not agent:
            yield node.describe(f"is also the address of {first[address].name}: one agent is polled and counted twice")


def exposure_warnings(agents: Sequence[Agent]) -> Iterator[str]:
    """Yield a warning for each way in which others could read the token or the password of some agents."""
    for problem, is_exposed in _EXPOSURES.items():
        names = [agent.name for agent in agents if agent.credentials != Credentials() and is_exposed(agent)]
        if names:
            yield f"token or password for {format_list(names)} {problem}"


_EXPOSURES: Mapping[str, Callable[[Agent], bool]] = {
    "is sent over plain HTTP to another machine; use https": lambda agent: (
        agent.address.scheme == "http" and not agent.address.is_local
    ),
    "is sent to any server, as skip_verify is set; set ca_file instead": lambda agent: (
        agent.address.scheme == "https" and agent.tls.skip_verify
    ),
}


def _no_port(address: Address) -> str:
    return f"has no port, using {address.port}; the default port of Nomad is 4646"
