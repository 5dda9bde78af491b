"""The lines of reports and of their remedies. The tests of ``check`` cover the common cases."""

from __future__ import annotations

from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report, remedy_lines, report_lines, to_dict


def failing(name: str, *, is_action: bool = False) -> Report:
    remedy = Remedy("Fix it.", f"nomad x {name}", is_action=is_action)
    return Report(name, CheckState.CRITICAL, "broken", "0 of 2 running.", remedy, is_message_fragment=True)


def test_line_and_json_each_have_the_name_once_before_a_fragment() -> None:
    assert report_lines("jobs", [failing("web")]) == ["CRITICAL web jobs: broken: 0 of 2 running."]
    assert to_dict(failing("web"))["message"] == "web: 0 of 2 running."


def test_same_advice_shares_a_line_with_the_first_command() -> None:
    assert remedy_lines([failing("a"), failing("b")]) == ["  Remedy for a, b: Fix it. First look: nomad x a"]


def test_each_action_keeps_its_command() -> None:
    assert remedy_lines([failing("a", is_action=True), failing("b", is_action=True)]) == [
        "  Remedy for a: Fix it. To do that: nomad x a",
        "  Remedy for b: Fix it. To do that: nomad x b",
    ]


def test_advice_names_a_job_only_if_no_other_job_shares_the_line() -> None:
    a, b = (failing(name)._replace(remedy=Remedy("Retry (nomad x JOB).", job_arguments=name)) for name in "ab")

    assert remedy_lines([a]) == ["  Remedy: Retry (nomad x a)."]
    assert remedy_lines([a, b]) == ["  Remedy for a, b: Retry (nomad x JOB)."]


def test_advice_in_a_label_names_its_job() -> None:
    remedy = Remedy("Retry (nomad x JOB).", "nomad y 1", stable_command="nomad y a", job_arguments="a")

    assert str(remedy.for_label()).startswith("Retry (nomad x a).")
