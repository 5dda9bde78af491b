"""The lines of ``check``. The tests of the command cover the common cases."""

from __future__ import annotations

import pytest

from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import CheckState, Report
from nomad_exporter.verdicts.text_output import format_lines
from nomad_exporter.verdicts.verdict import Verdict


def cluster_report(name: str) -> Report:
    verdict = Verdict(Question.QUORUM, VerdictReason.OK, "Any message.")
    return Report(f"{name}/global", verdict, CheckState.OK, labels={"nomad_region": "global"}, details={"voters": 3})


@pytest.mark.parametrize(
    ("name", "label"),
    [
        pytest.param("east", "east", id="plain"),
        pytest.param("it's", "it''s", id="quote"),
        pytest.param("a|b", "a/b", id="bar"),
        pytest.param("{env}", "{env}", id="braces"),
        pytest.param("a{", "a{", id="one brace"),
    ],
)
def test_performance_data_of_several_clusters_name_each_cluster(name: str, label: str) -> None:
    first_line = format_lines(Question.QUORUM, [cluster_report(name), cluster_report("west")]).splitlines()[0]

    assert first_line.endswith(f" | '{label}/global voters'=3 'west/global voters'=3")
