"""The failure of an invariant."""

from __future__ import annotations


class Violation(AssertionError):
    """The exporter broke the ``invariant``. Shrinking keeps a shorter history only if it breaks the same one."""

    def __init__(self, invariant: str, evidence: str) -> None:
        super().__init__(f"{invariant}: {evidence}")
        self.invariant = invariant
