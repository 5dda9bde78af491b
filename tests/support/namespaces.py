"""Linux namespaces, for tests that imitate a container."""

from __future__ import annotations

import os
import subprocess

import pytest

from tests.support.real_tools import require_tool, skip_or_fail


def require_unshare() -> str:
    """Return the path of ``unshare``, or skip the test if this process cannot create namespaces.

    If REQUIRE_REAL_PARTS is set and even root cannot create them, fail the test.
    """
    if os.geteuid() != 0:
        pytest.skip("requires root")
    unshare = require_tool("unshare")
    # Root in an ordinary container lacks CAP_SYS_ADMIN.
    trial = subprocess.run([unshare, "--mount", "--pid", "--fork", "true"], capture_output=True, text=True, check=False)
    if trial.returncode != 0:
        skip_or_fail(f"requires CAP_SYS_ADMIN, as in a container with --privileged ({trial.stderr.strip()})")
    return unshare
