"""Layouts on real Nomad, each recorded just before a real drain. A file is named after its version and its answer.

The fields that describe the machine, or that have nothing to do with placement, were removed.
"""

from __future__ import annotations

import pytest

from tests.support.drain_layouts import RECORDINGS, ask_recorded


@pytest.mark.parametrize("path", sorted(RECORDINGS.glob("*.json")), ids=lambda path: path.stem)
def test_forecast_agrees_with_the_real_drain(path):
    report, truth = ask_recorded(path)

    def jobs_of(groups):
        return {group.rpartition("/")[0] for group in groups}

    assert path.stem.endswith(report.answer.reason)
    assert {job.name for job in report.jobs if not job.ok} >= jobs_of(truth["stranded"])
    assert {job.name for job in report.jobs if " will " in f" {job.message}"} <= jobs_of(truth["stranded"])
    for job in report.jobs:
        if job.reason in ("ok", "interrupted"):
            assert (job.reason == "interrupted") == (job.name in jobs_of(truth["interrupted"]))
