"""What the rule files in a directory reveal about the settings with which they were written.

Before 0.8.0, ``init`` saved no settings. The links in the rules have the external URL or the route prefix. The rules
also show whether there was an alerts file or a web configuration with HTTPS, but not where these files are.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import click

from nomad_exporter.base.paths import is_file
from nomad_exporter.cli.init.files import EXPORTER_IN_LINKS
from nomad_exporter.cli.init.rules import CHANGED_MARK
from nomad_exporter.cli.init.saved import to_flags
from nomad_exporter.cli.init.saved_file import KEYS, Values
from nomad_exporter.config import parsers
from nomad_exporter.config.model import ServerConfig

_PATH = r"(?:/[A-Za-z0-9._~-]+)"
_URL = rf"https?://[\w.:\[\]-]+{_PATH}*"

_LINKS = (
    ("route_prefix", parsers.url_path, re.escape(EXPORTER_IN_LINKS) + f"({_PATH}+)" + re.escape("{{ end }}")),
    ("external_url", parsers.external_url, rf"exporter_url: ['\"]?({_URL})"),
    # The links to a user's own runbooks have their anchors in lower case.
    ("external_url", parsers.external_url, rf"runbook_url: ['\"]?({_URL})/runbooks#Nomad"),
)
"""Each setting that a link can reveal, with its parser and the pattern that captures its value."""

_LOSSES = {
    "alerts_file": ("have changes from such a file", "alerts.yml"),
    "web_config_file": ("link to an exporter with HTTPS", "web.yml"),
}
"""For each file whose path the rules lack: how they show its use, and the name that the manual gives the file."""


def read_old_rules(directory: Path, names: Iterable[Path]) -> str:
    """Return the joined text of those rule files that exist. Raises ClickException."""
    texts = []
    for name in names:
        file = directory / name
        try:
            if is_file(file):
                texts.append(file.read_text(encoding="utf-8", errors="replace"))
        except OSError as error:
            raise click.ClickException(f"cannot read {file}: {error.strerror}") from None
    return "\n".join(texts)


def recover_links(rules: str) -> Values:
    """Return the external URL or the route prefix that the links in the ``rules`` have, if any."""
    for name, parse, pattern in _LINKS:
        link = re.search(pattern, rules)
        if link:
            return {name: parse(link[1])}
    return {}


def check_links(old_rules: str, new_rules: str) -> Iterator[str]:
    """Yield a warning if the links lose a setting, for example one that only an earlier release was given."""
    old = recover_links(old_rules)
    if old and old != recover_links(new_rules):
        yield f"The links in the alerts have changed. To get the old links back, add {shlex.join(to_flags(old))}"


def refuse_losses(directory: Path, rules: str, values: Values, server: ServerConfig, flags: Sequence[str]) -> None:
    """Raise ClickException if an update would drop the effect of a file. The message has the complete command."""
    lost = []
    if CHANGED_MARK in rules and "alerts_file" not in values:
        lost.append("alerts_file")
    if f"https://{EXPORTER_IN_LINKS}" in rules and not server.web_config_file and not server.external_url:
        lost.append("web_config_file")
    if lost:
        raise click.ClickException(_explain_losses(directory, lost, flags))


def _explain_losses(directory: Path, lost: Iterable[str], flags: Sequence[str]) -> str:
    sentences = []
    command = ["nomad-exporter", "init", str(directory), "--update", *flags]
    for name in lost:
        evidence, usual_name = _LOSSES[name]
        flag = f"--{KEYS[name]}"
        sentences.append(f"--update requires {flag}, because the rules in {directory} {evidence}.")
        command += [flag, _suggest_path(directory, usual_name)]
    sentences.append("If you no longer want such a file, pass /dev/null as its path.")
    sentences.append(f"Check the paths, which init will remember, and run: {shlex.join(command)}")
    return " ".join(sentences)


def _suggest_path(directory: Path, name: str) -> str:
    for folder in (directory, directory / "..", Path()):
        if os.path.isfile(folder / name):
            return os.path.normpath(folder / name)
    return f"/path/to/{name}"
