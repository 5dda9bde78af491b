"""Any response about jobs results in valid pages or in a classified failure."""

from __future__ import annotations

import json
from random import Random

import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families as parse_openmetrics

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.events import compare_jobs
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from nomad_exporter.output.metrics.formats import Format
from nomad_exporter.regions.metrics import region_sections
from tests.support.fuzzing import STATUSES, mutated
from tests.support.job_server import RECORDING, recorded_allocations
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import REGION, app_state_with
from tests.support.regions import ANY_SERVER, region_store
from tests.support.rendering import exposition

SEEDS = 7

MUTATED_SHARE = 0.3
"""The share of the responses of a read, and of the entries of a list, that are mutated."""

EXTREME_SHARE = 0.02
"""The share of the numbers that are replaced by one of the ``EXTREME_NUMBERS``."""

EXTREME_NUMBERS = (0, -1, 2**31, -(2**31), 2**63 - 1, -(2**63))
"""Numbers that the decoders may accept, so that they reach the judgement."""

EVALUATIONS = [
    {"ID": "1", "Namespace": "default", "JobID": "web", "CreateTime": 10**18, "ModifyTime": 10**18},
    {"ID": "2", "Namespace": "shop", "JobID": "payments", "CreateTime": 10**18, "WaitUntil": "2020-01-01T00:00:00.5Z"},
]
"""Work that has waited for years. The recording has no such evaluations."""


class BrokenServer:
    """Replays the recording of a real cluster. While ``is_broken`` is set, it mutates some of the responses."""

    def __init__(self, seed):
        recording = json.loads(RECORDING.read_text(encoding="utf-8"))
        self.now = Instant(recording["time"], 0.0)
        self.is_broken = False
        self._responses = recording["responses"]
        self._allocations = [
            [{**allocation, "TaskGroup": "app", "CreateIndex": 10**9} for allocation in allocations]
            for allocations in recorded_allocations("2.0.5").values()
        ]
        self._rng = Random(seed)  # noqa: S311
        self._index = 0

    def send(self, path, *_, **__):
        self._index += 1
        headers = {b"x-nomad-index": b"%d" % self._index}
        if "/v1/evaluations" in path and "per_page" in path:
            body = EVALUATIONS
        elif "per_page" in path or "prefix" in path:
            return Reply(200, b"[]", headers)
        elif path in self._responses:
            body = self._responses[path]["body"]
        elif "/allocations" in path:
            body = self._rng.choice(self._allocations)
        else:
            return Reply(self._rng.choice(STATUSES), b"job not found", headers)
        if not self.is_broken:
            return Reply(200, json.dumps(body).encode(), headers)
        body = self._with_extreme_numbers(body)
        if path.startswith("/v1/jobs"):
            # One invalid byte would fail the whole read, and leave nothing to judge.
            entries = [self._mutate_keeping_json(entry) for entry in body]
            return Reply(200, json.dumps(entries).encode(), headers)
        return Reply(200, self._mutate(body), headers)

    def _mutate(self, value):
        encoded = json.dumps(value).encode()
        return mutated(self._rng, [encoded]) if self._rng.random() < MUTATED_SHARE else encoded

    def _mutate_keeping_json(self, value):
        try:
            changed = json.loads(self._mutate(value))
            json.dumps(changed, ensure_ascii=False, allow_nan=False).encode()
        except (ValueError, RecursionError):
            return value
        return changed

    def _with_extreme_numbers(self, value):
        if isinstance(value, dict):
            return {key: self._with_extreme_numbers(item) for key, item in value.items()}
        if isinstance(value, list):
            return [self._with_extreme_numbers(item) for item in value]
        if type(value) is int and self._rng.random() < EXTREME_SHARE:
            return self._rng.choice(EXTREME_NUMBERS)
        return value


def check_metrics(rendered):
    text = exposition(region_sections([rendered]), Format.OPENMETRICS).decode()
    samples = [sample for family in parse_openmetrics(text) for sample in family.samples]
    assert len({(sample.name, *sample.labels.items()) for sample in samples}) == len(samples)
    assert [sample for sample in samples if "_allocations_" in sample.name and sample.value < 0] == []


def check_pages(region):
    app_state = app_state_with(region)
    for accept in ("text/plain", "text/html"):
        assert handle(app_state, get("/", accept=accept), NOW).status_code == 200
    assert handle(app_state, get("/health/jobs"), NOW).status_code == 503


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(SEEDS))
def test_mutated_responses_give_valid_pages_or_a_failure(seed):
    server = BrokenServer(seed)
    store = region_store(has_jobs=True, clusters=None)
    known = {}
    previous = None
    for is_broken in (seed % 2 == 0, True, False):
        server.is_broken = is_broken
        server.now += 30.0
        jobs = read_jobs(Session(server.send, lambda: server.now, 10.0), JobOptions(), previous)
        if isinstance(jobs, Failure):
            assert is_broken
            continue
        previous = jobs
        entry = store.record(REGION, Reading(JOBS, jobs, server.now, 0.0), ANY_SERVER)
        region = RegionJobs(REGION, entry.listing.judgement, 0.0)
        known, events = compare_jobs(known, [region])
        assert all(event.log_fields() for event in events)
        check_metrics(entry.rendered)
        check_pages(region)
    assert any(judged.verdict.trouble.task for judged in region.known.not_ok if judged.verdict.trouble)
