"""The attempts that wait for a connection (rule 3.1)."""

import time
from collections import OrderedDict

from .attempt import Attempt
from .deadline_tree import DeadlineTree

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
        #: Leaves out the attempts that go first, because no late attempt is ahead of them.
        self._deadlines = DeadlineTree()

    def add(self, attempt: Attempt, goes_first: bool) -> None:
        self.size += 1
        self._waiting[attempt] = None
        if goes_first:
            self._waiting.move_to_end(attempt, last=False)
        else:
            self._deadlines.add(attempt)

    def remove(self, attempt: Attempt) -> None:
        self._waiting.pop(attempt, None)
        self._deadlines.discard(attempt)
        self.size = len(self._waiting)

    def take(self, needed: float = 0) -> Attempt:
        """Removes the oldest attempt, or one that overtakes it because it has less than `needed` seconds left."""
        now = time.monotonic()
        attempt = next(iter(self._waiting))
        if attempt.deadline < now + needed:
            attempt = self._deadlines.first_from(now + needed * _OVERTAKING_FACTOR) or attempt
        self.remove(attempt)
        return attempt
