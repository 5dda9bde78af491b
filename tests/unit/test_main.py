"""A package says so if it has no libraries for the Python that runs it."""

from __future__ import annotations

import json

import pytest

from nomad_exporter import __main__ as program


@pytest.fixture
def packaged_for(tmp_path):
    file = tmp_path / "packaged_for.json"
    file.write_text(json.dumps({"pythons": ["3.11", "3.12", "3.13"], "machine": "x86_64"}))
    return file


@pytest.mark.parametrize(
    ("builds", "can_run"),
    [
        (["cpython-312-x86_64-linux-gnu"], True),
        (["cpython-312d-x86_64-linux-gnu", "cpython-312-x86_64-linux-gnu"], True),
        (["cpython-310-x86_64-linux-gnu"], False),
        (["cpython-314-x86_64-linux-gnu"], False),
        (["cpython-313t-x86_64-linux-gnu"], False),
        (["cpython-312-aarch64-linux-gnu"], False),
        (["cpython-312-x86_64-linux-musl"], False),
    ],
    ids=["listed", "debug build", "older", "newer", "free-threaded", "other machine", "other C library"],
)
def test_package_runs_only_on_a_python_that_can_load_its_libraries(builds, can_run, packaged_for, monkeypatch):
    monkeypatch.setattr(program, "EXTENSION_SUFFIXES", [*(f".{build}.so" for build in builds), ".abi3.so", ".so"])

    assert (program.describe_mismatch(packaged_for) == "") == can_run


def test_installation_by_pip_runs_on_any_python(tmp_path):
    assert program.describe_mismatch(tmp_path / "packaged_for.json") == ""


def test_refusal_names_both_pythons_and_is_no_answer_of_check(packaged_for, monkeypatch, capsys):
    monkeypatch.setattr(program, "PACKAGED_FOR", packaged_for)
    monkeypatch.setattr(program, "EXTENSION_SUFFIXES", [".cpython-399-x86_64-linux-gnu.so"])
    monkeypatch.setattr("sys.executable", "/usr/bin/python3")
    monkeypatch.setattr("sys.version", "3.99.1 (main)")

    with pytest.raises(SystemExit) as caught:
        program.main()

    assert caught.value.code == 70
    assert capsys.readouterr().err == (
        "nomad-exporter: this package has libraries only for Python 3.11 to 3.13 on x86_64-linux-gnu "
        "(got /usr/bin/python3, which is Python 3.99.1 for cpython-399-x86_64-linux-gnu). "
        "Run the package with such a Python, or install the exporter with pip.\n"
    )
