"""Cancels the task in the `async with` block of a lock, as `asyncio.timeout` does (rule 6.5)."""

import asyncio
from typing import Any

from .._core.holds import TICK, Hold
from .._core.tasks import call_later


class BlockGuard:
    """Cancels its task once, when the lock is lost or the client starts to shut down."""

    def __init__(self, hold: Hold, task: asyncio.Task[Any]) -> None:
        self._hold = hold
        self._task = task
        self._cancellations_at_entry = task.cancelling()
        self._has_cancelled = False
        self._is_watching = True
        self._timer = call_later(hold.time_left(), self.check)
        hold.waiters.add(self.check)

    def check(self) -> None:
        if not self._is_watching:
            return
        self._timer.cancel()
        if not self._must_cancel():
            delay = self._hold.time_left()
            if delay > 0:
                self._timer = call_later(min(delay, TICK) if self._hold.is_interrupted else delay, self.check)
        elif asyncio.current_task() is self._task:
            # A running task may leave the block before its next `await`, and the cancellation would then escape.
            self._timer = call_later(0, self.check)
        else:
            self.stop()
            self._has_cancelled = self._task.cancel()

    def _must_cancel(self) -> bool:
        if self._hold.is_given_up:
            return False
        if self._hold.time_left() == 0:
            return True
        # The lock is still held during a shutdown, so a task that is already on its way out can finish its cleanup.
        is_leaving = self._task.cancelling() > self._cancellations_at_entry
        return self._hold.is_interrupted and not is_leaving and self._task not in self._hold.engine.shutdown_callers

    def stop(self) -> None:
        self._is_watching = False
        self._timer.cancel()
        self._hold.waiters.discard(self.check)

    def finish(self) -> bool:
        """Ends the block. Returns True if the guard has cancelled the task, and nobody else has."""
        self.stop()
        return self._has_cancelled and self._task.uncancel() <= self._cancellations_at_entry
