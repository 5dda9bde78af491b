"""A history: how the exporter is set up, and what then happens to it and to its cluster. The same history always
has the same outcome.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import Literal, NamedTuple

Layout = Literal[
    "listed", "server seed", "two seeds", "client seed", "balancer seed", "beside server", "beside server, client port"
]
"""How the exporter knows its agents: from a list, or by discovery.

The seed is the server s1, the servers s1 and s2, the client c1, or a load balancer in front of all servers. Beside a
server, the exporter has the name s1 and discovers only servers. Its seed is s1, or the client on the same machine.
"""

PagingLayout = Literal[
    "one agent", "listed", "listed with roles", "server seed", "pair", "listed pair", "sidecars", "beside server",
    "shared instance", "tunnel",
]  # fmt: skip
"""The layouts of the histories about alerts.

With ``sidecars`` and ``beside server``, each server has an exporter. A sidecar monitors only its own server.
With ``shared instance``, an exporter on a client is in a second scrape job, and has the same label ``instance``.
With ``tunnel``, the seed leads to s1, and the exporter reaches no server at its own address.
"""


class Step(NamedTuple):
    """One of the ``actions``, the agent that it is done to, and the seconds that pass after it.

    The target is a name such as ``s1`` or ``c2``, ``s1/client`` for the client on the machine of s1, or ``leader``.
    """

    action: str
    target: str = ""
    wait: float = 0

    def __str__(self) -> str:
        target = f', "{self.target}"' if self.target else ""
        wait = f", wait={self.wait}" if self.wait else ""
        return f'Step("{self.action}"{target}{wait})'


@dataclass(frozen=True, slots=True, kw_only=True)
class History:
    """A healthy cluster with an exporter, and the steps that follow. The defaults are the simplest values."""

    layout: Layout | PagingLayout = "listed"
    servers: int = 3
    clients: int = 0
    has_acl: bool = False
    chance: int = 0
    """Decides all that is left to chance: the timers of the cluster, and the phases of the polls."""
    steps: tuple[Step, ...] = ()

    def __str__(self) -> str:
        """Return the history as Python code, without the defaults."""
        lines = ["History("]
        for field in fields(self):
            value = getattr(self, field.name)
            if field.name != "steps" and value != field.default:
                lines.append(f"    {field.name}={value!r},".replace("'", '"'))
        lines += ["    steps=(", *(f"        {step}," for step in self.steps), "    ),", ")"]
        return "\n".join(lines)
