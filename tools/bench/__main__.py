"""Measure the exporter beside other programs, in turn, and print the medians with their spread, as Markdown.

Run it on an idle machine with two cores or more. What needs wrk, nginx or Prometheus is left out without them.
"""

from __future__ import annotations

import argparse
import json
import shutil
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median, median_low

import trustme

from tests.support import dashboards
from tools import rules
from tools.bench import (
    broken_jobs,
    check_cost,
    discovered,
    fleet,
    job_cost,
    panel_cost,
    rule_cost,
    rule_series,
    serving,
    status_page,
)
from tools.bench.polling import Figures, measure_fleet, measure_requests
from tools.bench.rest import measure_rest

CLIENT, SERVER = "2.0.5/healthy/c1-client", "2.0.5/healthy/s2-leader"
"""The recorded agents of which the fleets consist."""

TLS_CLIENTS = 1000
"""The size of the fleet over TLS: a larger one keeps a core busy for minutes with its first handshakes."""

CHURN = 20
"""How many nodes are replaced every five seconds in the row about replacements."""

PAGE_SECONDS = 3.0
"""How long each page is requested."""

RULE_FILES = "*.rules.yml"

SLOWEST_PANELS = 5
"""The rows of the table about panels."""

MARK = "written by make bench. -->\n"
"""The end of what precedes the tables of a page."""

Table = Mapping[str, Sequence[Figures]]
"""The figures of each repeat, by what was measured."""


def measure_pages(repeats: int, folder: Path, other: Path | None) -> Table:
    """Measure the pages about one server, beside the references and the ``other`` build, if there is one."""
    programs = {
        "bare server": serving.bare_server,
        "prometheus_client": serving.prometheus_client,
        **({"nginx": serving.nginx} if _has("nginx") else {}),
    }
    with fleet.running(SERVER) as port, ExitStack() as stack:
        exporter = stack.enter_context(serving.ready_exporter(port))
        serving.save_pages(exporter, folder)
        urls = {name: stack.enter_context(program(exporter, folder)) for name, program in programs.items()}
        if other:
            urls[serving.OTHER_BUILD] = stack.enter_context(serving.ready_exporter(port, other)).url
        pages = {page: partial(serving.measure_page, exporter, urls, page, PAGE_SECONDS) for page in serving.PAGES}
        return repeat(pages, repeats)


def measure_agents(repeats: int, other: Path | None) -> Table:
    """Measure an exporter beside one client, and one beside a server."""
    with fleet.running(CLIENT) as client, fleet.running(SERVER) as server:
        return repeat(
            {"client": partial(measure_rest, client, other), "server": partial(measure_rest, server, other)}, repeats
        )


def measure_polls(sizes: Sequence[int], repeats: int, seconds: float, folder: Path, other: Path | None) -> Table:
    """Measure fleets of clients, as they are listed, hang or are polled less often, and requests alone.

    If there is an ``other`` build, each fleet is measured with that build directly afterwards.
    """
    ca, certificate = _certificates(folder)
    with fleet.running(CLIENT) as port, fleet.running(CLIENT, certificate) as tls_port:
        config = partial(fleet.write_config, folder, port)
        fleets = {f"{size:,}": partial(measure_fleet, config(size), seconds) for size in sizes}
        fleets["200, of which 100 hang"] = partial(measure_fleet, config(200, hanging=100), seconds)
        fleets[f"{max(sizes):,}, health every 15s"] = partial(
            measure_fleet, config(max(sizes)), seconds, "--poll.client-health-interval", "15s"
        )
        over_tls = fleet.write_config(folder, tls_port, TLS_CLIENTS, ca=ca)
        fleets[f"{TLS_CLIENTS:,}, over TLS"] = partial(measure_fleet, over_tls, seconds)

        measurements = {}
        for name, measure in fleets.items():
            measurements[name] = measure
            if other:
                measurements[f"{name}, {serving.OTHER_BUILD}"] = partial(measure, build=other)
        measurements["requests alone"] = partial(measure_requests, port)
        return repeat(measurements, repeats)


def measure_discovered(sizes: Sequence[int], repeats: int, other: Path | None) -> Table:
    """Measure discovered fleets of these sizes, also with the ``other`` build. The largest fleet then fails by half."""
    return repeat_together(partial(_measure_discovered_once, sizes, other), repeats)


def _measure_discovered_once(sizes: Sequence[int], other: Path | None) -> Mapping[str, Figures]:
    rows: dict[str, Figures] = {}
    for size in sizes:
        name = f"{size:,}"
        with discovered.running_setup(SERVER, CLIENT, size) as setup:
            rows[name] = {**discovered.measure_cost(setup), **discovered.measure_delays(setup)}
            if size == max(sizes):
                rows[f"{name}, half frozen"] = discovered.measure_mass_failure(setup, fleet.Fault.FROZEN)
        if other:
            with discovered.running_setup(SERVER, CLIENT, size, build=other) as setup:
                reference = discovered.measure_cost(setup)
            rows[name] = {**rows[name], f"of {serving.OTHER_BUILD}": rows[name]["cores"] / reference["cores"]}
            rows[f"{name}, {serving.OTHER_BUILD}"] = reference
    middle = median_low(sizes)
    with discovered.running_setup(SERVER, CLIENT, middle, churn=CHURN) as setup:
        rows[f"{middle:,}, 4 replaced each second"] = discovered.measure_cost(setup)
    return rows


def measure_jobs(sizes: Sequence[int], repeats: int) -> Table:
    """Measure exporters whose jobs are at rest or change, all at the same time."""
    loads = [job_cost.Load(size, changes) for size in sizes for changes in (0, job_cost.CHANGES_PER_SECOND)]
    with job_cost.running_together(SERVER, loads) as setups:
        return repeat_together(partial(job_cost.measure_costs, setups), repeats)


def measure_job_probes(sizes: Sequence[int], repeats: int) -> Table:
    """Measure the probes of an exporter without jobs, and of exporters whose jobs change."""
    loads = [job_cost.WITHOUT_JOBS, *(job_cost.Load(size, job_cost.CHANGES_PER_SECOND) for size in sizes)]
    return repeat({str(load): partial(job_cost.measure_probes, SERVER, load) for load in loads}, repeats)


def measure_broken_jobs(size: int, repeats: int) -> Table:
    """Measure an exporter whose jobs are at rest, and the same exporter after a tenth of them has broken at once."""
    return repeat_together(partial(broken_jobs.measure, SERVER, size, size // 10), repeats)


def measure_checks(sizes: Sequence[int], repeats: int) -> Table:
    """Measure exporters that read the service checks of so many allocations, from each provider."""
    table: dict[str, Sequence[Figures]] = {}
    for size in sizes:
        table |= repeat_together(partial(check_cost.measure, SERVER, size), repeats)
    return table


def measure_rules(size: int, repeats: int, other: Path | None) -> Table:
    """Measure the rules about a fleet: healthy, with faults, and with telemetry. Also those in the folder ``other``."""
    file_sets: dict[str, Sequence[Path]] = {"": rules.FILES}
    if other:
        file_sets[", other rules"] = sorted(other.glob(RULE_FILES))
    prefixes = rule_cost.metric_prefixes([rule for files in file_sets.values() for rule in rules.load_rules(files)])
    exported = rule_series.scrape_exporter(SERVER, CLIENT, size)
    fleets = {
        f"{size:,} clients": exported,
        f"{size:,} clients with faults": rule_series.with_faults(exported),
        f"{size:,} clients with telemetry": [*exported, *rule_series.make_telemetry(exported, prefixes)],
    }
    table: dict[str, Sequence[Figures]] = {}
    for name, scraped in fleets.items():
        with ExitStack() as stack:
            measurements = {}
            for suffix, files in file_sets.items():
                prometheus = stack.enter_context(rule_cost.running())
                rule_cost.fill(prometheus, scraped, rules.load_rules(files))
                measurements[name + suffix] = partial(rule_cost.measure, prometheus, rules.load_groups(files))
            table |= repeat(measurements, repeats)
    return table


def measure_panels(repeats: int, other: Path | None) -> Table:
    """Measure all panels, also those of the dashboards in the folder ``other``, and return the slowest of each set."""
    file_sets = {"": dashboards.FILES}
    if other:
        file_sets[", other dashboards"] = sorted(other.glob("*.json"))
    demo = panel_cost.record_demo()
    end = int(time.time())
    slowest: dict[str, Sequence[Figures]] = {}
    with rule_cost.running() as prometheus:
        panel_cost.fill(prometheus, demo, [file for files in file_sets.values() for file in files], end)
        for suffix, files in file_sets.items():
            measurements = {
                title + suffix: partial(panel_cost.measure, prometheus, panel, end)
                for title, panel in panel_cost.panels_by_title(files).items()
            }
            rows = repeat(measurements, repeats).items()
            by_time = sorted(rows, key=lambda row: median(figures["s"] for figures in row[1]), reverse=True)
            slowest.update(by_time[:SLOWEST_PANELS])
    return slowest


def _certificates(folder: Path) -> tuple[Path, Path]:
    """Write a CA, and a certificate with its key for all agents; return the files."""
    made, files = trustme.CA(), (folder / "ca.pem", folder / "agent.pem")
    made.cert_pem.write_to_path(files[0])
    made.issue_cert("localhost").private_key_and_cert_chain_pem.write_to_path(files[1])
    return files


def repeat(measurements: Mapping[str, Callable[[], Figures]], repeats: int) -> Table:
    """Return the figures of each measurement. The repeats are interleaved: a busy moment spoils one of each."""
    table = defaultdict(list)
    for _ in range(repeats):
        for name, measure in measurements.items():
            before = _ticks()
            figures = measure()
            table[name].append({**figures, **_stolen_since(before)})
    return table


def repeat_together(measure: Callable[[], Mapping[str, Figures]], repeats: int) -> Table:
    """Return the figures of a measurement that yields all rows of a table at once."""
    table = defaultdict(list)
    for _ in range(repeats):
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


def replace_tables(page: str, tables: Sequence[str]) -> str:
    """Return ``page`` with new Markdown tables after its ``MARK``. Keep the old tables that have other titles."""
    above, mark, below = page.partition(MARK)
    old_tables = [table for table in below.strip().split("\n\n") if table]
    by_title = {table.split("|")[1]: table for table in (*old_tables, *tables)}
    return above + mark + "".join(f"\n{table}\n" for table in by_title.values())


def _has(program: str) -> bool:
    """Return whether a program is installed, and print if it is not."""
    return bool(shutil.which(program)) or bool(print(f"{program} is not installed: left out\n"))


def _build(text: str) -> Path:
    # Python would silently fall back to the installed package, and this build would be compared with itself.
    if not Path(text, "nomad_exporter").is_dir():
        raise argparse.ArgumentTypeError(f"must be a folder that contains nomad_exporter/ (got {text})")
    return Path(text)


def _folder_with(pattern: str, text: str) -> Path:
    if not any(Path(text).glob(pattern)):
        raise argparse.ArgumentTypeError(f"must be a folder that contains {pattern} (got {text})")
    return Path(text)


def _measure_agent_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        tables = {"Response": measure_pages(arguments.repeats, folder, arguments.other)} if _has("wrk") else {}
        tables["One agent"] = measure_agents(arguments.repeats, arguments.other)
        tables["Clients"] = measure_polls(
            arguments.clients, arguments.repeats, arguments.seconds, folder, arguments.other
        )
    return tables


def _measure_discovered_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    return {"Discovered clients": measure_discovered(arguments.discovered, arguments.repeats, arguments.other)}


def _measure_status_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    with status_page.running_exporter(SERVER, CLIENT) as exporter:
        return {"Status page": repeat_together(partial(status_page.measure, exporter), arguments.repeats)}


def _measure_job_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    return {
        "Jobs": measure_jobs(arguments.jobs, arguments.repeats),
        "Probes with jobs": measure_job_probes(arguments.jobs, arguments.repeats),
        "Broken jobs": measure_broken_jobs(max(arguments.jobs), arguments.repeats),
        **_measure_check_tables(arguments),
    }


def _measure_check_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    return {"Service checks": measure_checks(arguments.allocations, arguments.repeats)}


def _measure_rule_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    if not _has("prometheus"):
        return {}
    return {"Rules": measure_rules(arguments.rule_clients, arguments.repeats, arguments.other_rules)}


def _measure_panel_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    if not _has("prometheus"):
        return {}
    return {"Slowest panels": measure_panels(arguments.repeats, arguments.other_dashboards)}


def _measure_tables(arguments: argparse.Namespace) -> dict[str, Table]:
    if arguments.only_discovered:
        return _measure_discovered_tables(arguments)
    if arguments.only_status:
        return _measure_status_tables(arguments)
    if arguments.only_jobs:
        return _measure_job_tables(arguments)
    if arguments.only_checks:
        return _measure_check_tables(arguments)
    if arguments.only_rules:
        return _measure_rule_tables(arguments)
    if arguments.only_panels:
        return _measure_panel_tables(arguments)
    return (
        _measure_agent_tables(arguments)
        | _measure_discovered_tables(arguments)
        | _measure_status_tables(arguments)
        | _measure_job_tables(arguments)
        | _measure_rule_tables(arguments)
        | _measure_panel_tables(arguments)
    )


def main() -> None:
    """Measure what the arguments select, and print the tables."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench", description=__doc__)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=20.0, help="how long each fleet is polled")
    parser.add_argument(
        "--clients", type=int, nargs="+", default=[1, 200, 1000, 5000, 10000], help="sizes of listed fleets"
    )
    parser.add_argument(
        "--discovered", type=int, nargs="+", default=[1000, 5000, 20000], help="sizes of discovered fleets"
    )
    parser.add_argument("--jobs", type=int, nargs="+", default=[1000, 10000], help="numbers of jobs")
    parser.add_argument(
        "--allocations", type=int, nargs="+", default=[1000, 10000], help="numbers of allocations with service checks"
    )
    parser.add_argument("--rule-clients", type=int, default=5000, help="size of the fleet for the table about rules")
    only = parser.add_mutually_exclusive_group()
    only.add_argument("--only-discovered", action="store_true", help="measure only the table about discovered fleets")
    only.add_argument("--only-status", action="store_true", help="measure only the table about the status page")
    only.add_argument("--only-jobs", action="store_true", help="measure only the tables about jobs")
    only.add_argument("--only-checks", action="store_true", help="measure only the table about service checks")
    only.add_argument("--only-rules", action="store_true", help="measure only the table about rules")
    only.add_argument("--only-panels", action="store_true", help="measure only the table about dashboards")
    parser.add_argument("--other", type=_build, help="folder with another build of the package nomad_exporter")
    parser.add_argument(
        "--other-rules",
        type=partial(_folder_with, RULE_FILES),
        help=f"folder with other rule files, named {RULE_FILES}",
    )
    parser.add_argument("--other-dashboards", type=partial(_folder_with, "*.json"), help="folder with other dashboards")
    parser.add_argument("--json", type=Path, help="file for the figures of each repeat")
    parser.add_argument("--write", type=Path, help="page whose tables are replaced")
    arguments = parser.parse_args()
    tables = _measure_tables(arguments)
    texts = [to_markdown(title, table) for title, table in tables.items()]
    print("\n\n".join(texts))
    if arguments.write:
        arguments.write.write_text(replace_tables(arguments.write.read_text(), texts))
    if arguments.json:
        arguments.json.write_text(json.dumps(tables, indent=1))


if __name__ == "__main__":
    main()
