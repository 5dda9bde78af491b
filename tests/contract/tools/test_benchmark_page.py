"""``make bench`` prints each table at once, writes it beside its method, and changes nothing else on the page."""

from __future__ import annotations

import pytest

from tools.bench import __main__ as bench
from tools.bench.__main__ import replace_table

OLD_JOBS = "| Jobs | ms |\n| --- | --- |\n| 1,000 | 9 |"
NEW_JOBS = "| Jobs | ms |\n| --- | --- |\n| 1,000 | 4 |"
BROKEN_JOBS = "| Broken jobs | ms |\n| --- | --- |\n| 1,000 | 7 |"


def test_table_takes_the_place_of_the_table_with_its_title() -> None:
    page = f"# Page\n\n{BROKEN_JOBS}\n\nThe method.\n\n{OLD_JOBS}\n\nA limit.\n"

    assert replace_table(page, NEW_JOBS) == page.replace(OLD_JOBS, NEW_JOBS)


def test_table_with_a_new_title_is_added_at_the_end() -> None:
    page = f"# Page\n\n{OLD_JOBS}\n"

    assert replace_table(page, BROKEN_JOBS) == f"{page}\n{BROKEN_JOBS}\n"


def test_interrupted_run_has_printed_its_steps_and_its_complete_tables(monkeypatch, capsys) -> None:
    def interrupt(*_):
        raise KeyboardInterrupt

    def measure_agents(repeats, _):
        return bench.repeat_together("one client", lambda: {"client": {"ms": 4}}, repeats)

    monkeypatch.setattr(bench, "measure_agents", measure_agents)
    monkeypatch.setattr(bench, "measure_listed", interrupt)
    monkeypatch.setattr(bench, "_stolen_since", lambda _: {})
    monkeypatch.setattr("sys.argv", ["bench", "--only", "agents", "listed", "--repeats", "2"])

    with pytest.raises(KeyboardInterrupt):
        bench.main()

    output = capsys.readouterr()
    assert output.out == "| One agent | ms |\n| --- | --- |\n| client | 4 |\n\n"
    assert "measuring one client, run 2 of 2" in output.err
