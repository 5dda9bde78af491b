"""Errors in the configuration. Each error names the flag, the variable or the key that the user has to change."""

from __future__ import annotations

from collections.abc import Callable

from nomad_exporter.config.settings import SETTINGS


def flag_of(field: str) -> str:
    """Return the flag of the setting ``field``."""
    return SETTINGS[field].flag


class ConfigError(Exception):
    """A setting that is wrong, by itself or together with a second setting.

    ``field`` is the key of the wrong setting in ``SETTINGS``. ``problem`` continues a sentence that begins with the
    name of that setting. ``other`` is the field of the second setting, whose name replaces ``{}`` in ``problem``.
    ``name_of`` returns the name under which the message shows a field.
    """

    def __init__(self, field: str, problem: str, other: str = "", name_of: Callable[[str], str] = flag_of) -> None:
        super().__init__(field, problem, other, name_of)
        self.field = field
        self._problem = problem
        self._other = other
        self._name_of = name_of

    def with_names(self, name_of: Callable[[str], str]) -> ConfigError:
        """Return the same error, with the settings named by ``name_of``."""
        return ConfigError(self.field, self._problem, self._other, name_of)

    @property
    def problem(self) -> str:
        """The message without the name of the wrong setting."""
        if not self._other:
            return self._problem
        return self._problem.replace("{}", self._name_of(self._other))

    def __str__(self) -> str:
        return f"{self._name_of(self.field)} {self.problem}"


class DocumentError(Exception):
    """An error in a configuration file. The message is one line that names the file, the line and the key."""


class UnreadableFile(DocumentError):
    """A configuration file that cannot be read, or that has lost its content."""
