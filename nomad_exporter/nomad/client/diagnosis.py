"""Narrows down the mistake behind a failed request, with what the settings of the agent show."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import WRONG_PORTS, Mistake

_AT_WRONG_PORT = (FailureReason.REFUSED, FailureReason.RESET, FailureReason.TIMEOUT, FailureReason.PROTOCOL)
"""The reasons that a port for RPC or gossip can cause. A server closes the connection, and a client does not listen."""

_LIST_THE_AGENT = "If the agent needs TLS settings of its own, list the agent under agents in --config.file."


def diagnose(failure: Failure, agent: Agent, *, has_replied: bool) -> Failure:
    """Return the failure with its mistake. ``has_replied`` says that HTTP has worked at the agent's address before."""
    diagnosed = replace(failure, mistake=_find_mistake(failure, agent, has_replied=has_replied))
    if agent.is_discovered and failure.reason is FailureReason.TLS:
        return replace(diagnosed, remedy=_tls_remedy_after_discovery(agent, diagnosed.mistake))
    return diagnosed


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


def _tls_remedy_after_discovery(agent: Agent, mistake: Mistake | None) -> str:
    """Return the remedy for a TLS failure of a discovered agent, whose address and server name discovery chooses."""
    if mistake is Mistake.WRONG_NAME:
        return (
            f"Give the agent a certificate with the name {agent.tls.server_name}, which discovery requires. "
            "To keep the agent's certificate, list the agent under agents in --config.file, and set its server_name "
            "to a name in that certificate."
        )
    if mistake and mistake is not Mistake.NEEDS_HTTP:
        return f"{mistake.remedy} {_LIST_THE_AGENT}"
    return (
        "Check that the agent has TLS on (tls.http), and that --nomad.ca-file has the CA of the agent's certificate. "
        f"If the agent sets verify_https_client, also set --nomad.cert-file and --nomad.key-file. {_LIST_THE_AGENT}"
    )
