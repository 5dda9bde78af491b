"""Measure the exporter beside other programs, and print the medians with their spread, as Markdown.

Run it on an idle machine with two cores or more. What needs Prometheus is left out without it.
"""

from __future__ import annotations

import argparse
import shutil
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import median

from tools import rules
from tools.bench import (
    broken_jobs,
    check_cost,
    discovered,
    fleet,
    interfaces,
    job_cost,
    room_cost,
    rule_cost,
    rule_series,
)
from tools.bench.builds import Build, Figures, Rows, at_once, in_turn
from tools.bench.job_cost import Load
from tools.bench.jobs import JobsAPI
from tools.bench.polling import measure_fleet
from tools.bench.rest import measure_rest
from tools.bench.room_layout import Layout
from tools.progress import announce

CLIENT, SERVER = "2.0.5/healthy/c1-client", "2.0.5/healthy/s2-leader"
"""The recorded agents of which the fleets consist."""

FOLLOWER = "2.0.5/healthy/s1-follower"

JOBS_BY_FLEET = {300: 1000, 20_000: 10_000}
"""The jobs of the discovered fleets that have any, by the number of clients."""

INTERFACE_LAYOUT = Layout(430)
"""The cluster in which ``check jobs`` is timed."""

BROKEN_JOBS = 1000
"""The size of the region in which no job finds a client."""

ROOM_LAYOUTS = (Layout(10), Layout(100), Layout(100, is_nearly_full=True), Layout(100, count=1))

Table = Mapping[str, Sequence[Figures]]
"""The figures of each repeat, by what was measured."""

TitledTables = Iterator[tuple[str, Table]]
"""Tables with their titles. Each table is measured when it is asked for."""


def measure_agents(repeats: int, others: Sequence[Path]) -> Table:
    """Measure an exporter beside one client, and beside one follower without and with mutual TLS."""
    cases = [("client", CLIENT, False), ("follower", FOLLOWER, False), ("follower with TLS", FOLLOWER, True)]
    table: dict[str, Sequence[Figures]] = {}
    for name, recording, has_tls in cases:
        measure = partial(measure_rest, name, recording, others, has_tls=has_tls)
        table |= repeat_together(f"one {name}", measure, repeats)
    return table


def measure_listed(sizes: Sequence[int], repeats: int, others: Sequence[Path]) -> Table:
    """Measure fleets of these sizes, whose clients are listed in a file. The ``others`` get no huge fleet."""
    table: dict[str, Sequence[Figures]] = {}
    for size in sizes:
        builds = others if size < discovered.HUGE_FLEET else []
        with_others = partial(at_once, partial(_measure_listed_fleet, size), builds, ["cores", "peak MB"])
        table |= repeat_together(f"{size:,} listed clients", with_others, repeats)
    return table


def _measure_listed_fleet(size: int, build: Build) -> Rows:
    with fleet.running(CLIENT) as port, tempfile.TemporaryDirectory() as folder:
        return {f"{size:,}": measure_fleet(fleet.write_config(Path(folder), port, size), build)}


def measure_discovered(sizes: Sequence[int], repeats: int, others: Sequence[Path]) -> Table:
    """Measure discovered fleets of these sizes, also with the ``others``."""
    table: dict[str, Sequence[Figures]] = {}
    for size in sizes:
        measure = partial(_measure_discovered_fleet, size)
        compare = at_once if size < discovered.HUGE_FLEET else in_turn
        with_others = partial(compare, measure, others, ["cores", "peak MB", "scrape CPU ms"])
        table |= repeat_together(f"{size:,} discovered clients", with_others, repeats)
    return table


def _measure_discovered_fleet(size: int, build: Build) -> Rows:
    """Measure a fleet at rest. Unless the fleet is huge, a few clients then fail."""
    jobs = JOBS_BY_FLEET.get(size, 0)
    name = f"{size:,} with {jobs:,} jobs" if jobs else f"{size:,}"
    with discovered.running_setup(SERVER, CLIENT, size, JobsAPI(jobs, time.time()), build) as setup:
        at_rest = discovered.measure_cost(setup)
        if size < discovered.HUGE_FLEET:
            return {name: {**at_rest, **discovered.measure_delays(setup)}}
        return {name: at_rest}


def measure_interfaces(repeats: int, others: Sequence[Path]) -> Table:
    """Measure ``check jobs`` in the ``INTERFACE_LAYOUT``, also with the ``others``."""
    measure = partial(interfaces.measure, SERVER, CLIENT, INTERFACE_LAYOUT, others)
    return repeat_together(f"check jobs with {INTERFACE_LAYOUT}", measure, repeats)


def measure_jobs(sizes: Sequence[int], repeats: int, others: Sequence[Path]) -> Table:
    """Measure exporters whose jobs are at rest, change or are broken, all at once. The ``others`` get broken jobs."""
    loads = [Load(size, changes) for size in sizes for changes in (0, job_cost.CHANGES_PER_SECOND)]
    loads += [Load(BROKEN_JOBS, are_queued=True, build=build) for build in (None, *others)]
    announce(f"starting {len(loads)} exporters that read jobs")
    with job_cost.running_together(SERVER, loads) as setups:
        return repeat_together("jobs", partial(job_cost.measure_costs, setups), repeats)


def measure_broken_jobs(size: int, repeats: int) -> Table:
    """Measure an exporter whose jobs are at rest, and the same exporter after a tenth of them has broken at once."""
    return repeat_together("broken jobs", partial(broken_jobs.measure, SERVER, size, size // 10), repeats)


def measure_checks(sizes: Sequence[int], repeats: int) -> Table:
    """Measure exporters that read the service checks of so many allocations, from each provider."""
    table: dict[str, Sequence[Figures]] = {}
    for size in sizes:
        measure = partial(check_cost.measure, SERVER, size)
        table |= repeat_together(f"the service checks of {size:,} allocations", measure, repeats)
    return table


def measure_room(repeats: int) -> Table:
    """Measure the reads of the room in each of the ``ROOM_LAYOUTS``, beside the whole exporter."""
    table: dict[str, Sequence[Figures]] = {}
    for layout in ROOM_LAYOUTS:
        table |= repeat_together(f"the room of {layout}", partial(room_cost.measure, SERVER, CLIENT, layout), repeats)
    return table


def measure_rules(size: int, repeats: int, program: str) -> Table:
    """Measure the rules about ``size`` clients in each layout."""
    groups = rules.load_groups()
    expressions = [rule["expr"] for group in groups for rule in group["rules"]]
    announce(f"scraping exporters of {size:,} clients for the rules")
    central, on_clients = rule_series.scrape_exporters(size)
    layouts = {
        "central": central,
        "central with faults": rule_series.with_faults(central),
        "central with telemetry": [*central, *rule_series.make_telemetry(central, expressions)],
        "on each client": on_clients,
    }
    table: dict[str, Sequence[Figures]] = {}
    for name, scraped in layouts.items():
        announce(f"filling Prometheus for the layout: {name}")
        with rule_cost.running(program) as prometheus:
            history = rule_cost.History(prometheus, groups)
            history.fill(scraped)
            table |= repeat_together("the rules", partial(_measure_layout, name, history), repeats)
    return table


def _measure_layout(name: str, history: rule_cost.History) -> Rows:
    reference_seconds = history.measure_reference()
    return {name: rule_cost.add_up(history.measure(), reference_seconds)}


def repeat_together(subject: str, measure: Callable[[], Rows], repeats: int) -> Table:
    """Return the figures of a measurement that yields all rows of a table at once."""
    table = defaultdict(list)
    for run in range(1, repeats + 1):
        announce(f"measuring {subject}, run {run} of {repeats}")
        before = _ticks()
        rows = measure()
        stolen = _stolen_since(before)
        for name, figures in rows.items():
            table[name].append({**figures, **stolen})
    return table


def _stolen_since(before: tuple[int, int]) -> Figures:
    """Return the share of the CPU time that a virtual machine's host has given to others since ``before``."""
    busy, stolen = (new - old for new, old in zip(_ticks(), before, strict=True))
    return {"stolen %": 100 * stolen / (busy + stolen)}


def _ticks() -> tuple[int, int]:
    """Return how long this machine has computed, and how long it waited for its host, as in proc_stat(5)."""
    user, nice, system, _, _, irq, softirq, stolen = map(int, Path("/proc/stat").read_text().split()[1:9])
    return user + nice + system + irq + softirq, stolen


def to_markdown(title: str, table: Table) -> str:
    """Return the medians, each with the smallest and the largest figure if these differ by a tenth or more."""
    columns = list(dict.fromkeys(column for repeats in table.values() for figures in repeats for column in figures))
    rows = [[name, *(_cell(repeats, column) for column in columns)] for name, repeats in table.items()]
    return "\n".join(f"| {' | '.join(row)} |" for row in ([title, *columns], ["---"] * (len(columns) + 1), *rows))


def _cell(repeats: Sequence[Figures], column: str) -> str:
    values = [figures[column] for figures in repeats if column in figures]
    if not values:
        return ""
    spread = f" ({_number(min(values))} to {_number(max(values))})" if max(values) > 1.1 * min(values) else ""
    return _number(median(values)) + spread


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.2g}"


def replace_table(page: str, table: str) -> str:
    """Return ``page`` with a Markdown table in the place of the table that has the same title.

    The title is the heading of the first column. A table with a new title is added at the end of the page.
    """
    paragraphs = page.rstrip("\n").split("\n\n")
    title = table.split("|")[1]
    places = [index for index, paragraph in enumerate(paragraphs) if paragraph.startswith(f"|{title}|")]
    if places:
        paragraphs[places[0]] = table
    else:
        paragraphs.append(table)
    return "\n\n".join(paragraphs) + "\n"


def _has(program: str) -> bool:
    """Return whether a program is installed, and print if it is not."""
    return bool(shutil.which(program)) or bool(print(f"{program} is not installed: left out\n"))


def _build(text: str) -> Path:
    # Python would silently fall back to the installed package, and this build would be compared with itself.
    if not Path(text, "nomad_exporter").is_dir():
        raise argparse.ArgumentTypeError(f"must be a folder that contains nomad_exporter/ (got {text})")
    return Path(text).resolve()


def _measure_agent_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "One agent", measure_agents(arguments.repeats, arguments.other)


def _measure_listed_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Listed clients", measure_listed(arguments.clients, arguments.repeats, arguments.other)


def _measure_discovered_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Discovered clients", measure_discovered(arguments.discovered, arguments.repeats, arguments.other)


def _measure_interface_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Interface", measure_interfaces(arguments.repeats, arguments.other)


def _measure_job_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Jobs", measure_jobs(arguments.jobs, arguments.repeats, arguments.other)


def _measure_crash_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Broken jobs", measure_broken_jobs(max(arguments.jobs), arguments.repeats)


def _measure_check_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Service checks", measure_checks(arguments.allocations, arguments.repeats)


def _measure_room_tables(arguments: argparse.Namespace) -> TitledTables:
    yield "Room", measure_room(arguments.repeats)


def _measure_rule_tables(arguments: argparse.Namespace) -> TitledTables:
    for program in filter(_has, arguments.prometheus):
        title = f"Rules on Prometheus {rule_cost.major_version(program)}"
        yield title, measure_rules(arguments.rule_clients, arguments.repeats, program)


_PARTS: Mapping[str, Callable[[argparse.Namespace], TitledTables]] = {
    "agents": _measure_agent_tables,
    "listed": _measure_listed_tables,
    "discovered": _measure_discovered_tables,
    "interfaces": _measure_interface_tables,
    "jobs": _measure_job_tables,
    "crashes": _measure_crash_tables,
    "checks": _measure_check_tables,
    "room": _measure_room_tables,
    "rules": _measure_rule_tables,
}
"""What measures each part of the benchmark, by its name for ``--only``."""


def main() -> None:
    """Measure what the arguments select, and print the tables."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench", description=__doc__)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--clients", type=int, nargs="+", default=[300, 1000, 10_000], help="sizes of listed fleets")
    parser.add_argument(
        "--discovered", type=int, nargs="+", default=[40, 300, 1000, 3000], help="sizes of discovered fleets"
    )
    parser.add_argument("--jobs", type=int, nargs="+", default=[1000, 10000], help="numbers of jobs")
    parser.add_argument(
        "--allocations", type=int, nargs="+", default=[1000, 10000], help="numbers of allocations with service checks"
    )
    parser.add_argument("--rule-clients", type=int, default=1000, help="size of the fleet for the table about rules")
    parser.add_argument(
        "--prometheus",
        nargs="+",
        default=["prometheus"],
        help="programs that evaluate the rules, one of each major version",
    )
    parser.add_argument("--only", nargs="+", choices=_PARTS, default=_PARTS, help="parts to measure (default: all)")
    parser.add_argument(
        "--other", type=_build, nargs="+", default=[], help="folders with other builds of the package nomad_exporter"
    )
    parser.add_argument("--write", type=Path, help="page whose tables are replaced")
    arguments = parser.parse_args()
    for part in arguments.only:
        for title, table in _PARTS[part](arguments):
            text = to_markdown(title, table)
            print(text, end="\n\n", flush=True)
            if arguments.write:
                arguments.write.write_text(replace_table(arguments.write.read_text(), text))


if __name__ == "__main__":
    main()
