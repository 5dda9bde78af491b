"""Parsers for the values of settings. Each parser takes a text, and raises ValueError with what the value must be."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, TypeVar
from urllib.parse import SplitResult, unquote, urlsplit

from nomad_exporter.base import durations
from nomad_exporter.base.text import hint_at_invisible, is_printable
from nomad_exporter.config.quoting import mask_password
from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nomad.agent import Address, Scheme, Secret

T = TypeVar("T")

_DEFAULT_PORTS = {"http": 80, "https": 443}
_UI_URL = re.compile(r"(?P<base>https?://[^/?#\s@\\]+(?:/[^/?#\s]+)*?)(?:/ui(?:[/?#]\S*)?|/?)")
_MUST_BE_AGENT_URL = "must be a URL such as http://127.0.0.1:4646, https://host:4646 or unix:///path/to/api.sock"
_PLACEHOLDER = re.compile(r"\$\{\w+[^}]*\}|\$\(\w+\)|\{\{.*?\}\}")
"""Matches ``${NAME}`` of shells, ``$(NAME)`` of Kubernetes, and the templates of Nomad, Consul and Helm."""

_QUOTED = re.compile(r"""^["'].*["']$""")

_LEFT_BY_DOCKER = (
    (_QUOTED, "must not be in quotes"),
    (re.compile(r" #"), "must not have a comment"),
    (re.compile(r"^ | $"), "must not begin or end with a space"),
)
"""What a shell removes from a line such as ``NAME="value" # comment``, each with the rule that it breaks."""

_POOL_NAME = re.compile(r"[A-Za-z0-9_-]+")

_NAMESPACE_PATTERN = re.compile(r"([A-Za-z0-9_*?-]|\[[^\]]+\])+")
"""Matches the characters of a namespace's name, and the wildcards of a shell."""

_LIST_OF_PATTERNS = re.compile(r",(?!\])")

_HOST_NAME = re.compile(r"[A-Za-z0-9_.-]+")
_HOST_AND_PORT = re.compile(r"(\[[^\[\]]*\]|[^\[\]:]*)(:.*)?")

_EXTERNAL_URL = re.compile(r"(?P<scheme>https?)://(?P<authority>[^/?#\s]+)(?P<path>[^?#\s]*)")
_HOST_OF_LINKS = re.compile(rf"({_HOST_NAME.pattern}|\[[0-9A-Fa-f:.]+\])(:[0-9]+)?")
"""Matches a host and its optional port. ``_web.tpl`` of the Helm chart has the same pattern."""


def parse_setting(parse: Callable[[str], T], text: str, can_hold_secret: bool = False) -> T:
    """Return what ``parse`` returns for ``text``, which is a value in a flag, a variable or a file.

    Raises ValueError. The message quotes the text, unless the text can hold a secret.
    It shows quotes and an invisible character in either case.
    """
    try:
        reject_placeholder(text)
        return parse(text)
    except ValueError as error:
        if can_hold_secret:
            hint = " (got a value in quotes)" if _QUOTED.match(text) else hint_at_invisible(text)
            raise ValueError(f"{error}{hint}") from None
        raise ValueError(f"{error} (got {mask_password(text)!r})") from None


def reject_placeholder(text: str) -> None:
    """Raise ValueError if ``text`` has a variable or a template that another program should have replaced."""
    if _PLACEHOLDER.search(text):
        raise ValueError("must not contain a variable or template, which is not replaced here; use the value itself")


def duration(text: str) -> float:
    """Return the seconds of a duration such as ``15s``, ``500ms`` or ``1m30s``."""
    try:
        seconds = durations.seconds(text)
    except ValueError:
        raise ValueError("must be a duration such as 15s, 500ms or 1m30s") from None
    # An interval of zero would poll without a pause.
    if not 0.01 <= seconds <= 86400:
        raise ValueError("must be from 10ms to 24h")
    return seconds


def count(text: str) -> int:
    """Return a whole number, at least 1."""
    if not re.fullmatch(r"[1-9][0-9]{0,8}", text):
        raise ValueError("must be a whole number from 1 to 999999999")
    return int(text)


def limit(text: str) -> int:
    """Return a whole number, where 0 means no limit."""
    if text == "0":
        return 0
    try:
        return count(text)
    except ValueError as error:
        raise ValueError(f"{error}, or 0 for no limit") from None


def url_path(text: str) -> str:
    """Return a path such as ``/metrics``, without a slash at its end unless it is ``/`` alone."""
    if not re.fullmatch(r"(/[A-Za-z0-9._~-]+)*/?", text) or not text:
        raise ValueError("must be a path such as /metrics")
    return text.rstrip("/") or "/"


@dataclass(frozen=True, slots=True, kw_only=True)
class ExternalUrl:
    """The URL at which people reach the exporter. Neither field ends with a slash."""

    path: str
    link: str
    """The URL without a user and a password, or an empty text if the URL has no valid host.

    It has no quote, brace, dollar sign or backslash, so it needs no escaping in a template or in a quoted string.
    """


def external_url(text: str) -> ExternalUrl:
    """Return a URL such as ``https://example.org/nomad``."""
    match = _EXTERNAL_URL.fullmatch(text)
    if not match:
        raise ValueError("must be a URL such as https://example.org/nomad")
    prefix = url_path(match["path"] or "/").rstrip("/")
    # Every notification shows the link, so a password must not be part of it.
    host = match["authority"].rpartition("@")[2]
    # A URL such as http://:9441/nomad is a common way to set only the path, so it is not refused.
    if not _HOST_OF_LINKS.fullmatch(host):
        return ExternalUrl(path=prefix, link="")
    return ExternalUrl(path=prefix, link=f"{match['scheme']}://{host}{prefix}")


def ui_url(text: str) -> str:
    """Return the URL of Nomad's web interface, without ``/ui`` and whatever follows it in a browser's address bar."""
    match = _UI_URL.fullmatch(text)
    if not match or not is_printable(text):
        raise ValueError("must be a URL without a password, such as https://nomad.example.org:4646")
    return match["base"]


def mode(text: str) -> int:
    """Return the mode of a file, such as ``0660``."""
    if not re.fullmatch(r"0?[0-7]{3}", text):
        raise ValueError("must be an octal mode such as 0660")
    return int(text, 8)


def path(text: str) -> Path:
    """Return a path, which must not be empty."""
    # An empty path would be the current directory.
    if not text or not is_printable(text):
        raise ValueError("must be the path of a file or directory")
    return Path(text)


def secret(text: str) -> Secret:
    """Return any text as a value that is never printed."""
    return Secret(text)


def token(text: str) -> Secret:
    """Return a token without surrounding white space."""
    stripped = text.strip()
    if not (stripped.isascii() and stripped.isprintable()):
        raise ValueError("must be one line of printable ASCII")
    return Secret(stripped)


def name(text: str) -> str:
    """Return a value for a label: one printable line of at most 200 characters."""
    if not is_printable(text) or len(text) > 200:
        raise ValueError("must be one printable line of at most 200 characters")
    return text


def cluster_name(text: str) -> str:
    """Return the name of a cluster, unless it has what Docker leaves in the values of an env file."""
    for pattern, rule in _LEFT_BY_DOCKER:
        if pattern.search(text):
            raise ValueError(f"{rule}, which Docker's --env-file passes as part of the value; write only the name")
    return name(text)


def network(text: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
    """Return a network such as ``10.0.0.0/16``. An address without a prefix is a network of that one address."""
    try:
        return ipaddress.ip_network(text)
    except ValueError:
        raise ValueError("must be one network such as 10.0.0.0/16, with zeros after its prefix") from None


def expression(text: str) -> str:
    """Return a filter expression, joined into one line. Only Nomad can tell whether the expression is valid."""
    line = " ".join(text.strip().splitlines())
    if not is_printable(line) or len(line) > 2000:
        raise ValueError("must be a printable expression of at most 2000 characters")
    return line


def meta_key(text: str) -> str:
    """Return one key of a job's ``meta``, such as ``team`` or ``example.org/cost-center``."""
    # A comma or an equals sign is most likely a list of keys, or a key with its value.
    if not is_printable(text) or not re.fullmatch(r"[^\s,=]{1,128}", text):
        raise ValueError("must be one key such as team, of at most 128 characters and without a space, comma or =")
    return text


def job_pattern(text: str) -> str:
    """Return a shell pattern over ``namespace/ID``, such as ``shop/*`` or ``*/payments``."""
    if text == "*":
        return text
    namespace, _, job_id = text.partition("/")
    if not (is_printable(text) and _NAMESPACE_PATTERN.fullmatch(namespace) and job_id):
        raise ValueError("must be one pattern of namespace/ID, such as shop/payments, shop/* or */payments")
    if _LIST_OF_PATTERNS.search(job_id):
        raise ValueError("must be one pattern, not a list with commas; write a comma in an ID as [,]")
    return text


def node_pool(text: str) -> str:
    """Return the name of a node pool."""
    if not _POOL_NAME.fullmatch(text):
        raise ValueError("must be the whole name of one node pool, such as spot, and not a pattern or a list")
    return text


def node_class(text: str) -> str:
    """Return the name of a node class. Nomad allows any text, so a comma or a wildcard is part of the name."""
    if not text:
        # An empty name would select every node without a class.
        raise ValueError("must be the whole name of one node class, such as preemptible")
    return name(text)


def one_of(choices: Sequence[str]) -> Callable[[str], str]:
    """Return a parser that accepts only ``choices``, in lower or upper case, and returns them in lower case."""

    def parse(text: str) -> str:
        if text.lower() not in choices:
            raise ValueError(f"must be one of {', '.join(choices)}")
        return text.lower()

    return parse


def key_of(choices: Mapping[str, T]) -> Callable[[str], T]:
    """Return a parser that accepts only the exact keys of ``choices``, and returns the value of the key."""

    def parse(text: str) -> T:
        if text not in choices:
            raise ValueError(f"must be one of {', '.join(choices)}")
        return choices[text]

    return parse


def boolean(text: str) -> bool:
    """Return the value of ``true`` or ``false``, in any case."""
    if text.lower() not in ("true", "false"):
        raise ValueError("must be true or false")
    return text.lower() == "true"


def go_boolean(text: str) -> bool:
    """Return the value of a text that Go's ``strconv.ParseBool`` accepts, as Consul's own client does."""
    if text in ("1", "t", "T", "true", "True", "TRUE"):
        return True
    if text in ("0", "f", "F", "false", "False", "FALSE"):
        return False
    raise ValueError("must be true or false")


class AgentUrl(NamedTuple):
    """The parts of the URL of an agent or a proxy."""

    address: Address
    user_info: Secret | None = None
    """The ``user:password`` in the URL."""
    has_port: bool = True
    """False if the URL has no port, so that ``address`` has the default port of the scheme."""


def agent_url(text: str) -> AgentUrl:
    """Return the parts of the URL of an agent.

    As in Nomad's own client, a URL without a port means port 80 or 443, and not 4646.
    """
    if not (text.isascii() and text.isprintable()) or " " in text:
        raise ValueError("must be printable ASCII without spaces")
    parts = _split(text)
    if parts.scheme == "unix":
        if not parts.path.startswith("/") or parts.netloc or parts.query or parts.fragment:
            raise ValueError("must be a URL such as unix:///path/to/api.sock")
        return AgentUrl(Address("unix", path=parts.path))
    if parts.scheme not in _DEFAULT_PORTS or not parts.netloc:
        raise ValueError(_MUST_BE_AGENT_URL)
    # Silently dropping the path would poll another URL than the user gave.
    if parts.path.strip("/") or parts.query or parts.fragment:
        raise ValueError("must end after the port: Nomad serves its API at the root, not below a path")
    scheme: Scheme = "https" if parts.scheme == "https" else "http"
    host = _host(parts)
    port = _port(parts)
    address = Address(scheme, host, port or _DEFAULT_PORTS[scheme])
    return AgentUrl(address, _user_info(parts), has_port=port is not None)


def consul_url(text: str) -> AgentUrl:
    """Return the parts of the URL of a Consul agent, which has the same form as the URL of a Nomad agent."""
    try:
        return agent_url(text)
    except ValueError as error:
        problem = str(error).replace("Nomad", "Consul")
        raise ValueError(problem.replace("https://host:4646", "https://host:8501").replace("4646", "8500")) from None


def proxy_url(text: str) -> AgentUrl:
    """Return the parts of the URL of an HTTP proxy."""
    with suppress(ValueError):
        url = agent_url(text)
        if url.address.scheme == "http":
            return url
    raise ValueError("must be a URL such as http://proxy.example.org:3128")


def _host(parts: SplitResult) -> str:
    """Return the decoded host. Reject an IPv6 address without brackets, whose last group would be read as a port."""
    host_and_port = parts.netloc.rpartition("@")[2]
    if host_and_port.count(":") > 1 and "[" not in host_and_port:
        raise ValueError("must have an IPv6 address in brackets, such as http://[2001:db8::1]:4646")
    if not _HOST_AND_PORT.fullmatch(host_and_port):
        raise ValueError(_MUST_BE_AGENT_URL)
    host = parts.hostname or ""
    is_ipv6 = ":" in host
    # A URL writes the zone of an IPv6 address as %25eth0 (RFC 6874), but a socket needs %eth0.
    host = host.replace("%25", "%", 1) if is_ipv6 else unquote(host)
    if not (_is_ip_address(host) or _HOST_NAME.fullmatch(host)):
        raise ValueError(_MUST_BE_AGENT_URL)
    return host


def _is_ip_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def _split(text: str) -> SplitResult:
    try:
        return urlsplit(text)
    except ValueError:
        raise ValueError(_MUST_BE_AGENT_URL) from None


def _port(parts: SplitResult) -> int | None:
    try:
        port = parts.port
    except ValueError:
        port = 0
    if port == 0:
        raise ValueError("must have a port from 1 to 65535")
    return port


def _user_info(parts: SplitResult) -> Secret | None:
    if parts.username is None:
        return None
    return Secret(f"{unquote(parts.username)}:{unquote(parts.password or '')}")


def listen_address(text: str) -> Listen:
    """Return the address in ``9441``, ``:9441``, ``host:9441``, ``[::1]:9441`` or ``unix:/path``.

    Port 0 means any free port.
    """
    if text.startswith("unix:"):
        path = text.removeprefix("unix:")
        if not path:
            raise ValueError("must be an address such as unix:/run/nomad-exporter.sock")
        return Listen(path=path)
    host, _, port = text.rpartition(":")
    has_brackets = host.startswith("[") and host.endswith("]")
    is_valid_host = has_brackets or ":" not in host
    is_valid_port = re.fullmatch(r"[0-9]{1,5}", port) and int(port) <= 65535
    if not (is_valid_host and is_valid_port):
        raise ValueError("must be an address such as :9441, 127.0.0.1:9441, [::1]:9441 or unix:/path")
    if has_brackets:
        host = host[1:-1]
    return Listen(host, int(port))
