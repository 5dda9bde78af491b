"""The limit of entries: every list and map has it, and it holds before the entries are built."""

import importlib
import json
import pkgutil
import tracemalloc

import msgspec
import pytest
from msgspec import inspect
from msgspec.json import Decoder

from nomad_exporter import discovery, drain, jobs, nodes, nomad, regions
from nomad_exporter.jobs.read.endpoints import job_list
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder, TooMany, build_outline
from nomad_exporter.nomad.reply import Reply

LIMIT = 100


class Task(msgspec.Struct, rename="pascal"):
    name: str = ""
    ports: list[int] | None = None


class Group(msgspec.Struct, rename="pascal"):
    tasks: dict[str, Task | None] | None = None


def keys(count):
    return map(str, range(count))


SHAPES = {
    "raw entries": (list[msgspec.Raw], lambda count: [{}] * count),
    "objects": (list[Task], lambda count: [{}] * count),
    "texts": (set[str], lambda count: list(keys(count))),
    "empty texts": (list[str], lambda count: [""] * count),
    "keys": (dict[str, msgspec.Raw], lambda count: dict.fromkeys(keys(count), 0)),
    "map in an entry": (list[Group], lambda count: [{"Tasks": dict.fromkeys(keys(count - 1))}]),
    "list in a map": (Group, lambda count: {"Tasks": {"main": {"Ports": [0] * (count - 1)}}}),
    "many short lists": (list[Task], lambda count: [{"Ports": [0] * 9}] * (count // 10) + [{}] * (count % 10)),
}
"""A type, and a function that returns a value of that type with a number of entries."""


def encode(value):
    """Return JSON with commas in a text, so that the entries must be counted."""
    if isinstance(value, list) and isinstance(value[0], dict):
        value = [{**value[0], "Skipped": "," * LIMIT}, *value[1:]]
    return json.dumps(value, separators=(",", ":")).encode()


def peak_of_refusal(decode, body, error):
    """Return how many bytes are allocated at most until ``decode`` raises the error."""
    tracemalloc.start()
    try:
        with pytest.raises(error):
            decode(body)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("shape", SHAPES)
def test_body_at_the_limit_is_decoded_as_without_a_limit(shape):
    kind, build = SHAPES[shape]
    body = encode(build(LIMIT))
    assert BoundedDecoder(Decoder(kind), LIMIT).decode(body) == Decoder(kind).decode(body)


@pytest.mark.parametrize("shape", SHAPES)
def test_refusal_takes_less_memory_than_the_body(shape):
    kind, build = SHAPES[shape]
    body = encode(build(50_000))
    assert peak_of_refusal(BoundedDecoder(Decoder(kind), LIMIT).decode, body, TooMany) < len(body)


def test_first_entry_beyond_the_limit_is_refused_by_name():
    with pytest.raises(TooMany, match=r"^more than 2 nodes$"):
        BoundedDecoder(Decoder(list[Task]), 2, "nodes").decode(b"[{},{},{}]")


@pytest.mark.parametrize("entry", [0, 0.5, None, "", []])
def test_long_list_of_other_values_than_objects_is_refused_as_cheaply(entry):
    body = encode([entry] * 50_000)
    decoder = BoundedDecoder(Decoder(list[msgspec.Raw]), LIMIT)
    assert peak_of_refusal(decoder.decode, body, msgspec.ValidationError) < len(body)


def test_list_of_jobs_has_its_own_limit():
    body = encode([{}] * (job_list.ENTRIES_LIMIT + 1))
    with pytest.raises(TooMany, match="jobs and periodic runs"):
        next(job_list.decode_entries(Reply(200, body), ()))


def test_job_with_too_many_entries_hides_no_other_job():
    job = {"ID": "api", "Namespace": "default", "Type": "service", "Status": "running"}
    large = {**job, "Meta": dict.fromkeys(keys(SMALL_BODY_ENTRIES + 1), "")}

    first, second = job_list.decode_entries(Reply(200, encode([large, job])), ())

    assert first is None
    assert second.id == "api"


def test_list_that_cannot_be_counted_is_an_error_at_import():
    with pytest.raises(TypeError, match="cannot be counted"):
        BoundedDecoder(Decoder(list[float]))


@pytest.mark.ci
def test_no_decoder_without_a_limit_has_a_list_or_a_map():
    outlines = {}
    for package in (discovery, drain, jobs, nodes, nomad, regions):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            for name, value in vars(importlib.import_module(module.name)).items():
                if isinstance(value, Decoder):
                    outlines[f"{module.name}.{name}"] = build_outline(inspect.type_info(value.type))

    assert outlines
    assert [name for name, outline in outlines.items() if outline] == []
