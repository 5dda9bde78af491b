"""A report as a JSON object."""

from __future__ import annotations

import json

from nomad_exporter.output.reports.report import CheckState, Report, to_dict


def test_to_dict_has_remedy_and_rounds_ages_to_milliseconds() -> None:
    report = Report(
        "s1", CheckState.OK, "ok", "Any message.", labels={"agent": "s1"}, details={"voters": 3}, ages={"self": 0.12345}
    )

    assert json.loads(json.dumps(to_dict(report))) == {
        "ok": True,
        "agent": "s1",
        "reason": "ok",
        "message": "Any message.",
        "remedy": "None.",
        "details": {"voters": 3},
        "ages": {"self": 0.123},
    }
