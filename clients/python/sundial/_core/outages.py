"""Reports outages that no call would report, because watches and waiters keep retrying (rule 7.5)."""

import asyncio
import logging
import time
from collections.abc import Callable

from .._errors import DeniedError, Error

OnOutage = Callable[[Error | None], object]

_WARNING_DELAY = 10

_logger = logging.getLogger("sundial")


class Outages:
    def __init__(self, callback: OnOutage | None) -> None:
        self._callback = callback
        self._began: float | None = None
        self._has_warned = False
        #: The requests of jobs that are being rejected. The outage lasts until all succeed, even if other calls work.
        self.rejected_requests: set[object] = set()

    def note_failed_round(self, error: Error) -> None:
        if self._began is None:
            self._began = time.monotonic()
            self._report(error)
        if self._callback is None and not self._has_warned and time.monotonic() - self._began >= _WARNING_DELAY:
            self._has_warned = True
            problem = "lacked a permission" if isinstance(error, DeniedError) else "been cut off"
            _logger.warning("the client has %s for %d seconds, and keeps retrying: %s", problem, _WARNING_DELAY, error)

    def note_response(self) -> None:
        if self._began is not None and not self.rejected_requests:
            self._began = None
            self._has_warned = False
            self._report(None)

    def _report(self, error: Error | None) -> None:
        if self._callback is not None:
            asyncio.get_running_loop().call_soon(self._callback, error)
