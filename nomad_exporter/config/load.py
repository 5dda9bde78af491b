"""Loading of the configuration from flags, environment, file and, inside a Nomad task, the task's environment.

``check_credentials`` also reads the credential files in use, for ``--config.check``.
"""

from __future__ import annotations

import gc
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from nomad_exporter.base.text import format_list
from nomad_exporter.config import file as config_file
from nomad_exporter.config.errors import ConfigError, DocumentError, UnreadableFile, flag_of
from nomad_exporter.config.file import AgentEntries, File
from nomad_exporter.config.model import Config, build_agent, build_config, build_seed
from nomad_exporter.config.parsers import agent_url, find_meant, refuse_placeholder
from nomad_exporter.config.settings import (
    AGENT,
    DISCOVER,
    FILE_FLAG,
    FILE_VARIABLE,
    FORMER,
    PREFIX,
    SETTINGS,
    TASK_ADDRESS,
    Setting,
    Settings,
    former_warning,
)
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Tls
from nomad_exporter.nomad.client.token_form import token_warning

if TYPE_CHECKING:
    from nomad_exporter.config.yaml import Node

GetNodeName = Callable[[Agent], str]
"""Requests the node name of an agent; returns an empty string if there is no answer."""

MAX_AGENTS = 20_000
"""The maximum number of agents in a configuration file."""

_NO_NODE_NAME = "agent did not report its node name, using the name of this host until a restart"


@dataclass(frozen=True, slots=True, kw_only=True)
class RawSettings:
    """The settings of a command line and its environment, before the configuration file is read."""

    values: Mapping[str, Any]
    """The parsed values by field, without secrets."""
    flags: frozenset[str]
    """The fields that are set on the command line."""
    defaults: frozenset[str]
    """The fields that are set neither there nor in the environment."""
    environment: Mapping[str, str]
    file: Path | None = None
    file_origin: str = FILE_FLAG
    """The flag or the variable that names the file."""
    warnings: tuple[str, ...] = ()
    """About former names of flags."""

    def origins(self, field: str) -> list[str]:
        """Return the flag, or else the variables, that set ``field``; the first one counts."""
        if field in self.flags:
            return [flag_of(field)]
        return [name for name in SETTINGS[field].variables if self.environment.get(name)]


@contextmanager
def _without_collections() -> Iterator[None]:
    """Pause the garbage collector, which would search thousands of new agents again and again, and find nothing."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@_without_collections()
def load_config(raw: RawSettings, host_name: str, get_node_name: GetNodeName, content: File | None = None) -> Config:
    """Return the configuration; each call reads the file again, unless its ``content`` is known.

    Precedence: flag, environment variable, file, default. Raises ConfigError or DocumentError.
    """
    file = content or read_file(raw)
    from_file = {field: value for field, value in file.settings.items() if field in raw.defaults}
    try:
        texts = {field: raw.environment.get(setting.nomad[0]) for field, setting in SETTINGS.items() if setting.secret}
        secrets = {field: _parse_secret(field, text) if text else None for field, text in texts.items()}
        settings = Settings(**{**raw.values, **secrets, **from_file})
        agents, seeds, about_agents = _build_fleet(raw, file, settings, host_name, get_node_name)
        exposures = exposure_warnings((*agents, *(seed.agent for seed in seeds if seed.agent not in agents)))
        warnings = (*raw.warnings, *variable_warnings(raw.environment), *file.warnings, *about_agents, *exposures)
        own = agents[0].name if agents and seeds and not file.seeds else ""
        return replace(
            build_config(settings, agents, warnings), seeds=seeds, own_agent=own, file=raw.file, keys=file.keys
        )
    except ConfigError as error:
        raise locate(error, raw, file) from None


@_without_collections()
def read_file(raw: RawSettings) -> File:
    """Return the content of the configuration file, which is empty if there is no file. Raises DocumentError."""
    try:
        file = config_file.read(raw.file)
    except UnreadableFile as error:
        raise DocumentError(f"{raw.file_origin} {error}") from None
    if file.agents and len(file.agents) > MAX_AGENTS:
        problem = f"monitors at most {MAX_AGENTS} agents (got {len(file.agents)}); divide them among several exporters"
        raise DocumentError(f"{raw.file}: {problem}")
    return file


def locate(error: ConfigError, raw: RawSettings, file: File) -> ConfigError | DocumentError:
    """Return ``error`` with each setting named as the user set it: by flag, by variable, or by key in the file."""
    node = file.nodes.get(error.field) if error.field in raw.defaults else None
    origin = "".join(raw.origins(error.field)[:1])

    def name(field: str) -> str:
        setting = SETTINGS[field]
        is_in_file = field in raw.defaults and (node is not None or field in file.nodes)
        return f"{setting.section}.{setting.key}" if is_in_file else [*raw.origins(field), _like(origin, setting)][0]

    named = error.with_names(name)
    return DocumentError(node.describe(named.problem)) if node else named


def _like(origin: str, setting: Setting) -> str:
    """Return what sets ``setting`` in the way of ``origin``: a variable of Nomad or of the exporter, or the flag."""
    if origin.startswith("-") or not origin:
        return setting.flag
    return setting.nomad[0] if setting.nomad and not origin.startswith(PREFIX) else setting.variables[0]


def _parse_secret(field: str, text: str) -> Any:
    try:
        refuse_placeholder(text)
        return SETTINGS[field].parse(text)
    except ValueError as error:
        raise ConfigError(field, str(error)) from None


def _build_fleet(
    raw: RawSettings, file: File, settings: Settings, host_name: str, get_node_name: GetNodeName
) -> tuple[tuple[Agent, ...], tuple[Seed, ...], Iterable[str]]:
    """Return the listed agents, the seeds, and warnings about them."""
    if raw.origins("allow") and not settings.allow:  # A variable with only white space would set no limit.
        raise ConfigError("allow", "must list at least one network")
    if file.seeds and settings.allow:  # Ignored like the other flags, it would seem to protect the token.
        raise ConfigError("allow", "does not apply to the configuration file; set allow in its entries of discover")
    if file.agents or file.seeds:
        agents = config_file.build_agents(file.agents or (), settings, host_name)
        seeds = config_file.build_seeds(file.seeds or (), settings, host_name)
        about_seeds = file_warnings(file.seeds or (), [seed.agent for seed in seeds])
        about_agents = file_warnings(file.agents or (), agents)
        # Each only once: a default applies to many agents.
        return agents, seeds, dict.fromkeys((*_ignored_settings(raw), *about_agents, *about_seeds))
    if settings.discover:
        agent, _ = _build_default_agent(raw, settings, host_name, lambda agent: agent.name)
        agents = (agent,) if settings.agent_name else ()
        return agents, (build_seed(settings, agent),), default_agent_warnings(agent, settings, raw.origins)
    agents, warnings = _default_agent(raw, settings, host_name, get_node_name)
    return agents, (), warnings


def _default_agent(
    raw: RawSettings, settings: Settings, host_name: str, get_node_name: GetNodeName
) -> tuple[tuple[Agent, ...], tuple[str, ...]]:
    """Return the agent that the settings describe, and warnings about it."""
    for field, setting in SETTINGS.items():
        if setting.section == DISCOVER and getattr(settings, field):
            raise ConfigError(field, "requires {}", "discover")
    agent, warnings = _build_default_agent(raw, settings, host_name, get_node_name)
    # The file may have lost its agents.
    about_file = (f"{raw.file} lists no agents: monitoring only {agent.name} at {agent.address}",) if raw.file else ()
    return (agent,), (*about_file, *warnings, *default_agent_warnings(agent, settings, raw.origins))


def _build_default_agent(
    raw: RawSettings, settings: Settings, host_name: str, get_node_name: GetNodeName
) -> tuple[Agent, tuple[str, ...]]:
    """Return the agent that the settings describe, and a warning if its name is unknown.

    Inside a Nomad task, and if no other address is set, the agent is the one that runs the task.
    """
    agent = build_agent(settings, host_name)
    if raw.origins("address")[:1] != [TASK_ADDRESS]:
        return agent, ()
    secrets_dir = raw.environment.get("NOMAD_SECRETS_DIR")
    # Nomad writes the token of the task's workload identity to this file, and can replace it.
    token_file = Path(secrets_dir, "nomad_token") if secrets_dir else None
    if token_file and token_file.is_file() and agent.credentials.token_file is None:
        agent = replace(agent, credentials=replace(agent.credentials, token_file=token_file))
    name = settings.agent_name or _valid_name(get_node_name(agent))
    return (replace(agent, name=name), ()) if name else (agent, (_NO_NODE_NAME,))


def _valid_name(text: str) -> str:
    """Return a name that an agent reported; empty if the setting would not accept the name."""
    try:
        return str(SETTINGS["agent_name"].parse(text))
    except ValueError:
        return ""


def _ignored_settings(raw: RawSettings) -> Iterator[str]:
    """Yield a warning for each setting of the default agent that is set although the file lists agents."""
    for field, setting in SETTINGS.items():
        if setting.section in (AGENT, DISCOVER) and (origins := raw.origins(field)):
            yield f"{origins[0]} is ignored: the configuration file lists agents"


# Credential files.


def check_credentials(agents: Sequence[Agent], entries: Sequence[Mapping[str, Node]] | None = None) -> list[str]:
    """Read the credential files of ``agents``, each once, and return warnings about them.

    ``entries`` are the entries of the same agents in the configuration file, if the file lists them. Raises
    ConfigError or DocumentError, which name the setting whose file cannot be used.
    """
    from nomad_exporter.base.credential_files import CredentialError  # Imported here: ``--help`` needs no TLS.

    checked: set[_Check] = set()
    warnings = []
    for index, agent in enumerate(agents):
        for field, check in _credential_checks(agent):
            if check in checked:
                continue
            checked.add(check)
            function, arguments = check
            try:
                content = function(*arguments)
            except CredentialError as error:
                # A damaged key shows only when it is loaded with its certificate.
                culprit = "key_file" if error.setting == "key_file" else field
                node = (entries[index] if entries else {}).get(SETTINGS[culprit].key)
                located = DocumentError(node.describe(str(error))) if node else ConfigError(culprit, str(error))
                raise located from None
            if field == "token_file" and (warning := token_warning(str(content))):
                warnings.append(f"{agent.credentials.token_file} {warning}")
    return warnings


_Check = tuple[Callable[..., object], tuple[Any, ...]]
"""A function that loads a credential, and its arguments. Agents with equal credentials have equal checks."""


def _credential_checks(agent: Agent) -> Iterator[tuple[str, _Check]]:
    """Yield the check of each credential, with the field of the setting at fault if the check fails."""
    from nomad_exporter.base.credential_files import check_key  # Likewise.
    from nomad_exporter.nomad.client import tls

    used = agent.tls
    if agent.credentials.token_file:
        yield "token_file", (tls.read_token, (agent.credentials.token_file,))
    if agent.address.scheme == "https":
        roots = Tls(ca_file=used.ca_file, ca_path=used.ca_path)
        yield ("ca_file" if used.ca_file else "ca_path"), (tls.context, (roots,))
        if used.key_file:
            yield "key_file", (check_key, (used.key_file,))
            yield "cert_file", (_check_key_pair, (used.cert_file, used.key_file))


def _check_key_pair(cert_file: Path, key_file: Path) -> None:
    from nomad_exporter.base.credential_files import load_key_pair  # Likewise.
    from nomad_exporter.nomad.client import tls

    load_key_pair(tls.unverified_context(), cert_file, key_file)


# Warnings: settings that are valid, but hardly what the user meant. Each is one line that names the source.


_MEANT: Mapping[str, str] = {
    FILE_VARIABLE: FILE_VARIABLE,
    **{setting.own_variable: setting.variables[0] for setting in SETTINGS.values()},
}
"""The variable to set, by the exporter's own variable of each setting: for a secret, which has none, Nomad's."""

_RENAMED = {former.own_variable: SETTINGS[field].own_variable for field, former in FORMER.items()}

_OF_SERVICE = re.compile(r"(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)")
"""What follows the prefix in the variables that Kubernetes sets for a service called nomad-exporter, or so."""


def variable_warnings(environment: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each unknown or former variable of the exporter, with the variable that is meant."""
    for name, value in environment.items():
        # NOMAD_EXPORTER_PORT is a URL if Kubernetes has set it, and a number if a user meant to set the port.
        is_of_service = bool(_OF_SERVICE.fullmatch(name.removeprefix(PREFIX))) or (
            name.endswith("_PORT") and "://" in value
        )
        if current := _RENAMED.get(name):
            yield f"{name} {former_warning(current, has_both=bool(environment.get(current)))}"
        elif name.startswith(PREFIX) and _MEANT.get(name) != name and not is_of_service:
            # Without the common prefix, which would make all names similar.
            known = {other.removeprefix(PREFIX): variable for other, variable in _MEANT.items()}
            found = find_meant(name.removeprefix(PREFIX), known)
            hint = f", did you mean {found}?" if found else ""
            yield f"{name} is ignored: unknown variable{hint}"


def default_agent_warnings(agent: Agent, settings: Settings, origins: Callable[[str], list[str]]) -> Iterator[str]:
    """Yield warnings about the token and the URLs of the default agent; ``origins`` returns what has set a field."""
    if warning := _about_token(agent.credentials):
        yield f"{''.join(origins('token'))} {warning}"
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
        if warning := _about_token(agent.credentials):
            yield entries["token"].describe(warning)
        if first.setdefault(address, agent) is not agent:
            yield node.describe(f"is also the address of {first[address].name}: one agent is polled and counted twice")


def _about_token(credentials: Credentials) -> str:
    """Return the warning about a token that is in use and in no file of its own; empty if there is none."""
    return token_warning(credentials.token.reveal()) if credentials.token and not credentials.token_file else ""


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
