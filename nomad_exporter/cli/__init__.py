"""The commands: the exporter itself, ``check``, ``init`` and ``demo``."""

from nomad_exporter.cli.entry import main

__all__ = ["main"]
