"""What the exporter declares, as Markdown: settings, metrics, reasons and paths."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS
from nomad_exporter.agents.metrics.polls import TRANSITIONS
from nomad_exporter.base import durations
from nomad_exporter.cli import entry
from nomad_exporter.config.intervals import LONG_INTERVALS
from nomad_exporter.config.settings import AGENT, DISCOVER, SECTIONS, SETTINGS, Setting
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nomad.failures import FAILURE_REASONS
from nomad_exporter.output.metrics.family import Family
from nomad_exporter.output.metrics.formats import Format, encode
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import NEVER
from nomad_exporter.web.routes import ROUTES
from nomad_exporter.web.self_metrics import SelfMetrics
from tools.catalogue import FAMILIES
from tools.docs.markdown import Row, code_list, format_sections, format_table, mark_code, split_sentences

# Settings


def settings() -> str:
    """Return one table for each section of settings."""
    head = ("Flag", "Environment variables", "Key in the file", "Default", "Meaning")
    tables = [("Configuration file", format_table(("Flag", "Environment variables", "Meaning"), _file_options()))]
    for section, rows in groupby(SETTINGS.values(), lambda setting: setting.section):
        tables.append((SECTIONS[section], format_table(head, map(_setting, rows))))
    return format_sections(tables)


def _file_options() -> Iterator[Row]:
    for option in entry.command().params:
        if option.opts[0].startswith("--config."):
            variables = [option.envvar] if isinstance(option.envvar, str) else option.envvar or ()
            yield f"`{option.opts[0]}`", code_list(variables), mark_code(getattr(option, "help", ""))


def _setting(setting: Setting) -> Row:
    flag = "none (a secret)" if setting.is_secret else code_list(setting.flags)
    place = {AGENT: "agents[]", DISCOVER: "discover[]"}.get(setting.section, setting.section)
    key = "an entry in `discover`" if setting.key == DISCOVER else f"`{place}.{setting.key}`"
    default = f"`{setting.default}`" if setting.default else ""
    return flag, code_list(setting.variables), key, default, mark_code(setting.help)


# Metrics

_GROUPS = {
    "configuration": "Monitored agents",
    "cluster": "Clusters",
    "verdict": "Verdicts",
    "polls": "Polls and certificates",
    "changes": "Change counters",
    "self": "Agent",
    "self: stats.nomad": "Agent",
    "self: stats.raft": "Raft",
    "self: stats.serf": "Gossip (serf)",
    "self: stats.client": "Client",
    "self: stats.runtime": "Runtime",
    "self: stats.vault": "Vault",
}
"""The headings of the metrics page, by the origin of a family; other origins are sources, and their own heading."""

_CORE_GROUPS = ("Raft", "Gossip (serf)", "Client", "Runtime")
"""The groups with which the metrics page begins."""

_METRIC_HEAD = ("Metric", "Labels", "Meaning")


def core_metrics() -> str:
    """Return one table for each core group of metric families."""
    tables = _metric_tables()
    return format_sections((heading, tables[heading]) for heading in _CORE_GROUPS)


def metrics() -> str:
    """Return one table for each group outside the core, and one for the exporter's own families."""
    sections = [(heading, table) for heading, table in _metric_tables().items() if heading not in _CORE_GROUPS]
    return format_sections([*sections, ("Exporter", format_table(_METRIC_HEAD, _own_metrics()))])


def _metric_tables() -> dict[str, str]:
    """Return the table of each group of metric families, by its heading."""
    groups: dict[str, list[Row]] = {heading: [] for heading in _GROUPS.values()}
    for family in FAMILIES:
        origin = _origin(family)
        row = _metric(family.name, family.labels, family.help)
        groups.setdefault(_GROUPS.get(origin, origin.capitalize()), []).append(row)
    return {heading: format_table(_METRIC_HEAD, rows) for heading, rows in groups.items() if rows}


def essential_metrics() -> str:
    """Return a list of the families that clients and nodes keep with ``--web.minimal-client-metrics``."""
    return "".join(f"- `{family.name}`\n" for family in FAMILIES if family.is_essential)


def exported_kinds() -> list[Kind]:
    """Return the kinds of problems that can have a series."""
    return [kind for kind in Kind if kind.value.wait != NEVER]


def problem_kinds() -> str:
    """Return the table of these kinds, each with its usual state on the status page."""
    rows = [
        (f"`{kind.label}`", kind.value.state, kind.value.of_one.format(names="NAME", regions="REGION", place=""))
        for kind in exported_kinds()
    ]
    return format_table(("`kind`", "State", "Title"), rows)


def _origin(family: Family[Any]) -> str:
    """Return the key of the family's group."""
    if family in TRANSITIONS:
        return "changes"
    source, _, path = family.origin.partition(": ")
    group = f"{source}: {'.'.join(path.split('.')[:2])}"
    return group if group in _GROUPS else source


def _metric(name: str, labels: Iterable[str], meaning: str) -> Row:
    return f"`{name}`", code_list(labels), mark_code(meaning)


def _own_metrics() -> Iterator[Row]:
    """Yield the exporter's own families; those about its process and Python share one row."""
    metrics = SelfMetrics()
    metrics.requests.count("/", 200, 0)  # Labels appear with the first sample.
    page = encode(metrics.collect(), Format.TEXT).decode()
    pattern = r"^# HELP (nomad_exporter_\S+) (.*)\n# TYPE .*\n\1(?:\{(.*)\})?"
    for name, meaning, labels in re.findall(pattern, page, re.MULTILINE):
        yield _metric(name, re.findall(r"(\w+)=", labels), meaning)
    yield "`process_*`, `python_*`", "", "The exporter's process and its Python runtime."


# Reasons


def failure_reasons() -> str:
    """Return a section for each reason of a failed poll."""
    return format_sections(_explain(reason, row.meaning, row.remedy) for reason, row in FAILURE_REASONS.items())


def verdict_reasons() -> str:
    """Return a section for each reason of a verdict."""
    return format_sections(_explain(reason, row.meaning, row.remedy) for reason, row in VERDICT_REASONS.items())


def _explain(reason: str, meaning: str, remedy: str) -> tuple[str, str]:
    return f"`{reason}`", split_sentences(mark_code(f"{meaning}\n\n**What to do:** {remedy}\n"))


def job_states() -> str:
    """Return a table of the states of jobs."""
    rows = [(f"`{state}`", code_list(state.row.conditions), mark_code(state.row.meaning)) for state in JobState]
    return format_table(("State", "Condition", "Meaning"), rows)


def job_causes() -> str:
    """Return a table of the causes of broken jobs."""
    rows = [(f"`{cause}`", cause.row.text.format(task="task TASK", detail="…", node="NODE")) for cause in Cause]
    return format_table(("Cause", "What the message says"), rows)


def paths() -> str:
    """Return a table of all paths."""
    rows = [(f"`{route.path}`", ", ".join(route.methods), mark_code(route.summary)) for route in ROUTES]
    return format_table(("Path", "Methods", "Response"), rows)


def long_intervals() -> str:
    """Return a table of the intervals of a healthy client by the size of the fleet."""
    rows = [
        (f"more than {row.clients:,}", durations.text(row.health), durations.text(row.agent_self))
        for row in LONG_INTERVALS
    ]
    return format_table(("Clients", "Interval of `/v1/agent/health`", "Interval of `/v1/agent/self`"), rows)
