"""A large block of memory goes back to the operating system when it is freed."""

from __future__ import annotations

import platform
import subprocess
import sys

import pytest

_PROGRAM = """
import os
from pathlib import Path
from nomad_exporter.app.process import release_large_blocks

def resident_bytes():
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")

release_large_blocks()
before = resident_bytes()
for _ in range(3):
    block = b"x" * 20_000_000
    del block
print(resident_bytes() - before)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc keeps such blocks")
def test_freed_block_does_not_stay_resident():
    # The setting cannot be undone, so the test needs a process of its own.
    result = subprocess.run([sys.executable, "-c", _PROGRAM], capture_output=True, text=True, check=True)

    assert int(result.stdout) < 10_000_000


def test_python_without_ctypes_can_run_the_exporter():
    program = "import sys; sys.modules['ctypes'] = None\n"
    program += "from nomad_exporter.app.process import release_large_blocks; release_large_blocks()"
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)

    assert (result.returncode, result.stderr) == (0, "")
