"""The problems of clients that are ready, although allocations cannot start on them."""

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.jobs.errors import ErrorRow
from nomad_exporter.jobs.judge.remedy import SHORT_ID
from nomad_exporter.nodes.judge.texts import exclusion_advice
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, About, Problem, as_read
from nomad_exporter.problems.situation.failing_clients import FailingClient, find_failing_clients
from nomad_exporter.problems.situation.situation import Situation

_HANG = ErrorRow(
    "they hang without an error, as when Docker does not respond",
    "If the driver's service hangs (timeout 10 docker ps), restart it, which can stop its containers.",
)


def problems_of_failing_clients(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each failing client."""
    for client in find_failing_clients(situation.jobs, situation.nodes, situation.now):
        yield from as_read(_problem(client), [client.evidence], situation.now)


def _problem(client: FailingClient) -> Problem:
    region = client.evidence.region
    node = client.judged.node
    fault = client.fault
    row = fault.error.row if fault.error else _HANG
    jobs = format_list([truncate(str(key), MAX_NAME_LENGTH) for key in fault.jobs])
    evidence = f"Nomad calls the client ready, but allocations of {jobs} have had this fault there."
    key, origin = fault.example
    options = {"namespace": key.namespace}
    command = nomad_command("alloc status", origin.allocation_id[:SHORT_ID], region=region.name, options=options)
    stable_command = nomad_command("node status", origin.node_id[:SHORT_ID], region=region.name)
    return Problem(
        kind=Kind.NODE_FAILING,
        region=region,
        name=node.name,
        about=About(node=node, affected_jobs=frozenset(fault.jobs)),
        message=f"Allocations do not start: {row.text}. {evidence}",
        details=f"{row.text}. {evidence}",
        remedy=Remedy(exclusion_advice(node, region.name, row.advice), command, stable_command=stable_command),
        is_confirmed=True if fault.is_lasting else None,
    )
