"""What a check is about, according to ``--agent``, ``--cluster`` and ``--job``, and which agents it must poll."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

import click

from nomad_exporter.agents.judge.reasons import DEPLOYMENT_QUESTION, DRAIN_QUESTION, JOBS_QUESTION, Question
from nomad_exporter.base.text import list_known
from nomad_exporter.config.model import Config
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nodes.judge.ephemeral import NO_EPHEMERAL_NODES, EphemeralNodes
from nomad_exporter.nomad.agent import Agent, shared_names

_QUESTIONS_OF_FLAGS: Mapping[str, tuple[str, ...]] = {
    "--job": (JOBS_QUESTION, DEPLOYMENT_QUESTION),
    "--namespace": (JOBS_QUESTION, DEPLOYMENT_QUESTION),
    "--region": (JOBS_QUESTION, DEPLOYMENT_QUESTION, DRAIN_QUESTION),
}

_OTHER_AGENTS = ". A name in Nomad works only if it is known to be unique. To find more agents, add --nomad.discover."


@dataclass(frozen=True, slots=True)
class Selection:
    """The listed agents and the seeds of the selected clusters."""

    listed: Sequence[Agent]
    seeds: Sequence[Seed]
    names: frozenset[str]
    """The names of the agents to report on. If there are no names, the check is about all agents."""
    ephemeral: EphemeralNodes = NO_EPHEMERAL_NODES


def select(config: Config, names: Collection[str], clusters: Collection[str]) -> Selection:
    """Return what the values of ``--agent`` and ``--cluster`` select. Raises UsageError for an unknown cluster."""
    known_clusters = [agent.cluster for agent in config.agents] + [seed.agent.cluster for seed in config.seeds]
    _require_known("--cluster", clusters, known_clusters)
    listed = [agent for agent in config.agents if not clusters or agent.cluster in clusters]
    seeds = [seed for seed in config.seeds if not clusters or seed.agent.cluster in clusters]
    if config.own_agent and not names and not clusters:
        return Selection(listed, seeds, frozenset({config.own_agent}), config.ephemeral_nodes)
    return Selection(listed, seeds, frozenset(names), config.ephemeral_nodes)


def job_option_value(question: str, flag: str, values: Sequence[str]) -> str:
    """Return the value of a flag that selects jobs, or an empty text without the flag. Raises UsageError."""
    if not values:
        return ""
    questions = _QUESTIONS_OF_FLAGS[flag]
    if question not in questions:
        names = ", ".join(questions)
        raise click.UsageError(f"{flag} applies only to the questions {names} (got {question}); use check jobs {flag}")
    return single_value(flag, values)


def single_value(flag: str, values: Sequence[str]) -> str:
    """Return the value of a flag that was given. Raises UsageError if it has several values, or an empty one."""
    if len(set(values)) > 1:
        raise click.UsageError(f"{flag} must be given once (got {len(values)} values)")
    # A script with an unset variable would otherwise ask about all jobs.
    if not values[0]:
        raise click.UsageError(f"{flag} must not be empty")
    return values[0]


def agents_to_poll(question: str, names: Collection[str], agents: Sequence[Agent]) -> list[Agent]:
    """Return the agents that the question is about. For the quorum, add every agent that may be a server."""
    if question != Question.QUORUM:
        return [agent for agent in agents if not names or agent.name in names]
    # If there is only one agent, the question is about that agent, even if it is a client and was not named.
    if len(agents) == 1:
        return list(agents)
    return [agent for agent in agents if agent.name in names or not agent.is_client]


def require_agents(names: Collection[str], agents: Sequence[Agent]) -> None:
    """Raise UsageError unless each name belongs to exactly one of the ``agents``."""
    _require_known("--agent", names, (agent.name for agent in agents), _OTHER_AGENTS)
    ambiguous = shared_names(agents).intersection(names)
    if ambiguous:
        name = min(ambiguous)
        clusters = list_known(agent.cluster for agent in agents if agent.name == name)
        raise click.UsageError(f"--agent {name} requires --cluster, one of {clusters}")


def _require_known(flag: str, values: Iterable[str], choices: Iterable[str], hint: str = "") -> None:
    known = dict.fromkeys(choices)
    for value in values:
        if value not in known:
            raise click.UsageError(f"{flag} must be one of {list_known(known)} (got {value!r}){hint}")
