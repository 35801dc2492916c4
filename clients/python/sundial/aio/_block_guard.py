"""Cancels the task in the `async with` block of a lock, as `asyncio.timeout` does (rule 6.5)."""

import asyncio
import time
from typing import Any

from .._core.holds import TICK, Hold
from .._core.tasks import call_later
from ._steps import Steps

# The time that a cancelled block has for its cleanup, before the loss of its lock cancels it again. The warning of
# rule 6.15 comes first, and explains why the cleanup is interrupted.
_CLEANUP_TIME = 6


class BlockGuard:
    """Cancels its task once when the client starts to shut down, and repeatedly once the lock is lost."""

    def __init__(self, hold: Hold, task: asyncio.Task[Any], steps: Steps) -> None:
        self._hold = hold
        self._task = task
        self._cancellations_at_entry = task.cancelling()
        self._steps = steps
        #: How often the guard has cancelled the task.
        self.cancellations = 0
        self._cleanup_ends = 0.0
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
        elif (cleanup_left := self._cleanup_ends - time.monotonic()) > 0:
            self._timer = call_later(cleanup_left, self.check)
        elif asyncio.current_task() is self._task:
            # A running task may leave the block before its next `await`, and the cancellation would then escape.
            self._timer = call_later(0, self.check)
        else:
            self._cancel()

    def _cancel(self) -> None:
        self._steps.note_awaited()
        if not self._task.cancel():
            self.stop()
            return
        self.cancellations += 1
        # The block may swallow the cancellation, as it does while it awaits a helper task that it has cancelled itself.
        self._cleanup_ends = time.monotonic() + _CLEANUP_TIME
        self._timer = call_later(_CLEANUP_TIME, self.check)

    def _must_cancel(self) -> bool:
        if self._hold.is_given_up:
            return False
        if self._hold.time_left() == 0:
            return True
        # The lock is still held during a shutdown, so a task that is already on its way out can finish its cleanup.
        is_leaving = self.cancellations > 0 or self._task.cancelling() > self._cancellations_at_entry
        return self._hold.is_interrupted and not is_leaving and self._task not in self._hold.engine.shutdown_callers

    def stop(self) -> None:
        self._is_watching = False
        self._timer.cancel()
        self._hold.waiters.discard(self.check)

    def finish(self) -> bool:
        """Ends the block. Returns True if the guard has cancelled the task, and nobody else has."""
        self.stop()
        for _ in range(self.cancellations):
            self._task.uncancel()
        return self.cancellations > 0 and self._task.cancelling() <= self._cancellations_at_entry
