"""Renders an agent as exposition text, once for each reading. ``page.py`` joins the lines at a scrape."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.agents.budget import ValueBudget
from nomad_exporter.agents.chains import chain_of_agent
from nomad_exporter.agents.metrics import ANSWERS
from nomad_exporter.agents.metrics.agent_self import INFO, registered_info, unknown
from nomad_exporter.agents.metrics.polls import (
    AGENT_INFO,
    EXPIRY,
    OMITTED,
    OMITTED_FAMILIES,
    POLLS,
    TRANSITIONS,
    Omitted,
)
from nomad_exporter.agents.metrics.verdicts import CLUSTERS, VERDICTS
from nomad_exporter.agents.snapshot import Snapshot, SourceState
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import SELF, Source
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Header, Samples, one
from nomad_exporter.output.metrics.formats import Labels
from nomad_exporter.output.metrics.lines import (
    Chunks,
    LineCache,
    Lines,
    name_labels,
    render_family,
    render_samples,
    render_table,
    table_samples,
)

SERIES_PER_HOUR = 5000
"""How many different series the answers of one agent may have in an hour.

Only series with labels and series of unknown stats count. The largest real answers have 3,200 at a time. Every new
series costs Prometheus memory for hours.
"""

SeriesKey = tuple[str, tuple[str, ...]]
"""What an agent can choose about a series: the name of the family and the values of its labels."""

_NEW_BUDGET: ValueBudget[SeriesKey] = ValueBudget(SERIES_PER_HOUR, 3600.0)
_NEVER = Instant(-math.inf, -math.inf)

CATALOGUE: tuple[tuple[Family[Any], ...], ...] = (
    (AGENT_INFO,),
    CLUSTERS,
    VERDICTS,
    EXPIRY,
    POLLS,
    (OMITTED,),
    TRANSITIONS,
    *ANSWERS.values(),
    (OMITTED_FAMILIES,),
)
"""The tables of families, in the order of the exposition."""

_FULL_NAMES = frozenset(family.name for table in CATALOGUE for family in table)

NAMES = _FULL_NAMES | {name.removesuffix("_total") for name in _FULL_NAMES}
"""The names that an unknown stat must not take. OpenMetrics names a counter without the suffix of its samples."""


class RenderedAnswer(Struct, frozen=True):
    """The rendered sample lines of one answer: the chunks of its families, and the chunk of what was ``omitted``."""

    chunks: Chunks
    omitted: bytes
    answer: object = None
    """The answer whose samples the ``chunks`` show. None if the budget has left out some of its series.

    The snapshot keeps the answer anyway, while its samples would take more memory.
    """
    unknown: Mapping[str, tuple[Header, bytes]] = {}
    """The header and the chunk of each unknown stat, by the name of its family."""


class Rendered(Struct, frozen=True):
    """The rendered sample lines of the ``snapshot`` of one agent."""

    snapshot: Snapshot
    labels: Labels
    """The labels that every line has."""
    verdicts: LineCache
    """The lines of the verdicts at the last scrape. They depend on the time, but they rarely change."""
    agent_info: bytes
    expiry: Chunks
    polls: Mapping[Source[Any], Chunks]
    transitions: Chunks
    answers: Mapping[Source[Any], RenderedAnswer] = {}
    series: ValueBudget[SeriesKey] = _NEW_BUDGET
    """The series that ``answers`` have had in this hour."""
    is_minimal: bool = False
    """Whether the agent has only the essential families."""


def render_agent(snapshot: Snapshot, source: Source[Any] | None, previous: Rendered | None) -> Rendered:
    """Render a snapshot, and reuse everything in ``previous`` that the reading of ``source`` did not change.

    Without ``source`` or without ``previous``, render everything.
    """
    return _render(snapshot, source, previous, is_minimal=False)


def render_agent_minimally(snapshot: Snapshot, source: Source[Any] | None, previous: Rendered | None) -> Rendered:
    """Render a snapshot like ``render_agent``, but give an agent that is only a client only the essential families."""
    return _render(snapshot, source, previous, is_minimal=snapshot.known_roles == {Role.CLIENT})


def _render(snapshot: Snapshot, source: Source[Any] | None, previous: Rendered | None, *, is_minimal: bool) -> Rendered:
    if source is None or previous is None or previous.is_minimal != is_minimal:
        rendered = _render_everything(snapshot, is_minimal=is_minimal)
    else:
        rendered = _render_changes(snapshot, source, previous)
    if snapshot[SELF].answer is None:
        return _with_registration(rendered)
    return rendered


def _render_everything(snapshot: Snapshot, *, is_minimal: bool) -> Rendered:
    agent = snapshot.agent
    labels = name_labels(agent.name, agent.cluster)
    rendered = Rendered(
        snapshot,
        labels,
        LineCache(),
        agent_info=render_family(AGENT_INFO, agent, {**labels, **dict(agent.labels)}),
        expiry=render_table(EXPIRY, snapshot, labels),
        polls={
            state.source: render_table(POLLS, state, labels, is_minimal=is_minimal) for state in snapshot.source_states
        },
        transitions=render_table(TRANSITIONS, snapshot.history, labels, is_minimal=is_minimal),
        is_minimal=is_minimal,
    )
    for source, state in snapshot.states.items():
        if state.answer is not None:
            rendered = _render_answer(rendered, source)
    return rendered


def _what_expires(snapshot: Snapshot) -> object:
    return chain_of_agent(snapshot), snapshot.certificates.own, snapshot.token


def _render_polls(state: SourceState[Any], previous: Rendered) -> Chunks:
    earlier = None
    if state.source in previous.polls:
        chunks = previous.polls[state.source]
        earlier_state = previous.snapshot[state.source]
        if earlier_state is state:
            return chunks
        earlier = Lines(table_samples(POLLS, earlier_state, is_minimal=previous.is_minimal), chunks)
    return render_samples(POLLS, table_samples(POLLS, state, is_minimal=previous.is_minimal), previous.labels, earlier)


def _render_changes(snapshot: Snapshot, source: Source[Any], previous: Rendered) -> Rendered:
    polls = {state.source: _render_polls(state, previous) for state in snapshot.source_states}
    transitions = previous.transitions
    if snapshot.history.counts is not previous.snapshot.history.counts:
        transitions = render_table(TRANSITIONS, snapshot.history, previous.labels, is_minimal=previous.is_minimal)
    expiry = previous.expiry
    if _what_expires(snapshot) != _what_expires(previous.snapshot):
        expiry = render_table(EXPIRY, snapshot, previous.labels)
    answers = {kept: answer for kept, answer in previous.answers.items() if snapshot[kept].answer}
    rendered = replace(
        previous, snapshot=snapshot, expiry=expiry, polls=polls, transitions=transitions, answers=answers
    )
    if _needs_rendering(snapshot, source, previous):
        return _render_answer(rendered, source)
    return rendered


def _with_registration(rendered: Rendered) -> Rendered:
    """Return the rendering of an agent that has not answered ``self``, with its identity as discovery knows it."""
    agent = rendered.snapshot.agent
    if not agent.is_discovered or agent.registration is None:
        return rendered
    identity = registered_info(agent.registration, agent.region)
    samples = [identity if family is INFO else () for family in ANSWERS[SELF]]
    chunks = render_samples(ANSWERS[SELF], samples, rendered.labels)
    return replace(rendered, answers={**rendered.answers, SELF: RenderedAnswer(chunks, b"")})


def _needs_rendering(snapshot: Snapshot, source: Source[Any], previous: Rendered) -> bool:
    """Return whether the newest poll of ``source`` was answered, and the answer must be rendered now."""
    state = snapshot[source]
    if state.answer is None or state.failure:
        return False
    if previous.series.is_over(state.answered or _NEVER):
        return True  # The budget begins a new hour, and must admit the series of an unchanged answer again.
    return source not in previous.answers or state.answer != previous.snapshot[source].answer


def _render_answer(rendered: Rendered, source: Source[Any]) -> Rendered:
    """Return ``rendered`` with the newest answer of ``source``, as far as the budget of the agent's series allows."""
    state = rendered.snapshot[source]
    answer: Any = state.answer
    families = ANSWERS.get(source, ())  # The families of an answer about the region are in the store of regions.
    stats = {} if rendered.is_minimal else _unknown_stats(answer, rendered.snapshot)
    samples = table_samples(families, answer, is_minimal=rendered.is_minimal)
    keys: list[SeriesKey] = [
        (family.name, values)
        for family, own_samples in zip(families, samples, strict=True)
        if family.labels
        for values, _ in own_samples
    ]
    keys += [(name, ()) for name in stats]
    budget = rendered.series.admit(keys, state.answered or _NEVER)
    over_budget = frozenset(keys) - budget.admitted
    if over_budget:  # This is rare, because most agents stay far below the limit.
        samples = [_within_budget(family, own, over_budget) for family, own in zip(families, samples, strict=True)]

    earlier = None
    previous = rendered.answers.get(source)
    if previous and previous.answer is not None:
        earlier = Lines(table_samples(families, previous.answer, is_minimal=rendered.is_minimal), previous.chunks)
    labels = rendered.labels
    chunks = render_samples(families, samples, labels, earlier)
    unknown_chunks = {}
    for name, (header, value) in stats.items():
        if (name, ()) not in over_budget:
            unknown_chunks[name] = (header, render_family(Family(name, "", "", one), value, labels))
    omitted = render_family(OMITTED, Omitted(source.name, {**answer.omitted, "series": len(over_budget)}), labels)
    newest = RenderedAnswer(chunks, omitted, None if over_budget else answer, unknown_chunks)
    return replace(rendered, series=budget, answers={**rendered.answers, source: newest})


def _unknown_stats(answer: object, snapshot: Snapshot) -> dict[str, tuple[Header, Number]]:
    """Return the header and the value of each stat that the catalogue lacks, by the name of its family."""
    if not isinstance(answer, AgentSelf):
        return {}
    stats = unknown(answer, snapshot.kinds)
    return {header.name: (header, value) for header, value in stats if header.name not in NAMES}


def _within_budget(family: Family[Any], samples: Samples, over_budget: Collection[SeriesKey]) -> Samples:
    """Return the samples of a family without the series that are over the budget."""
    return [(values, value) for values, value in samples if (family.name, values) not in over_budget]
