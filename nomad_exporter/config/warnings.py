"""Warnings about settings that are valid, but probably not what the user meant.

Each warning is one line that names the flag, the variable, the line of the file or the agents that it is about.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from nomad_exporter.base.text import format_list
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import AgentEntries, File
from nomad_exporter.config.jobs import JobsConfig
from nomad_exporter.config.parsers import agent_url
from nomad_exporter.config.quoting import suggest
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.settings import AGENT, CONSUL_SETTINGS, DISCOVER, FILE_VARIABLE, PREFIX, SETTINGS, Settings
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Issuer, shared_names, unique_name

_VARIABLE_TO_SET: Mapping[str, str] = {
    FILE_VARIABLE: FILE_VARIABLE,
    **{setting.own_variable: setting.variables[0] for setting in SETTINGS.values()},
}
"""Maps the variable that a user would expect for a setting to the variable that the exporter reads.

The two differ only for secrets: the exporter reads ``NOMAD_TOKEN``, and ignores ``NOMAD_EXPORTER_NOMAD_TOKEN``.
"""

_READ_VARIABLES = frozenset(_VARIABLE_TO_SET.values())

_SERVICE_VARIABLE = re.compile(
    r"(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)"
)
"""What follows ``PREFIX`` in the variables that Kubernetes sets for a service whose name begins with nomad-exporter."""

_DEFAULT_PORTS = {80, 443}
"""The ports that a URL without a port can lead to."""


def about_variables(environment: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each unknown variable of the exporter, with the variable to set instead."""
    for name, value in environment.items():
        is_unknown = name.startswith(PREFIX) and name not in _READ_VARIABLES
        if is_unknown and not _is_set_by_kubernetes(name, value):
            yield _describe_unknown_variable(name)


def _is_set_by_kubernetes(name: str, value: str) -> bool:
    # NOMAD_EXPORTER_PORT is a URL if Kubernetes has set it, and a number if a user meant to set the port.
    if name.endswith("_PORT") and "://" in value:
        return True
    return _SERVICE_VARIABLE.fullmatch(name.removeprefix(PREFIX)) is not None


def _describe_unknown_variable(name: str) -> str:
    # The common prefix would make all names look similar.
    suggestions = {expected.removeprefix(PREFIX): variable for expected, variable in _VARIABLE_TO_SET.items()}
    suggestion = suggest(name.removeprefix(PREFIX), suggestions)
    if suggestion:
        return f"{name} is ignored: unknown variable, did you mean {suggestion}?"
    return f"{name} is ignored: unknown variable"


def about_ignored_settings(raw: RawSettings, *, is_discovery_ignored: bool = False) -> Iterator[str]:
    """Yield a warning for each flag or variable about the default agent. Call this if the file lists agents."""
    for field, setting in SETTINGS.items():
        origin = raw.origin(field)
        if field == "discover" and is_discovery_ignored:
            yield f"{origin} is ignored: the configuration file lists agents; add the seed there, under discover"
        elif origin and setting.section in (AGENT, DISCOVER):
            yield f"{origin} is ignored: the configuration file lists agents"


def about_default_agent(agent: Agent, settings: Settings, raw: RawSettings) -> Iterator[str]:
    """Yield warnings about the token and the URLs of the agent that the settings describe."""
    token_problem = _find_token_problem(agent.credentials)
    if token_problem:
        yield f"{raw.origin('token')} {token_problem}"
    if not settings.address.has_port:
        yield f"{raw.origin('address')} {_describe_missing_port(settings.address.address)}"
    if settings.address.user_info and "address" in raw.flags:
        yield _describe_visible_password("address", "NOMAD_HTTP_AUTH")
    if settings.proxy and settings.proxy.user_info and "proxy" in raw.flags:
        yield _describe_visible_password("proxy", SETTINGS["proxy"].own_variable)


def about_listed_agents(listed: Sequence[AgentEntries], agents: Sequence[Agent]) -> Iterator[str]:
    """Yield warnings about the ``agents`` of a file. ``listed`` has the entries of each agent, in the same order."""
    first_at_address: dict[Address, Agent] = {}
    for entries, agent in zip(listed, agents, strict=True):
        address_node = entries["address"]
        # Testing the port first saves parsing nearly every URL a second time.
        if agent.address.port in _DEFAULT_PORTS and not agent_url(address_node.text()).has_port:
            yield address_node.describe(_describe_missing_port(agent.address))
        token_problem = _find_token_problem(agent.credentials)
        if token_problem:
            yield entries["token"].describe(token_problem)
        first = first_at_address.setdefault(agent.address, agent)
        if first is not agent:
            yield address_node.describe(f"is also the address of {first.name}: one agent is polled and counted twice")


def about_similar_clusters(agents: Iterable[Agent]) -> Iterator[str]:
    """Yield a warning for each set of cluster names that differ only in letter case."""
    spellings: dict[str, list[str]] = defaultdict(list)
    for name in dict.fromkeys(agent.cluster for agent in agents):
        spellings[name.casefold()].append(name)
    for names in spellings.values():
        if len(names) > 1:
            yield (
                f"cluster names {format_list(names)} differ only in letter case, and count as separate clusters; "
                "use one spelling for one cluster"
            )


def about_exposed_credentials(agents: Sequence[Agent], seeds: Sequence[Seed]) -> Iterator[str]:
    """Yield a warning for each way in which a stranger could obtain the token or the password of some agents."""
    unlisted_seeds = [seed.agent for seed in seeds if seed.agent not in agents]
    shared = shared_names((*agents, *unlisted_seeds))
    unencrypted = []
    unverified = []
    for agent in (*agents, *unlisted_seeds):
        if agent.credentials == Credentials():
            continue
        if _is_unencrypted(agent):
            unencrypted.append(unique_name(agent.key, shared))
        if _is_unverified(agent):
            unverified.append(unique_name(agent.key, shared))
    if unencrypted:
        yield f"token or password for {format_list(unencrypted)} is sent over plain HTTP to another machine; use https"
    if unverified:
        problem = "is sent to any server, as skip_verify is set; set ca_file instead"
        yield f"token or password for {format_list(unverified)} {problem}"


def about_unused_job_settings(settings: Settings, jobs: JobsConfig, raw: RawSettings, file: File) -> Iterator[str]:
    """Yield a warning for each setting about jobs if no jobs are read, unless the user has switched them off."""
    if jobs.clusters or jobs.is_switched_off:
        return
    for field in ("jobs_interval", "jobs_meta", "nomad_checks", "critical_jobs", "muted_jobs", "consul_address"):
        if getattr(settings, field):
            problem = ConfigError(field, "has no effect, because jobs are not monitored; set {}", "jobs")
            yield str(locate(problem, raw, file))


def about_external_url(settings: Settings, raw: RawSettings, file: File) -> Iterator[str]:
    """Yield a warning if links cannot use the external URL."""
    if settings.external_url and not settings.external_url.link:
        problem = ConfigError("external_url", "has no valid host, so only its path is used")
        yield str(locate(problem, raw, file))


def about_consul(settings: Settings, consul: Agent | None, raw: RawSettings, file: File) -> Iterator[str]:
    """Yield warnings about the settings for Consul. ``consul`` is the agent that they describe, if any."""
    for problem in _find_consul_problems(settings, consul):
        yield str(locate(problem, raw, file))
    url = settings.consul_address
    if url and url.user_info and "consul_address" in raw.flags:
        yield _describe_visible_password("consul_address", SETTINGS["consul_address"].own_variable)


def _find_consul_problems(settings: Settings, consul: Agent | None) -> Iterator[ConfigError]:
    if consul is None:
        for field in CONSUL_SETTINGS:
            if getattr(settings, field):
                yield ConfigError(field, "has no effect without {}", "consul_address")
        return
    address = consul.address
    if settings.consul_address and not settings.consul_address.has_port:
        yield ConfigError("consul_address", f"has no port, using {address.port}; the default port of Consul is 8500")
    token_problem = _find_token_problem(consul.credentials, "Consul")
    if token_problem:
        yield ConfigError("consul_token", token_problem)
    if consul.credentials == Credentials():
        return
    if _is_unencrypted(consul):
        problem = "has no TLS, so Consul's token or password is sent over plain HTTP to another machine; use https"
        yield ConfigError("consul_address", problem)
    if _is_unverified(consul):
        problem = "switches verification off, so Consul's token or password is sent to any server; set {} instead"
        yield ConfigError("consul_skip_verify", problem, "consul_ca_file")


def _is_unencrypted(agent: Agent) -> bool:
    return agent.address.scheme == "http" and not agent.address.is_local


def _is_unverified(agent: Agent) -> bool:
    return agent.address.scheme == "https" and agent.tls.skip_verify


def _find_token_problem(credentials: Credentials, issuer: Issuer = "Nomad") -> str:
    """Return what is suspicious about a token that is given as a value, or an empty text."""
    # A token file takes precedence, so the value is not in use.
    if not credentials.token or credentials.token_file:
        return ""
    # Imported here, because the module loads the TLS library, which ``--help`` does not need.
    from nomad_exporter.nomad.client.token_form import token_warning

    return token_warning(credentials.token.reveal(), issuer)


def _describe_missing_port(address: Address) -> str:
    return f"has no port, using {address.port}; the default port of Nomad is 4646"


def _describe_visible_password(field: str, variable: str) -> str:
    return f"{SETTINGS[field].flag} has a password, which other users can see in the arguments; set {variable} instead"
