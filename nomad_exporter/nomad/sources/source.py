"""What a source is: something that is polled, and under whose name polls are counted, logged and stored."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.session import NomadRequest, Session


class Answer(Protocol):
    """A decoded reply."""

    @property
    def invalid_fields(self) -> tuple[str, ...]:
        """The names of the fields that could not be decoded."""

    @property
    def omitted(self) -> Mapping[str, int]:
        """How many values of each kind were left out because of a limit."""


A = TypeVar("A", bound=Answer)


@dataclass(frozen=True, kw_only=True, eq=False)
class Source(Generic[A]):
    """The name of something that is polled, and the rules for when it is polled. Its answers have the type ``A``."""

    name: str
    """The value of the label ``source``."""
    permission: str = ""
    """The ACL capability that the token needs."""
    verdicts: tuple[str, ...] = ()
    """The names of the verdicts that depend on the answers."""
    role: Role | None = None
    """The role of the agents that are polled, or None to poll all agents."""
    needs_leader: bool = False
    """Whether an agent is polled only while it reaches its leader."""
    optional: bool = False
    """Whether a setting must enable the source."""

    def __str__(self) -> str:
        return self.name

    def applies_to(self, roles: Collection[Role]) -> bool:
        """Return whether agents with these roles are polled."""
        return self.role is None or self.role in roles


@dataclass(frozen=True, kw_only=True, eq=False)
class AgentSource(Source[A], NomadRequest[A]):
    """A source about a single agent. It is also the request that a poll sends."""

    def poll(self, session: Session) -> A | Failure:
        """Poll the source once."""
        return session.get(self)
