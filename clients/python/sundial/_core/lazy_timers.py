"""The timers of an engine's operations, almost all of which are cancelled soon after they start."""

import asyncio
from collections.abc import Callable
from contextvars import Context

#: A timer reaches the event loop at most this many seconds after its start.
DEFERRAL = 0.25


class LazyTimers:
    """Hands a long timer to the event loop only if it lasts, so a call with a prompt reply costs the loop no timer."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        #: The due time and the callback of each timer that the loop does not have yet.
        self._deferred: dict[object, tuple[float, Callable[[], None]]] = {}
        self._handles: dict[object, asyncio.TimerHandle] = {}
        self._is_hand_over_due = False

    def start(self, key: object, delay: float, callback: Callable[[], None]) -> None:
        """Calls `callback` after `delay` seconds. `cancel(key)` must follow, even if the timer has fired."""
        if delay <= DEFERRAL:
            self._handles[key] = self._loop.call_later(delay, callback, context=Context())
            return
        self._deferred[key] = (self._loop.time() + delay, callback)
        if not self._is_hand_over_due:
            self._is_hand_over_due = True
            self._loop.call_later(DEFERRAL, self._hand_over, context=Context())

    def cancel(self, key: object) -> None:
        if self._deferred.pop(key, None) is None and (handle := self._handles.pop(key, None)) is not None:
            handle.cancel()

    def _hand_over(self) -> None:
        self._is_hand_over_due = False
        for key, (due_at, callback) in self._deferred.items():
            self._handles[key] = self._loop.call_at(due_at, callback, context=Context())
        self._deferred.clear()
