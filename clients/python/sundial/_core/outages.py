"""Reports outages that no call would report, because watches and waiters keep retrying (rule 7.5)."""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable

from .._errors import Error

OnOutage = Callable[[Error | None], object]

_WARNING_DELAY = 10

_logger = logging.getLogger("sundial")


class Outages:
    """The callback runs on the event loop that has created this object, even if a helper thread finds the outage."""

    def __init__(self, callback: OnOutage | None) -> None:
        self._loop = None if callback is None else asyncio.get_running_loop()
        self._mutex = threading.Lock()
        self._callback = callback
        self._began: float | None = None
        self._has_warned = False
        #: The requests of jobs that are being rejected. The outage lasts until all succeed, even if other calls work.
        self.rejected_requests: set[object] = set()

    def note_failed_round(self, error: Error) -> None:
        with self._mutex:
            if self._began is None:
                self._began = time.monotonic()
                self._report(error)
            began = self._began
        if self._callback is None and not self._has_warned and time.monotonic() - began >= _WARNING_DELAY:
            self._has_warned = True
            _logger.warning("the client has been cut off for %d seconds, and keeps retrying: %s", _WARNING_DELAY, error)

    def note_response(self) -> None:
        with self._mutex:
            if self._began is not None and not self.rejected_requests:
                self._began = None
                self._has_warned = False
                self._report(None)

    def _report(self, error: Error | None) -> None:
        if self._loop is not None and self._callback is not None and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._callback, error)
