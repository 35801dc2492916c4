"""The attempts that wait for a connection (rule 3.1)."""

from __future__ import annotations

import time
from collections import OrderedDict

from .attempt import Attempt


class CallQueue:
    """First in, first out, except under overload.

    The oldest call is then always about to expire, so no call would succeed in that order. From the first timeout
    until the queue is empty, the calls that have used half of their time therefore yield to younger calls.
    """

    def __init__(self) -> None:
        self.size = 0
        self._waiting: OrderedDict[Attempt, None] = OrderedDict()
        self._yielded: OrderedDict[Attempt, None] = OrderedDict()
        self._is_overloaded = False

    def add(self, attempt: Attempt, goes_first: bool) -> None:
        if self.size == 0:
            self._is_overloaded = False
        self.size += 1
        self._waiting[attempt] = None
        if goes_first:
            self._waiting.move_to_end(attempt, last=False)

    def remove(self, attempt: Attempt) -> None:
        self._waiting.pop(attempt, None)
        self._yielded.pop(attempt, None)
        self.size = len(self._waiting) + len(self._yielded)

    def note_timeout(self) -> None:
        self._is_overloaded = True

    def take(self) -> Attempt:
        self.size -= 1
        while self._waiting:
            attempt, _ = self._waiting.popitem(last=False)
            if not self._is_overloaded or time.monotonic() < attempt.yields_at:
                return attempt
            self._yielded[attempt] = None
        return self._yielded.popitem()[0]
