"""The command with which an operator gets a page of the exporter on its own machine."""

from __future__ import annotations

import shlex

from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nomad.agent import join_host_port

_WILDCARDS = ("", "0.0.0.0", "::")  # noqa: S104  # Nothing listens here.


def curl_command(address: Listen, path: str, *, has_tls: bool) -> str:
    """Return a command for a shell that gets a ``path``, including any route prefix, from a listening ``address``."""
    words = ["curl", "-s"]
    host = join_host_port("localhost" if address.host in _WILDCARDS else address.host, address.port)
    if address.path:
        host = "localhost"
        is_abstract = address.path.startswith("@")
        words += ["--abstract-unix-socket", address.path[1:]] if is_abstract else ["--unix-socket", address.path]
    if has_tls:
        # The request stays on the machine, and the certificate rarely names that address.
        return shlex.join([*words, "--insecure", f"https://{host}{path}"])
    return shlex.join([*words, host + path])
