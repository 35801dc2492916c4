"""Measures how much more memory the process can use, whatever holds the rest."""

import contextlib
import mmap
import os
import sys
import time

from .memory_limit import memory_limit

# In seconds. Large messages cannot fill the margin within this time.
_MEASUREMENT_TIME = 0.002


class FreeMemory:
    """Outside Linux, the process has no limit."""

    def __init__(self) -> None:
        self.limit = memory_limit()
        if sys.platform == "linux":
            self.limit = min(self.limit, os.sysconf("SC_PHYS_PAGES") * mmap.PAGESIZE)
        #: The memory that always stays free. Messages can always use as much.
        self.margin = self.limit // 16
        self._used = 0
        self._measured_at = -_MEASUREMENT_TIME

    def spare(self) -> int:
        """Returns the free memory beyond the margin, which can be negative. Mapped files count as free."""
        now = time.monotonic()
        if now - self._measured_at >= _MEASUREMENT_TIME:
            self._measured_at = now
            with contextlib.suppress(OSError), open("/proc/self/statm", "rb", buffering=0) as statm:
                _, resident, shared = map(int, statm.read(256).split()[:3])
                self._used = (resident - shared) * mmap.PAGESIZE
        return self.limit - self.margin - self._used
