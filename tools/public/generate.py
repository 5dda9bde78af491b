"""Add the new public names to docs/public.txt: ``python -m tools.public.generate``.

Nothing is removed: a name in the file that the code no longer has is a broken promise, which a test reports.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Set

from tools.docs.generate import DOCS
from tools.generated import write
from tools.public import declared, observed

FILE = DOCS / "public.txt"

KINDS: Mapping[str, Callable[[], Iterable[str]]] = {
    "Flags and arguments": declared.flags,
    "Environment variables": declared.variables,
    "Keys of the configuration file": declared.file_keys,
    "Keys of the web configuration file": declared.web_file_keys,
    "Keys of the alerts file of init": declared.alerts_file_keys,
    "Keys of init.yml": declared.saved_file_keys,
    "Paths": declared.paths,
    "Query parameters": observed.parameters,
    "Status codes and headers of probes": observed.responses,
    "JSON keys": observed.json_keys,
    "Lines of check": observed.check_lines,
    "Exit codes": declared.exit_codes,
    "Metrics": declared.metrics,
    "Log events": declared.events,
    "Values": declared.values,
    "Alerts": declared.alerts,
    "Recording rules": declared.recording_rules,
    "Dashboards": declared.dashboards,
    "Chart values": declared.chart_values,
}
"""The function that lists the names of each kind, in the order of the file."""

Names = Mapping[str, Set[str]]
"""Names by kind."""


def current_names() -> Names:
    """Return the public names that the code has."""
    return {kind: set(list_names()) for kind, list_names in KINDS.items()}


def parse(text: str) -> Names:
    """Return the names in the text of the file."""
    sections = (section.splitlines() for section in text.split("\n# ")[1:])
    return {kind: set(filter(None, names)) for kind, *names in sections}


def missing(names: Names, other: Names) -> list[str]:
    """Return the ``names`` that are not in ``other``, each after its kind."""
    return [f"{kind}: {name}" for kind in names for name in sorted(names[kind] - other.get(kind, set()))]


def add(text: str, names: Names) -> str:
    """Return the text of the file with ``names`` added, sorted below the heading of their kind."""
    known = parse(text)
    kinds = {kind: known.get(kind, set()) | names.get(kind, set()) for kind in (*names, *known)}
    sections = ("\n".join([f"# {kind}", "", *sorted(listed), ""]) for kind, listed in kinds.items())
    return "\n".join([text.partition("\n# ")[0], *sections])


def main() -> None:
    """Rewrite the file."""
    write(FILE, add(FILE.read_text(), current_names()))


if __name__ == "__main__":
    main()
