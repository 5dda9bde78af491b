"""Build what is released, into dist/. Run by `make dist`."""

from __future__ import annotations

import os
import platform
import shutil
from collections.abc import Collection, Sequence

import click

from tools.packaging.kinds import ARCHITECTURES, KINDS, Kind
from tools.packaging.workspace import BUILD, DIST, source_time


def parse_names(variable: str, text: str, known: Collection[str]) -> list[str]:
    """Return the names in a variable of make, between spaces or commas. Raises ClickException for an unknown name."""
    names = list(dict.fromkeys(text.replace(",", " ").split()))
    for name in names:
        if name not in known:
            raise click.ClickException(f"{variable} must be one or more of {', '.join(known)} (got {name!r})")
    return names


def rebuild(kind: Kind, machines: Sequence[str]) -> None:
    """Replace the files of one kind, and print the new files."""
    # `apt-get install ./dist/*.deb` must not find the package of an earlier version.
    for file in DIST.glob(kind.pattern):
        file.unlink()
    kind.build(machines)
    for file in sorted(DIST.glob(kind.pattern)):
        click.echo(f"  wrote dist/{file.name} ({file.stat().st_size / 1e6:.2f} MB)")


@click.command()
@click.option("--kind", default="", help="Kinds of files (default: all).")
@click.option("--arch", default="", help="Architectures (default: this machine's).")
def main(kind: str, arch: str) -> None:
    """Build the files of some kinds, and keep the files of the other kinds."""
    names = parse_names("KIND", kind, KINDS)
    machines = parse_names("ARCH", arch.strip(" ,") or platform.machine(), ARCHITECTURES)
    if not names:
        click.echo('Building every kind; for fewer: make dist KIND="deb rpm"')
    os.environ.setdefault("SOURCE_DATE_EPOCH", str(source_time()))
    shutil.rmtree(BUILD, ignore_errors=True)
    DIST.mkdir(exist_ok=True)
    for name in names or KINDS:
        click.echo(f"{name}: {KINDS[name].title}")
        rebuild(KINDS[name], machines)


if __name__ == "__main__":
    main()
