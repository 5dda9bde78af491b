"""Tasks of the event loop whose result nobody awaits."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any

from nomad_exporter.base import logs

_log = logs.get_logger(__name__)


def start_task(work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
    """Run ``work`` as a task, and log an exception that ends it. The caller must keep a reference to the task."""
    task = asyncio.create_task(work, name=name)
    # asyncio would report the exception only when the task is garbage collected, which may be never.
    task.add_done_callback(_log_exception)
    return task


def _log_exception(task: asyncio.Task[None]) -> None:
    if task.cancelled():
        return
    error = task.exception()
    if error is not None:
        _log.internal_error(error, during=task.get_name())
