"""What several kinds of files are made from; each part is built once, when the first kind needs it."""

from __future__ import annotations

import gzip
import io
import json
import os
import platform
import shutil
import tarfile
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import cache, partial
from pathlib import Path

import click

from nomad_exporter.__main__ import PACKAGED_FOR
from tools.packaging.man_page import render_man_page
from tools.packaging.workspace import BUILD, ROOT, run, set_times
from tools.pythons import SUPPORTED

GLIBCS = ("2_17", "2_28")
"""The versions of glibc for which the dependencies are compiled; any later one runs them."""

LEFT_OUT = (
    # They have paths of this machine.
    "*.dist-info/RECORD",
    "*.dist-info/direct_url.json",
    # Wheels for Python 3.15 have a second build of the modules *.abi3.so, which only a free-threaded Python needs.
    "**/*.abi3t*.so",
    # They speed up the guessing of encodings, which the exporter never does. The library also has them in Python.
    "charset_normalizer/*.so",
)
"""The installed files that no package has."""


@cache
def build_distributions() -> Path:
    """Build the source distribution, and from it the wheel; return their folder."""
    click.echo("  packing the source")
    folder = BUILD / "distributions"
    run("python", "-m", "build", "--no-isolation", "--outdir", folder, ROOT)
    (source,) = folder.glob("*.tar.gz")
    repack(source, int(os.environ["SOURCE_DATE_EPOCH"]))
    run("twine", "check", "--strict", *folder.iterdir())
    return folder


def repack(archive: Path, seconds: int) -> None:
    """Set all times in a source distribution: setuptools writes that of the build."""
    with tarfile.open(archive) as old:
        members = [(member, old.extractfile(member) if member.isfile() else None) for member in old]
        content = io.BytesIO()
        with tarfile.open(fileobj=content, mode="w") as new:
            for member, file in members:
                member.mtime, member.pax_headers = seconds, {}
                member.uid = member.gid = 0
                member.uname = member.gname = ""
                new.addfile(member, file)
    archive.write_bytes(gzip.compress(content.getvalue(), mtime=seconds))


@cache
def build_library(machine: str) -> Path:
    """Return a folder with the exporter and its dependencies, which runs with every supported Python."""
    (wheel,) = build_distributions().glob("*.whl")
    click.echo(f"  fetching the dependencies for Python {', '.join(SUPPORTED)} on {machine}")
    library = BUILD / machine / "lib"
    with ThreadPoolExecutor() as pool:
        # The compiled modules of each Python have names of their own, and all other files are the same.
        for folder in pool.map(partial(install, wheel, machine), SUPPORTED):
            shutil.copytree(folder, library, dirs_exist_ok=True)
    shutil.rmtree(library / "bin")
    for pattern in LEFT_OUT:
        for file in list(library.glob(pattern)):
            file.unlink()
    (library / "nomad_exporter" / PACKAGED_FOR.name).write_text(json.dumps({"pythons": SUPPORTED, "machine": machine}))
    strip(library, machine)
    set_times(library)
    return library


def install(wheel: Path, machine: str, python: str) -> Path:
    """Install the wheel and its dependencies for one version of Python, and return their folder."""
    folder = BUILD / machine / python
    platforms = [f"--platform=manylinux_{glibc}_{machine}" for glibc in GLIBCS]
    target = (f"--target={folder}", f"--python-version={python}", "--only-binary=:all:", *platforms)
    # With the extra, because pip cannot add to a package or a zipapp later.
    run("pip", "install", "--quiet", "--no-compile", "--constraint=constraints.txt", *target, f"{wheel}[demo]")
    return folder


def strip(library: Path, machine: str) -> None:
    """Remove the debug symbols of the compiled modules, two thirds of the library; warn if binutils are missing."""
    is_native = (platform.system(), platform.machine()) == ("Linux", machine)
    name = "strip" if is_native else f"{machine}-linux-gnu-strip"
    if program := shutil.which(name):
        run(program, "--strip-unneeded", *library.rglob("*.so"))
    else:
        click.echo(f"  warning: debug symbols triple the size; install {name} (binutils) to remove them", err=True)


@cache
def write_help() -> None:
    """Write the man page, and the scripts by which shells complete the options."""
    folder = BUILD / "help"
    folder.mkdir(parents=True)
    day = datetime.fromtimestamp(int(os.environ["SOURCE_DATE_EPOCH"]), UTC).date()
    (folder / "man.gz").write_bytes(gzip.compress(render_man_page(day).encode(), mtime=0))
    for shell in ("bash", "fish", "zsh"):
        (folder / shell).write_text(run("nomad-exporter", _NOMAD_EXPORTER_COMPLETE=f"{shell}_source"))
    set_times(folder)
