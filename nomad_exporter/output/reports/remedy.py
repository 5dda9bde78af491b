"""Remedies: what to do about an agent, a cluster, a node or a job, and commands that are ready to paste."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, replace

from nomad_exporter.base.text import printable
from nomad_exporter.nomad.agent import UNKNOWN_REGION

ANY_JOB = "JOB"
"""Stands for the job in a command that is a part of the advice."""

_SEE_STATUS_PAGE = "The status page has the command for the affected allocation."


@dataclass(frozen=True, slots=True)
class Remedy:
    """Advice in whole sentences, and the command with which to begin."""

    advice: str
    """It does not repeat the command, so that equal faults of several jobs or nodes can share their advice."""

    command: str = ""
    _: KW_ONLY
    is_action: bool = False
    """Whether the command carries out the last sentence of the advice. Otherwise it only shows something."""

    stable_command: str = ""
    """Replaces the command in a label if the command names an allocation that changes while the fault lasts."""

    job_arguments: str = ""
    """The quoted options and ID that take the place of ``ANY_JOB`` wherever the advice is given for only one job."""

    @property
    def own_advice(self) -> str:
        """The advice for this subject alone, whose commands are ready to paste."""
        return self.advice.replace(ANY_JOB, self.job_arguments) if self.job_arguments else self.advice

    def for_several(self) -> Remedy:
        """Return the remedy for all subjects with the same advice, which must not seem to repair them all at once."""
        return replace(self, job_arguments="")

    def for_label(self) -> Remedy:
        """Return the remedy for a label of a metric, where each new text begins a new series."""
        if not self.stable_command:
            return self
        return Remedy(f"{self.advice} {_SEE_STATUS_PAGE}", self.stable_command, job_arguments=self.job_arguments)

    def __str__(self) -> str:
        if not self.command:
            return self.own_advice
        lead = "To do that:" if self.is_action else "First look:"
        return f"{self.own_advice} {lead} {self.command}"  # A full stop after the command would be pasted with it.


NO_REMEDY = Remedy("None.")
"""The remedy if there is nothing to do."""


def nomad_command(subcommand: str, argument: str = "", *, region: str, options: Mapping[str, str] | None = None) -> str:
    """Return ``nomad SUBCOMMAND`` for a shell, with the ``options`` that have a value, and then the ``argument``.

    The command names its ``region`` whenever that is known. The exporter cannot know which agent the user's CLI talks
    to, and it may monitor only one region of a federation.
    """
    command = shlex.join(["nomad", *subcommand.split()])
    return f"{command} {nomad_arguments(argument, region=region, options=options)}".rstrip()


def nomad_arguments(argument: str, *, region: str, options: Mapping[str, str] | None = None) -> str:
    """Return what follows the subcommand in a ``nomad_command``."""
    if region == UNKNOWN_REGION:
        region = ""
    all_options = {"region": region, **(options or {})}
    words = [f"-{name}={value}" for name, value in all_options.items() if value]
    if argument.startswith("-"):
        words.append("--")
    if argument:
        words.append(argument)
    return printable(shlex.join(words))
