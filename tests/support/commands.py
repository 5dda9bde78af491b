"""The command line of the exporter, in process."""

from __future__ import annotations

import pytest

from nomad_exporter.cli.entry import command


def load_by_command(*flags, **variables):
    """Return the configuration with which these flags and variables would start the exporter.

    With ``--config.check``, return the exit code.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("nomad_exporter.app.process.run", lambda config, *_: config)
        patch.setattr("signal.signal", lambda *_: None)
        for name, value in variables.items():
            patch.setenv(name, value)
        return command().main([*flags], standalone_mode=False)
