"""The search: which jobs and machines match the words that a reader has typed."""

from __future__ import annotations

import unicodedata
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from functools import partial
from typing import TypeVar

from nomad_exporter.agents.nomad_names import nomad_name
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.http_server.http import HTTPError
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.web.status.jobs import ShownJob
from nomad_exporter.web.status.machines import Machine

T = TypeVar("T")

MAX_SEARCH_LENGTH = 300
"""The maximum number of characters in a search."""

_SHORT_ID = 8
"""How many characters of a node ID Nomad's commands print."""


def fold(text: str) -> str:
    """Return a text in the form in which it is compared, so that letter case and the encoding of accents are equal."""
    return unicodedata.normalize("NFKC", text).casefold()


def split_words(text: str) -> Sequence[str]:
    """Return the words of a search. Raises HTTPError if the text is too long."""
    if len(text) > MAX_SEARCH_LENGTH:
        raise HTTPError(400, f"q must have at most {MAX_SEARCH_LENGTH} characters (got {len(text)})")
    return list(dict.fromkeys(fold(text).split()))


def matching_jobs(jobs: Sequence[ShownJob], words: Sequence[str]) -> Sequence[ShownJob]:
    """Return the jobs that match all ``words``.

    A word matches a part of a job's ID or name, or the beginning of a word about its state. It must match the whole
    name of a cluster, a region or a node pool.
    """
    return _matching(jobs, words, _names_of_job, _facts_of_job, _describe_job)


def matching_machines(
    machines: Sequence[Machine], words: Sequence[str], leaders: Container[AgentKey]
) -> Sequence[Machine]:
    """Return the machines that match all ``words``.

    A word matches a part of a name, the beginning of a role or of a word of the state, or the whole of another fact.
    """
    return _matching(machines, words, _names_of_machine, _facts_of_machine, partial(_describe_machine, leaders))


def _describe_job(listed: ShownJob) -> str:
    # The finding is left out, because "running" would find a job with "0 of 2 running".
    return f"{listed.status.text} {listed.judged.verdict.explanation}"


def _describe_machine(leaders: Container[AgentKey], machine: Machine) -> str:
    is_leader = machine.agent is not None and machine.agent.snapshot.agent.key in leaders
    return " ".join([machine.status.text, *machine.roles, "leader" if is_leader else ""])


def _names_of_job(listed: ShownJob) -> Iterator[str]:
    job = listed.judged.job
    for name in filter(None, (job.key.id, job.name)):
        yield name
        yield f"{job.key.namespace}/{name}"


def _facts_of_job(listed: ShownJob) -> Iterator[str]:
    yield from _facts_of_region(listed.region)
    yield listed.judged.job.node_pool


def _names_of_machine(machine: Machine) -> Iterator[str]:
    yield from machine.names
    if machine.agent:
        # With its region, the name of every server would match a word such as "lo".
        yield nomad_name(machine.agent.snapshot).removesuffix(f".{machine.region.name}")


def _facts_of_machine(machine: Machine) -> Iterator[str]:
    yield from _facts_of_region(machine.region)
    if machine.agent:
        yield from _facts_of_agent(machine.agent.snapshot)
    if machine.node:
        node = machine.node.judged.node
        yield from (node.id, node.id[:_SHORT_ID], node.address, node.version, *node.group)


def _facts_of_agent(snapshot: Snapshot) -> Iterator[str]:
    address = snapshot.agent.address
    yield from (nomad_name(snapshot), address.host, address.host_port, str(address))
    answer = snapshot[SELF].answer
    if answer:
        yield from (answer.datacenter, answer.version)
    if answer and answer.member:
        yield answer.member.address


def _facts_of_region(region: RegionKey) -> tuple[str, ...]:
    return region.cluster, region.name, region.full_name


def _matching(
    items: Sequence[T],
    words: Sequence[str],
    names_of: Callable[[T], Iterable[str]],
    facts_of: Callable[[T], Iterable[str]],
    describe: Callable[[T], str],
) -> Sequence[T]:
    """Return the matching items in their order, but those first whose name is the whole search."""
    if not words:
        return items
    whole_search = " ".join(words)
    exact: list[T] = []
    others: list[T] = []
    for item in items:
        names = _lines(names_of(item))
        if f"\n{whole_search}\n" in names:
            exact.append(item)
            continue
        # A fact must match as a whole. Otherwise "c1" would find every client in the datacenter "dc1".
        facts = _lines(facts_of(item))
        description = fold(f" {describe(item)}")
        if all(word in names or f"\n{word}\n" in facts or f" {word}" in description for word in words):
            others.append(item)
    return exact + others


def _lines(texts: Iterable[str]) -> str:
    """Return the folded texts, each between two line breaks. No word of a search has a line break."""
    return fold("\n".join(("", *texts, "")))
