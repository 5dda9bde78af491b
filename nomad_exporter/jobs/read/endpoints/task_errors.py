"""The errors of Docker, registries, Vault, templates, mounts and the client. No result contains Nomad's text."""

from __future__ import annotations

import re
import zlib
from collections.abc import Sequence
from typing import NamedTuple

from nomad_exporter.jobs.errors import TaskError

TEXT_LIMIT = 2000
"""How many characters of an error are examined."""


class Classified(NamedTuple):
    """What an error says."""

    error: TaskError | None = None
    registry: int | None = None
    """A checksum of the registry's host after a failed pull. None if no pull has failed, or if Docker is at fault."""


_Phrases = Sequence[tuple[TaskError | None, Sequence[str]]]
"""Errors, each with the phrases in lower case that show it. The first row that matches decides."""

_NO_CONNECTION = ("dial tcp", "read tcp", "tls handshake timeout", "client.timeout exceeded", "x509: ")

_NO_GREETING = ('/v2/": eof', '/v2/": context deadline exceeded', '/v2/": net/http: ')
"""Failures of the first request to a registry. Without its path, they could be about Docker's own socket."""

_SERVER_ERRORS = ("unexpected http status: 5", ": 500 ", ": 502 ", ": 503 ", ": 504 ")

_OF_CLIENTS: _Phrases = (
    # The folder for secrets is a small file system of its own, which the job's templates can fill.
    (None, ("/secrets/",)),
    (TaskError.DISK_FULL, ("no space left on device", "there is not enough space on the disk")),
    (TaskError.OUT_OF_FILES, ("too many open files",)),
    (TaskError.CNI_PLUGIN_MISSING, ("failed to find plugin",)),
    (TaskError.STATE_NOT_SAVED, ("unable to add allocation due to error: write ",)),
    (TaskError.VOLUME_NOT_MOUNTED, ('hook "csi_hook" failed',)),
)

_OF_DOCKER_ITSELF = (".sock/", ".sock:", "docker daemon", "error during connect", "register layer", "extract layer")
"""Phrases of a pull that has failed on the client, so that it says nothing about the registry."""

_OF_PULLS: _Phrases = (
    # Docker's containerd image store drops the registry's error code, and passes on only its message.
    (TaskError.PULLS_LIMITED, ("toomanyrequests: ", "too many requests", "pull rate limit", "rate exceeded")),
    (
        TaskError.LOGIN_REFUSED,
        (
            "authorization token has expired",
            "token is expired",
            "no basic auth credentials",
            "unauthenticated request",
            '/v2/": unauthorized',
            '/v2/": denied',
        ),
    ),
    # Some registries give these answers both to a wrong name and to a missing login.
    (None, ("repository does not exist or may require", "requested access to the resource is ")),
    (
        TaskError.LOGIN_REFUSED,
        (
            "authentication required",
            "incorrect username or password",
            "invalid username/password",
            "http basic: access denied",
            "401 unauthorized",
        ),
    ),
    (TaskError.WRONG_PLATFORM, ("no matching manifest for ", "no match for platform", " for architecture ")),
    (TaskError.IMAGE_MISSING, ("manifest unknown", "manifest for ", "name unknown", ": not found")),
    (TaskError.REGISTRY_UNREACHABLE, (*_NO_CONNECTION, *_NO_GREETING, *_SERVER_ERRORS, "failed to do request")),
    # Nomad ends a pull at the image_pull_timeout, and cancels one that makes no progress.
    (TaskError.PULL_TIMED_OUT, ("context deadline exceeded", "context canceled")),
)

_OF_VAULT: _Phrases = (
    (TaskError.VAULT_SEALED, ("vault is sealed",)),
    (TaskError.SECRET_MISSING, ("no secret exists",)),
    (TaskError.ROLE_MISSING, ('" could not be found',)),
    (TaskError.VAULT_DENIED, ("code: 403", "error validating ")),
    (TaskError.VAULT_UNREACHABLE, ("active cluster node not found",)),
    # Vault has answered. Its answer can quote a connection that Vault itself could not make.
    (None, ("code: 4", "code: 500")),
    (TaskError.OUT_OF_FILES, ("too many open files",)),
    (TaskError.VAULT_UNREACHABLE, (*_NO_CONNECTION, "code: 5", "context deadline exceeded", ": eof")),
)

_PULL = re.compile(r"(?:failed to pull `|failed to create image: )(?P<image>[^`\s]*)")
"""How the drivers of Docker and Podman name the image that they could not pull."""

_VAULT = ("vault:", "template failed: vault.")
"""The beginnings of the errors of a login and of a template that reads a secret."""

_TEMPLATE = re.compile(r"template failed: (?P<api>\w+)\.")
"""How the error of a template names what it has asked, as in ``nomad.var.block(…)``."""

_OUTAGES_OF_APIS = {
    "nomad": TaskError.SERVERS_UNREACHABLE,
    "catalog": TaskError.CONSUL_UNREACHABLE,
    "connect": TaskError.CONSUL_UNREACHABLE,
    "health": TaskError.CONSUL_UNREACHABLE,
    "kv": TaskError.CONSUL_UNREACHABLE,
    "list": TaskError.CONSUL_UNREACHABLE,
}

_NO_ANSWER = (*_NO_CONNECTION, "dial unix", "response code: 5", "context deadline exceeded")

_NO_ANSWER_OF_CONSUL = (
    *_NO_ANSWER,
    "response code: 429",
    ": eof",
    ": unexpected eof",
    "connection reset by peer",
    "broken pipe",
    "server closed idle connection",
    ": http2: ",
)
"""Consul also hangs up or answers 429, as at its limits. If Nomad hangs up, a wrong template can be the cause."""

_REFUSALS = ("permission denied", "acl not found", "no path to ", "peering must be enabled")
"""Answers that can have the status 500, although the template asks for something that is forbidden or missing."""


def classify_error(text: str) -> Classified:
    """Return what the text of an event, or the description of an allocation, says about a failure."""
    text = text[:TEXT_LIMIT].lower()
    # An answer of Vault can mention the full disk of Vault's own machine.
    if text.startswith(_VAULT):
        return Classified(_first_match(_OF_VAULT, text))
    of_client = _first_match(_OF_CLIENTS, text)
    if of_client:
        return Classified(of_client)
    template = _TEMPLATE.match(text)
    if template:
        return Classified(_find_outage(template["api"], text))
    pull = _PULL.search(text)
    if not pull:
        return Classified()
    is_local = any(phrase in text for phrase in _OF_DOCKER_ITSELF)
    return Classified(_first_match(_OF_PULLS, text), None if is_local else _registry_of(pull["image"]))


def _find_outage(api: str, text: str) -> TaskError | None:
    """Return the outage of the API that a template has asked, or None if the template may be at fault."""
    outage = _OUTAGES_OF_APIS.get(api)
    no_answer = _NO_ANSWER_OF_CONSUL if outage is TaskError.CONSUL_UNREACHABLE else _NO_ANSWER
    return _first_match(((None, _REFUSALS), (outage, no_answer)), text)


def _first_match(rows: _Phrases, text: str) -> TaskError | None:
    return next((error for error, phrases in rows if any(phrase in text for phrase in phrases)), None)


def _registry_of(image: str) -> int:
    host, slash, _ = image.removeprefix("docker://").partition("/")
    is_host = bool(slash) and ("." in host or ":" in host or host == "localhost")
    is_default = not is_host or host == "docker.io"
    return 0 if is_default else zlib.crc32(host.encode(errors="replace"))
