"""``make bench`` writes each table beside its method, and changes nothing else on the page."""

from __future__ import annotations

from tools.bench.__main__ import replace_tables

OLD_JOBS = "| Jobs | ms |\n| --- | --- |\n| 1,000 | 9 |"
NEW_JOBS = "| Jobs | ms |\n| --- | --- |\n| 1,000 | 4 |"
BROKEN_JOBS = "| Broken jobs | ms |\n| --- | --- |\n| 1,000 | 7 |"


def test_table_takes_the_place_of_the_table_with_its_title() -> None:
    page = f"# Page\n\n{BROKEN_JOBS}\n\nThe method.\n\n{OLD_JOBS}\n\nA limit.\n"

    assert replace_tables(page, [NEW_JOBS]) == page.replace(OLD_JOBS, NEW_JOBS)


def test_table_with_a_new_title_is_added_at_the_end() -> None:
    page = f"# Page\n\n{OLD_JOBS}\n"

    assert replace_tables(page, [BROKEN_JOBS]) == f"{page}\n{BROKEN_JOBS}\n"
