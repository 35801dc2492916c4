"""The puts and deletes that wait for an earlier write of their key (rule 10.2)."""

import time
from collections import deque

# A write needs this multiple of the usual duration, because response times vary.
_AMPLE_TIME_FACTOR = 1.5


class KeyBacklog[W]:
    def __init__(self) -> None:
        #: In the order of the calls.
        self.writes: deque[W] = deque()
        self._durations = (0.0, 0.0)
        self._sent_at: float | None = None

    def take_turn(self, time_left: float) -> bool:
        """Notes that the previous write has ended, and returns whether the next has enough time to be sent.

        Under overload, each write gets its turn just before its deadline, and would become uncertain. The shorter of
        two durations counts, because an outage delays only one write.
        """
        now = time.monotonic()
        if self._sent_at is not None:
            self._durations = (self._durations[1], now - self._sent_at)
        has_time = time_left >= min(self._durations) * _AMPLE_TIME_FACTOR
        self._sent_at = now if has_time else None
        return has_time
