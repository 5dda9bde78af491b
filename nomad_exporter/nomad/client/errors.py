"""The exceptions for a response that the exporter does not read. Their messages never quote the response."""

from __future__ import annotations

from nomad_exporter.nomad.sizes import format_size


class TooManyBytes(Exception):
    """The body of a response is larger than ``limit`` bytes, before or after decompression."""

    def __init__(self, limit: int) -> None:
        super().__init__(f"response is larger than {format_size(limit)}")


class InvalidResponse(Exception):
    """A response is not valid, or has a form that the exporter does not accept. The message says why."""
