"""Families about the monitored agent and the polls of its sources. They are present even while the agent is down.

They also tell when the certificates and the token of these polls expire.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from nomad_exporter.agents.chains import chain_of_agent
from nomad_exporter.agents.history import History, Transition
from nomad_exporter.agents.snapshot import Reading, Snapshot, SourceState
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Samples, one

_SOURCE = ("source",)

_FROM_TO = ("from", "to")


def _each_source(value: Callable[[SourceState[Any]], Number]) -> Callable[[SourceState[Any]], Samples]:
    def samples(state: SourceState[Any]) -> Samples:
        return [((state.source.name,), value(state))]

    return samples


def _last_reading(value: Callable[[Reading[Any]], Number]) -> Callable[[SourceState[Any]], Samples]:
    def samples(state: SourceState[Any]) -> Samples:
        if state.last is None:
            return ()
        return [((state.source.name,), value(state.last))]

    return samples


def _failing(state: SourceState[Any]) -> Samples:
    if state.failure is None:
        return ()
    return [((state.source.name, state.failure.reason), 1)]


def _last_success(state: SourceState[Any]) -> Samples:
    if state.answered is None:
        return ()
    return [((state.source.name,), state.answered.wall)]


def _invalid_fields(state: SourceState[Any]) -> Samples:
    if state.answer is None:
        return ()
    return [((state.source.name,), len(state.answer.invalid_fields))]


AGENT_INFO: Family[Agent] = Family(
    "nomad_exporter_agent_info",
    "Monitored agent and its configured labels; present even while the agent is down.",
    "configuration",
    lambda agent: [((str(agent.address),), 1)],
    ("address",),
    is_essential=True,
)
"""This family alone also has the labels that the configuration sets for the agent."""


@dataclass(frozen=True, slots=True)
class Omitted:
    """The number of values of an answer that are left out because of a limit, by their kind."""

    source: str
    numbers: Mapping[str, int]


OMITTED: Family[Omitted] = Family(
    "nomad_exporter_poll_omitted_values",
    "Values of the last answer left out because of a limit; absent if there are none.",
    "polls",
    lambda omitted: [((omitted.source, kind), number) for kind, number in omitted.numbers.items() if number],
    ("source", "kind"),
    is_essential=True,
)

OMITTED_FAMILIES: Family[int] = Family(
    "nomad_exporter_omitted_families",
    "Metric families of unknown stats left out because of a limit; absent if there are none.",
    "self: stats",
    one,
)

POLLS: tuple[Family[SourceState[Any]], ...] = (
    Family(
        "nomad_exporter_polls_total",
        "Polls of this source.",
        "polls",
        _each_source(lambda state: state.polls),
        _SOURCE,
        "counter",
    ),
    Family(
        "nomad_exporter_poll_failures_total",
        "Failed polls of this source.",
        "polls",
        _each_source(lambda state: state.failures),
        _SOURCE,
        "counter",
    ),
    Family(
        "nomad_exporter_poll_failing",
        "Whether the last poll failed, with the reason; absent if it succeeded.",
        "polls",
        _failing,
        ("source", "reason"),
        is_essential=True,
    ),
    Family(
        "nomad_exporter_poll_duration_seconds",
        "Duration of the last poll.",
        "polls",
        _last_reading(lambda reading: reading.seconds),
        _SOURCE,
    ),
    Family(
        "nomad_exporter_poll_lateness_seconds",
        "Delay between the scheduled and the actual start of the last poll.",
        "polls",
        _last_reading(lambda reading: reading.lateness),
        _SOURCE,
    ),
    Family(
        "nomad_exporter_poll_last_success_timestamp_seconds",
        "Time of the last successful poll; absent before the first.",
        "polls",
        _last_success,
        _SOURCE,
        is_essential=True,
    ),
    Family(
        "nomad_exporter_poll_invalid_fields",
        "Values in the last answer that could not be decoded and are not exported.",
        "polls",
        _invalid_fields,
        _SOURCE,
    ),
)


def _agent_expiry(snapshot: Snapshot) -> Samples:
    chain = chain_of_agent(snapshot)
    return one(chain[0].expires) if chain else ()


def _token_expiry(snapshot: Snapshot) -> Samples:
    return one(snapshot.token.expires) if snapshot.token else ()


def _token_validity(snapshot: Snapshot) -> Samples:
    return one(snapshot.token.seconds) if snapshot.token else ()


EXPIRY: tuple[Family[Snapshot], ...] = (
    Family(
        "nomad_agent_certificate_expiry_timestamp_seconds",
        "Expiry time of the agent's certificate.",
        "polls",
        _agent_expiry,
        is_essential=True,
    ),
    Family(
        "nomad_exporter_client_certificate_expiry_timestamp_seconds",
        "Expiry time of the client certificate presented to the agent.",
        "polls",
        lambda snapshot: one(snapshot.certificates.own_expiry),
        is_essential=True,
    ),
    Family(
        "nomad_exporter_token_expiry_timestamp_seconds",
        "Expiry time of the ACL token sent to the agent; absent if it has none.",
        "polls",
        _token_expiry,
        is_essential=True,
    ),
    Family(
        "nomad_exporter_token_validity_seconds",
        "Lifetime of the ACL token sent to the agent, from its creation to its expiry.",
        "polls",
        _token_validity,
        is_essential=True,
    ),
)


def _counter(transition: Transition, help: str, origin: str, labels: tuple[str, ...] = ()) -> Family[History]:
    """Return the family that counts one kind of transition."""

    def samples(history: History) -> Samples:
        return history.counts.get(transition, {}).items()

    return Family(f"nomad_agent_{transition}_total", help, origin, samples, labels, "counter")


def _last_changes(history: History) -> Samples:
    """Return for each value of the label ``change`` the time of its newest transition."""
    newest: dict[str, float] = {}
    for transition, change in CHANGES.items():
        if transition in history.changed:
            newest[change] = max(history.changed[transition], newest.get(change, 0.0))
    return [((change,), changed_at) for change, changed_at in newest.items()]


CHANGES: Mapping[Transition, str] = {
    Transition.LEADER_CHANGES: "leader",
    Transition.LEADER_LOSSES: "leader",
    Transition.RAFT_STATE_TRANSITIONS: "raft_state",
    Transition.RAFT_TERM_INCREASES: "term",
    Transition.MEMBER_TRANSITIONS: "members",
    Transition.MEMBERS_APPEARED: "members",
    Transition.MEMBERS_VANISHED: "members",
    Transition.RESTARTS: "restart",
    Transition.HEALTH_TRANSITIONS: "health",
    Transition.VERSION_CHANGES: "version",
}
"""The value of the label ``change`` for each transition."""

TRANSITIONS: tuple[Family[History], ...] = (
    _counter(
        Transition.LEADER_CHANGES,
        "Leader changes observed by this server.",
        "self: stats.nomad.leader_addr",
    ),
    _counter(
        Transition.LEADER_LOSSES,
        "Leader losses after which this server found the same leader again.",
        "self: stats.nomad.leader_addr",
    ),
    _counter(
        Transition.RAFT_STATE_TRANSITIONS,
        "Raft state changes of this server.",
        "self: stats.raft.state",
        _FROM_TO,
    ),
    _counter(
        Transition.RAFT_TERM_INCREASES,
        "Polls that found this server in a higher Raft term than before.",
        "self: stats.raft.term",
    ),
    _counter(
        Transition.MEMBER_TRANSITIONS,
        "Status changes of gossip members observed by this server.",
        "members: Status",
        _FROM_TO,
    ),
    _counter(
        Transition.MEMBERS_APPEARED,
        "Gossip members that appeared in the answers of this server, returning members included.",
        "members: Name",
    ),
    _counter(
        Transition.MEMBERS_VANISHED,
        "Gossip members that were missing from two consecutive answers of this server.",
        "members: Name",
    ),
    _counter(
        Transition.RESTARTS,
        "Restarts of the agent detected in its answers or by refused connections.",
        "self: stats, member, config; refused polls",
    ),
    _counter(
        Transition.HEALTH_TRANSITIONS,
        "Health changes of the agent in this role, by new state.",
        "health: ok",
        ("role", "to"),
    ),
    _counter(
        Transition.VERSION_CHANGES,
        "Version changes of the agent.",
        "self: config.Version",
    ),
    Family(
        "nomad_agent_last_change_timestamp_seconds",
        "Time of the last observed change of this kind; absent before the first.",
        "polls",
        _last_changes,
        ("change",),
    ),
)
