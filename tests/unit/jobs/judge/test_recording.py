"""The verdicts about the jobs of a real Nomad 1.11.3, which were broken on purpose."""

from __future__ import annotations

import pytest

from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from tests.support.job_server import read_recording
from tests.support.sentences import GIVEN_UP


@pytest.fixture(scope="module")
def judged():
    jobs, now = read_recording()
    return {key.id: job for key, job in judge_jobs((), jobs, None, now).by_key.items()}


def test_exactly_the_broken_jobs_need_attention(judged):
    found = {}
    for job_id, job in judged.items():
        if not job.verdict.ok:
            found.setdefault(f"{job.verdict.state} {job.verdict.condition}", set()).add(job_id)

    lacking = ("constraint", "cores", "cpu", "csi", "datacenter", "device", "disk", "driver", "memory", "volume")
    assert found == {
        "given_up down": {"payments"},
        "not_running down": {"system-no-node"},
        "unplaceable down": {"system-no-memory", *(f"no-{name}" for name in lacking)},
        "unplaceable degraded": {"no-distinct", "no-port"},
        "unplaceable faulty": {
            "batch-no-memory",
            "periodic-no-memory",
            "stuck",
            "stuck-canary",
            "sysbatch-no-memory",
            "sysbatch-no-node",
        },
        "replacing degraded": {"web"},
        "missing_on_node degraded": {"log-shipper"},
        "deployment_failed degraded": {"api-crash"},
        "deployment_failed faulty": {"api-norevert"},
        "failed faulty": {
            "backup",
            "batch-alloc-stopped",
            "batch-failed",
            "batch-retried-failed",
            "sysbatch-one-failed",
        },
        "run_hangs faulty": {"report"},
    }


@pytest.mark.parametrize(
    ("job_id", "state"),
    [
        ("api-revert", "rolled_back"),
        ("frontend", "awaiting_promotion"),
        ("search", "scaled_to_zero"),
        ("cart", "stopped"),
        ("cleanup", "disabled"),
        ("batch-retried", "succeeded"),
        ("param-periodic", "parameterized"),
    ],
)
def test_harmless_states_are_told_apart(judged, job_id, state):
    assert judged[job_id].verdict.state == state


def test_message_is_a_sentence_with_the_name(judged):
    assert judged["payments"].message == f"shop/payments: 0 of 2 running; {GIVEN_UP}."
