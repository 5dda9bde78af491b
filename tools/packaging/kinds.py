"""The kinds of files that are released."""

from __future__ import annotations

import shutil
import venv
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from nomad_exporter import __version__
from tools.packaging.contents import build_distributions, build_library, write_help
from tools.packaging.workspace import BUILD, DIST, run

ARCHITECTURES: Mapping[str, str] = {"x86_64": "amd64", "aarch64": "arm64"}
"""The names of an architecture: in Python and in packages."""


@dataclass(frozen=True, slots=True)
class Kind:
    """A kind of file in dist/."""

    title: str
    pattern: str
    """The names of its files, of any version and architecture."""
    build: Callable[[Sequence[str]], None]
    """Writes the files for these keys of ``ARCHITECTURES``."""


def copy_distribution(pattern: str, _: Sequence[str]) -> None:
    """Copy the wheel or the source distribution, which fit every architecture."""
    (file,) = build_distributions().glob(pattern)
    shutil.copy(file, DIST)


def build_zipapps(machines: Sequence[str]) -> None:
    """Build a zipapp for each architecture."""
    entry = ("--entry-point=nomad_exporter.__main__:main", "--extend-pythonpath")
    for machine in machines:
        zipapp = DIST / f"nomad-exporter-{__version__}-linux-{machine}.pyz"
        run("shiv", "--reproducible", *entry, f"--site-packages={build_library(machine)}", f"--output-file={zipapp}")


def build_packages(packager: str, machines: Sequence[str]) -> None:
    """Build a deb or an rpm for each architecture."""
    write_help()
    arguments = ("--config=deploy/packages/nfpm.yaml", f"--packager={packager}", f"--target={DIST}")
    for machine in machines:
        library = str(build_library(machine))
        run("nfpm", "package", *arguments, VERSION=__version__, ARCH=ARCHITECTURES[machine], LIBRARY=library)


def write_sbom(machines: Sequence[str]) -> None:
    """Write one SBOM: all architectures have the same dependencies."""
    environment = BUILD / "environment"
    venv.create(environment, symlinks=True)
    (site_packages,) = environment.glob("lib/python*/site-packages")
    (site_packages / "library.pth").write_text(f"{build_library(machines[0])}\n")
    output = f"--output-file={DIST / f'nomad-exporter-{__version__}.cdx.json'}"
    run("cyclonedx-py", "environment", "--output-reproducible", "--pyproject=pyproject.toml", output, environment)


KINDS: Mapping[str, Kind] = {
    "wheel": Kind("package for pip", "*.whl", partial(copy_distribution, "*.whl")),
    "sdist": Kind("source distribution, with the manual", "*.tar.gz", partial(copy_distribution, "*.tar.gz")),
    "pyz": Kind("single file, which runs without installation", "*.pyz", build_zipapps),
    "deb": Kind("package for apt", "*.deb", partial(build_packages, "deb")),
    "rpm": Kind("package for dnf", "*.rpm", partial(build_packages, "rpm")),
    "sbom": Kind("list of the libraries in pyz, deb and rpm", "*.cdx.json", write_sbom),
}
