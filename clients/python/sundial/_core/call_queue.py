"""The attempts that wait for a connection (rule 3.1)."""

from __future__ import annotations

import time
from collections import OrderedDict
from itertools import islice

from .attempt import Attempt

# A call overtakes a late call only if it has this multiple of the time that it needs, because response times vary.
_OVERTAKING_FACTOR = 1.5


class CallQueue:
    """First in, first out, except for calls that cannot finish in time.

    Under overload, the oldest call is always about to expire, so no call would succeed in that order. A call therefore
    yields a slot if it has less time left than the slot's previous call took. It keeps its position for the next slot.
    """

    def __init__(self) -> None:
        self.size = 0
        self._waiting: OrderedDict[Attempt, None] = OrderedDict()

    def add(self, attempt: Attempt, goes_first: bool) -> None:
        self.size += 1
        self._waiting[attempt] = None
        if goes_first:
            self._waiting.move_to_end(attempt, last=False)

    def remove(self, attempt: Attempt) -> None:
        self._waiting.pop(attempt, None)
        self.size = len(self._waiting)

    def take(self) -> Attempt:
        self.size -= 1
        return self._waiting.popitem(last=False)[0]

    def choose(self, slots: int, needed: float) -> list[Attempt]:
        """Returns the oldest attempt, or those that overtake it because it has less than `needed` seconds left."""
        now = time.monotonic()
        oldest = next(iter(self._waiting))
        ample = now + needed * _OVERTAKING_FACTOR
        # The check of the newest attempt avoids searching a batch that is late as a whole.
        if oldest.deadline >= now + needed or next(reversed(self._waiting)).deadline < ample:
            return [oldest]
        return list(islice((attempt for attempt in self._waiting if attempt.deadline >= ample), slots))
