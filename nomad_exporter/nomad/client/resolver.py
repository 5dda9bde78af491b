"""Name resolution within a deadline. The system's resolver has no timeout."""

from __future__ import annotations

import socket
from functools import partial
from typing import Any

from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.client.blocking import BlockingCalls, TooManyCalls

MAX_LOOKUPS = 256
"""The maximum number of host names that are looked up at the same time, each in a thread."""

Target = tuple[int, Any]
"""An address family and a socket address."""

_Outcome = list[Target] | Exception


class Resolver:
    """Looks up host names. Concurrent requests for the same name share one lookup. Safe for threads."""

    def __init__(self) -> None:
        self._lookups = BlockingCalls[_Outcome]("lookup", MAX_LOOKUPS)

    def resolve(self, host: str, port: int, deadline: float) -> list[Target]:
        """Return the targets of a host in the order of preference, before ``deadline`` in monotonic seconds.

        Raises socket.gaierror if the lookup fails or takes too long, and UnicodeError for an invalid name.
        """
        try:
            return _find_targets(host, port, socket.AI_NUMERICHOST)
        except socket.gaierror:
            pass  # The host is no IP address, so it needs a lookup.
        try:
            outcome = self._lookups.run((host, port), partial(_look_up, host, port), deadline)
        except TooManyCalls:
            raise socket.gaierror(socket.EAI_AGAIN, "too many name resolutions take too long") from None
        except TimeoutError:
            raise socket.gaierror(socket.EAI_AGAIN, "name resolution takes too long") from None
        if isinstance(outcome, Exception):
            # Raise a copy, because several threads may have waited for this lookup.
            raise type(outcome)(*outcome.args)
        return outcome


def resolve(address: Address, resolver: Resolver, deadline: float) -> list[Target]:
    """Return the targets of an address, which may be a Unix socket. Raises as ``Resolver.resolve`` does."""
    if address.scheme == "unix":
        return [(socket.AF_UNIX, address.path)]
    return resolver.resolve(address.host, address.port, deadline)


def _look_up(host: str, port: int) -> _Outcome:
    try:
        return _find_targets(host, port)
    except (OSError, UnicodeError) as error:
        # The traceback refers to the frames that hold the error, which would be a cycle of references.
        return error.with_traceback(None)


def _find_targets(host: str, port: int, flags: int = 0) -> list[Target]:
    infos = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=flags)
    return [(family, socket_address) for family, _, _, _, socket_address in infos]
