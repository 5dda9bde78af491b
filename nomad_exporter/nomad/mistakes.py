"""The common mistakes in connecting to Nomad, each with a remedy of its own.

A reason such as ``tls`` covers several mistakes. A failure that shows one of them carries it, so that the log, the
status page, the probes and ``check`` give the same remedy.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

HTTP_PORT = 4646
"""Nomad's default port for its HTTP API."""

RUN_INIT = "For the steps, run nomad-exporter init DIR with the same flags."
"""The last sentence of a remedy that asks for a token."""

MOVE_THE_SETTINGS = "That file replaces the --nomad flags and their variables, so move them there."
"""The sentence that must follow any advice to list agents or seeds. Without it, the user would lose discovery."""

LIST_THE_AGENT = f"list the agent under agents in --config.file. {MOVE_THE_SETTINGS}"
"""What to do about an agent that discovery cannot reach by its own rules. It continues a sentence."""

_SETTING = re.compile(r"(?P<flag>--nomad\.[a-z-]+)( \([\w ]+ in --config\.file\))?")
"""Matches a flag in a remedy, together with the hint at its key."""


def in_users_words(remedy: str, origins: Mapping[str, str]) -> str:
    """Return a remedy that names each setting in the way in which the user has set it.

    ``origins`` maps a flag to the flag or the variable that the user has set. For such a setting, the remedy also loses
    its hint at the key in the file, such as "(ca_file in --config.file)".
    """
    return _SETTING.sub(lambda found: origins.get(found["flag"], found[0]), remedy)


class MistakeRow(NamedTuple):
    """The words about a mistake, as plain text."""

    message: str
    """What the user sees of the failure."""
    remedy: str
    """Its first sentence is about this mistake alone."""


def _wrong_port(port: int, purpose: str) -> MistakeRow:
    return MistakeRow(
        f"Cannot reach Nomad at http://HOST:{port}",
        f"Use the port of Nomad's HTTP API, {HTTP_PORT} by default, because {port} is Nomad's default port for "
        f"{purpose}. If you have moved the HTTP API to {port}, check that the agent runs.",
    )


class Mistake(Enum):
    """What is probably wrong, in the order in which a first connection meets the mistakes."""

    NO_CONNECTION = MistakeRow(
        "no connection within",
        "Check that the address is right, that the agent's machine is up, and that no firewall drops connections from "
        "the exporter to the agent's port.",
    )
    NOT_PERMITTED = MistakeRow(
        "permission denied (socket permissions or firewall)",
        "Check the permissions of the agent's socket, and the firewall of the exporter's machine.",
    )
    RPC_PORT = _wrong_port(4647, "RPC")
    GOSSIP_PORT = _wrong_port(4648, "gossip")
    NEEDS_HTTPS = MistakeRow(
        "agent speaks HTTPS, but its address starts with http://",
        "Change http:// to https:// in the address, because the agent has TLS on. Also set --nomad.ca-file to the "
        "certificate of Nomad's CA.",
    )
    NEEDS_HTTP = MistakeRow(
        "agent speaks plain HTTP, but its address starts with https://",
        "Change https:// to http:// in the address, because the agent has no TLS on this port. If the agent should "
        "have TLS, set tls.http in its configuration instead.",
    )
    NO_CA = MistakeRow(
        "cannot verify agent certificate: unable to get local issuer certificate",
        "Set --nomad.ca-file (ca_file in --config.file) to the certificate of Nomad's CA, such as nomad-agent-ca.pem. "
        "Without it, the exporter trusts only the CAs of its operating system.",
    )
    WRONG_CA = MistakeRow(
        "cannot verify agent certificate: unable to get local issuer certificate",
        "Set --nomad.ca-file (ca_file in --config.file) to the CA that has signed the agent's certificate, including "
        "any intermediate CA. The agent's configuration names its CA in tls.ca_file.",
    )
    WRONG_CLOCK = MistakeRow(
        "certificate is not yet valid",
        "Correct the clock of the exporter's machine (timedatectl), which is earlier than the start of the "
        "certificate. If that clock is right, correct the clock of the machine that has issued the certificate, and "
        "renew the certificate.",
    )
    WRONG_NAME = MistakeRow(
        "mismatch, certificate is not valid for",
        "Set --nomad.server-name (server_name in --config.file) to a name in the agent's certificate. That is usually "
        "server.global.nomad for a server and client.global.nomad for a client, with your region in place of global.",
    )
    NO_CLIENT_CERTIFICATE = MistakeRow(
        "agent requires a client certificate",
        "Set --nomad.cert-file and --nomad.key-file (cert_file and key_file in --config.file) to a client certificate "
        "and its key. To create both, run nomad tls cert create -cli in the folder of Nomad's CA.",
    )
    WRONG_CLIENT_CERTIFICATE = MistakeRow(
        "agent does not trust the CA of the client certificate",
        "Set --nomad.cert-file and --nomad.key-file (cert_file and key_file in --config.file) to a client certificate "
        "from the agent's CA. To create one, run nomad tls cert create -cli in the folder of that CA.",
    )
    NO_TOKEN_FILE = MistakeRow(
        "cannot find the token file",
        "Correct the path in --nomad.token-file (token_file in --config.file), or create that file with the token's "
        "Secret ID in it. The setting takes a path, not the token itself.",
    )
    NO_SUCH_FILE = MistakeRow(
        "must be the path of",
        "Correct the path in the setting that the message names, or create that file. The next poll reads a new file.",
    )
    PASSWORD_REJECTED = MistakeRow(
        "a proxy in front of the agent requires another password",
        "Check the user and the password in NOMAD_HTTP_AUTH (http_auth in --config.file). Only a configured address "
        f"receives them, so if a discovered agent has such a proxy, {LIST_THE_AGENT}",
    )
    NO_TOKEN = MistakeRow(
        "permission denied, and no token is set",
        "Set --nomad.token-file (token_file in --config.file) to a file with the Secret ID of an ACL token that may "
        f"read agents and nodes. {RUN_INIT}",
    )
    # Nomad answers "Permission denied" both to an unknown token and to a token without the permission.
    TOKEN_REJECTED = MistakeRow(
        "token rejected, or without permission",
        "Check that this cluster knows the token (nomad acl token self). Use its Secret ID, not its Accessor ID. The "
        "token of --nomad.token-file or NOMAD_TOKEN needs agent:read and node:read, and operator:read for "
        "--poll.autopilot. The jobs token needs list-jobs and read-job.",
    )

    @property
    def remedy(self) -> str:
        """What to do about the mistake."""
        return self.value.remedy


WRONG_PORTS = {4647: Mistake.RPC_PORT, 4648: Mistake.GOSSIP_PORT}
"""Nomad's other default ports, and the mistake of using each in an address."""
