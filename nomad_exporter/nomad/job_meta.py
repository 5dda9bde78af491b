"""The label that a key of a job's ``meta`` becomes."""

from __future__ import annotations

import re

_INVALID_IN_LABEL = re.compile(r"[^a-zA-Z0-9_]")


def meta_label(key: str) -> str:
    """Return the name of the label for a key of ``meta``, such as ``meta_cost_center`` for ``cost-center``."""
    return "meta_" + _INVALID_IN_LABEL.sub("_", key)
