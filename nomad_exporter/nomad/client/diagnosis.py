"""Narrows down the mistake behind a failed request, with what the settings of the agent show."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.mistakes import LIST_THE_AGENT, WRONG_PORTS, Mistake, in_users_words

_AT_WRONG_PORT = (FailureReason.REFUSED, FailureReason.RESET, FailureReason.TIMEOUT, FailureReason.PROTOCOL)
"""The reasons that a port for RPC or gossip can cause. A server closes the connection, and a client does not listen."""


def diagnose(failure: Failure, agent: Agent, *, has_replied: bool) -> Failure:
    """Return the failure with its mistake, in words that name each setting as the user has set it.

    ``has_replied`` says that HTTP has worked at the agent's address before.
    """
    failure = replace(failure, mistake=_find_mistake(failure, agent, has_replied=has_replied))
    if failure.mistake is Mistake.NO_SUCH_FILE:
        return replace(failure, detail=_with_origin(failure.detail, agent))
    general_remedy = failure_remedy(failure)
    remedy = general_remedy
    if agent.is_discovered and not agent.is_at_seed and failure.reason is FailureReason.TLS:
        remedy = _tls_remedy_after_discovery(agent, failure.mistake)
    elif not has_replied and _may_need_proxy(failure, agent):
        remedy = (
            "Check the address, and that the agent runs. If the command nomad needs the proxy in "
            f"{agent.proxy_variable} for this address, pass that URL to --nomad.proxy, because the exporter ignores "
            "the variable."
        )
    remedy = in_users_words(remedy, agent.origins)
    if remedy == general_remedy:
        return failure
    return replace(failure, remedy=remedy)


def _find_mistake(failure: Failure, agent: Agent, *, has_replied: bool) -> Mistake | None:
    port = agent.address.port
    may_have_wrong_port = not (has_replied or agent.is_discovered)
    if may_have_wrong_port and port in WRONG_PORTS and failure.reason in _AT_WRONG_PORT:
        return WRONG_PORTS[port]
    if failure.mistake is Mistake.WRONG_CA and not (agent.tls.ca_file or agent.tls.ca_path):
        return Mistake.NO_CA
    # Whether an agent calls a missing certificate "required" or "bad" depends on its version of Go and of TLS.
    if failure.mistake in (Mistake.NO_CLIENT_CERTIFICATE, Mistake.WRONG_CLIENT_CERTIFICATE):
        return Mistake.WRONG_CLIENT_CERTIFICATE if agent.tls.cert_file else Mistake.NO_CLIENT_CERTIFICATE
    return failure.mistake


def _may_need_proxy(failure: Failure, agent: Agent) -> bool:
    """Return whether a proxy variable, which the exporter ignores, is the best explanation of a failure."""
    if not agent.proxy_variable or agent.is_discovered:
        return False
    return failure.is_unconnected and failure.mistake not in WRONG_PORTS.values()


def _with_origin(detail: str, agent: Agent) -> str:
    """Return a detail that begins with the key of a setting, with the user's flag or variable in place of the key."""
    key, _, problem = detail.partition(" ")
    flag = f"--nomad.{key.replace('_', '-')}"
    return f"{agent.origins.get(flag, key)} {problem}"


def _tls_remedy_after_discovery(agent: Agent, mistake: Mistake | None) -> str:
    """Return the remedy for a TLS failure of a discovered agent, whose address and server name discovery chooses."""
    if mistake is Mistake.WRONG_NAME:
        return (
            f"Discovery requires a certificate with the name {agent.tls.server_name}. If all certificates share a name "
            "of your own, set --nomad.server-name (server_name in --config.file) to that name. Otherwise "
            f"{LIST_THE_AGENT}"
        )
    if mistake is Mistake.NEEDS_HTTPS:
        return "The agent has TLS on, unlike the seed. Give both the same tls.http."
    if mistake and mistake is not Mistake.NEEDS_HTTP:
        return mistake.remedy
    return (
        "Check that the agent has TLS on (tls.http), and that --nomad.ca-file has the CA of the agent's certificate. "
        "If the agent sets verify_https_client, also set --nomad.cert-file and --nomad.key-file. If it needs TLS "
        f"settings of its own, {LIST_THE_AGENT}"
    )
