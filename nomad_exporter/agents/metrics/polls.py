"""Families about the monitored agent and the polls of its sources. They are present even while the agent is down."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from nomad_exporter.agents.snapshot import Reading, SourceState
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Samples, one

_SOURCE = ("source",)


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
