"""Run ``nomad-exporter`` as ``python -m nomad_exporter``, as the deb, the rpm and the single file do.

These packages bring their own libraries, which fit only some Pythons. Unlike all other modules, this module must
therefore run on any Python from 3.6 on, so that it can say what is wrong.
"""

import json
import sys
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

PACKAGED_FOR = Path(__file__).with_name("packaged_for.json")
"""The ``pythons`` and the ``machine`` for which a package has libraries. An installation by pip has no such file."""

_CANNOT_RUN = 70
"""The exit code of an internal error. Scripts would take 1 or 2 for an answer of ``check``."""


def describe_mismatch(packaged_for: Path) -> str:
    """Return why this Python cannot load the libraries of the package, or an empty text if it can."""
    try:
        target = json.loads(packaged_for.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return ""
    pythons = target["pythons"]
    system = f"{target['machine']}-linux-gnu"
    suffixes = {f".cpython-{python.replace('.', '')}-{system}.so" for python in pythons}
    if suffixes.intersection(EXTENSION_SUFFIXES):
        return ""
    version = sys.version.split()[0]
    build = EXTENSION_SUFFIXES[0].split(".")[1]
    return (
        f"this package has libraries only for Python {pythons[0]} to {pythons[-1]} on {system} "
        f"(got {sys.executable}, which is Python {version} for {build}). "
        "Run the package with such a Python, or install the exporter with pip."
    )


def main() -> None:
    """Run the command and exit, unless the package has no libraries for this Python."""
    mismatch = describe_mismatch(PACKAGED_FOR)
    if mismatch:
        print(f"nomad-exporter: {mismatch}", file=sys.stderr)
        sys.exit(_CANNOT_RUN)

    from nomad_exporter import cli

    cli.main()


if __name__ == "__main__":
    main()
