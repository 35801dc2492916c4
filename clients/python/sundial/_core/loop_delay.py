"""Measures the event loop's own delay, so that it does not count as a server's silence (rule 2.6)."""

import asyncio
import math
import time
from collections.abc import Callable, Iterable
from typing import Any

from .tasks import call_later

#: A callback that runs this much too late shows that the loop is busy.
BUSY_DELAY = 0.05
# How long the loop then counts as busy.
_BUSY_PERIOD = 5
# A round trip that passes through asyncio's tasks needs up to this many iterations of the loop.
_ROUND_TRIP_ITERATIONS = 8


class LoopDelay:
    """Takes its samples from callbacks that the client needs anyway, so an idle client costs nothing."""

    def __init__(self) -> None:
        self._busy_until = -math.inf

    @property
    def is_busy(self) -> bool:
        return time.monotonic() < self._busy_until

    def note_callback(self, due_at: float) -> bool:
        """Records that a callback runs now. Returns whether it is late."""
        now = time.monotonic()
        is_late = now - due_at > BUSY_DELAY
        if is_late:
            self._busy_until = now + _BUSY_PERIOD
        return is_late

    def call_later(self, delay: float, callback: Callable[..., object], *args: object) -> asyncio.TimerHandle:
        due_at = time.monotonic() + max(delay, 0)

        def run() -> None:
            self.note_callback(due_at)
            callback(*args)

        return call_later(delay, run)


class RoundTripTimer:
    """A timeout that runs in several parts. However long an iteration of the loop takes, it uses up only one part."""

    def __init__(self, timeout: float, on_timeout: Callable[[], object]) -> None:
        self._part = timeout / _ROUND_TRIP_ITERATIONS
        self._parts_left = _ROUND_TRIP_ITERATIONS
        self._on_timeout = on_timeout
        self._timer = call_later(self._part, self._end_part)

    def cancel(self) -> None:
        self._timer.cancel()

    def _end_part(self) -> None:
        self._parts_left -= 1
        if self._parts_left == 0:
            self._on_timeout()
        else:
            self._timer = call_later(self._part, self._end_part)


async def wait_for_round_trip(tasks: Iterable[asyncio.Future[Any]], timeout: float) -> None:
    """Waits until one of the tasks is done, or a `RoundTripTimer` has expired."""
    expired = asyncio.get_running_loop().create_future()
    timer = RoundTripTimer(timeout, expired.cancel)
    try:
        await asyncio.wait([*tasks, expired], return_when=asyncio.FIRST_COMPLETED)
    finally:
        timer.cancel()
