"""A trial read of the credential files, for ``--config.check`` and ``check --wait``.

This module loads the TLS library, so the commands import it only when they need it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from nomad_exporter.base.credential_files import CredentialError, check_key, load_key_pair
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.file import AgentEntries
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.nomad.agent import Agent, Tls
from nomad_exporter.nomad.client import tls, token_form
from nomad_exporter.nomad.client.token_form import token_warning


class _TrialRead(NamedTuple):
    """A call that loads one credential. Calls for the same files are equal, so that a set removes duplicates."""

    field: str
    """The setting to blame if the call fails."""
    load: Callable[..., object]
    arguments: tuple[Any, ...]


def check_credentials(
    agents: Sequence[Agent], entries: Sequence[AgentEntries] | None = None, *, with_jobs_token: bool = False
) -> list[str]:
    """Read each credential file of ``agents`` once, and return warnings about the files.

    ``entries`` are the entries of the same agents in the configuration file, if the file lists them.
    The jobs token is read only ``with_jobs_token``, because its file must not fail a check that is not about jobs.
    Raises ConfigError or DocumentError, which name the setting whose file cannot be used.
    """
    done: set[_TrialRead] = set()
    warnings = []
    for index, agent in enumerate(agents):
        for trial in _trial_reads_of(agent, with_jobs_token=with_jobs_token):
            if trial in done:
                continue
            done.add(trial)
            try:
                content = trial.load(*trial.arguments)
            except CredentialError as error:
                raise _blame_setting(error, trial, agent, entries[index] if entries else {}) from None
            if trial.load is token_form.read_token:
                warning = token_warning(str(content), "Consul" if agent.is_consul else "Nomad")
                if warning:
                    warnings.append(f"{trial.arguments[0]} {warning}")
    return warnings


def _trial_reads_of(agent: Agent, *, with_jobs_token: bool) -> Iterator[_TrialRead]:
    """Yield a trial read for each credential file that the polls of ``agent`` use."""
    if agent.credentials.token_file:
        setting = token_form.CONSUL_SETTING if agent.is_consul else "token_file"
        yield _TrialRead("token_file", token_form.read_token, (agent.credentials.token_file, setting))
    jobs_token_file = agent.credentials.jobs_token_file
    if jobs_token_file and with_jobs_token:
        yield _TrialRead("jobs_token_file", token_form.read_token, (jobs_token_file, "jobs_token_file"))
    if agent.address.scheme != "https":
        return
    files = agent.tls
    roots = Tls(ca_file=files.ca_file, ca_path=files.ca_path)
    yield _TrialRead("ca_file" if files.ca_file else "ca_path", tls.context, (roots,))
    if files.key_file:
        yield _TrialRead("key_file", check_key, (files.key_file,))
        yield _TrialRead("cert_file", _check_key_pair, (files.cert_file, files.key_file))


def _check_key_pair(cert_file: Path, key_file: Path) -> None:
    load_key_pair(tls.unverified_context(), cert_file, key_file)


def _blame_setting(
    error: CredentialError, trial: _TrialRead, agent: Agent, entries: AgentEntries
) -> ConfigError | DocumentError:
    """Return the error of a failed read, with the setting or the line of the file that names the credential."""
    # A damaged key is noticed only when it is loaded together with its certificate.
    field = "key_file" if error.setting == "key_file" else trial.field
    if agent.is_consul:
        return ConfigError(f"consul_{field}", str(error))
    node = entries.get(SETTINGS[field].key)
    if node:
        return DocumentError(node.describe(str(error)))
    return ConfigError(field, str(error))
