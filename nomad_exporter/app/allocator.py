"""Makes the C library give large blocks of memory back to the operating system."""

from __future__ import annotations

from nomad_exporter.nomad.sizes import MIB

_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3


def release_large_blocks() -> None:
    """Have blocks of a mebibyte or more released when they are freed. Do nothing if the C library lacks mallopt(3).

    By default, glibc raises its thresholds to the largest block so far, and then keeps such blocks for each thread.
    The list of 10,000 jobs has 7 MB, and any worker may read it.
    """
    try:
        import ctypes

        mallopt = ctypes.CDLL(None).mallopt
    except (ImportError, OSError, AttributeError):
        return  # Python can also be built without ctypes, or be linked statically.
    mallopt(_M_MMAP_THRESHOLD, MIB)
    mallopt(_M_TRIM_THRESHOLD, 2 * MIB)
