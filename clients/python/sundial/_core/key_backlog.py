"""The puts and deletes that wait for an earlier write of their key (rule 10.2)."""

import math
import time
from collections import OrderedDict

# A write needs this multiple of the usual duration, because response times vary.
_AMPLE_TIME_FACTOR = 1.5


class KeyBacklog[W]:
    def __init__(self) -> None:
        #: In the order of the calls.
        self.writes: OrderedDict[W, None] = OrderedDict()
        #: Whether the latest write has got its result, or was cancelled. A cancellation is no sign of an outage: in a
        #: backlog, the oldest write is always late.
        self.allows_series = False
        #: When a write of the key last got its result.
        self.progress_at = -math.inf
        self._durations = (0.0, 0.0)
        self._sent_at: float | None = None

    @property
    def ample_time(self) -> float:
        """The time that a write with its own timeout must have left.

        Under overload, each write gets its turn just before its deadline, and would become uncertain. The shorter of
        two durations counts, because an outage delays only one write.
        """
        return min(self._durations) * _AMPLE_TIME_FACTOR

    def note_sent(self) -> None:
        self._sent_at = time.monotonic()

    def note_ended(self, *, has_result: bool, was_cancelled: bool) -> None:
        now = time.monotonic()
        self.allows_series = has_result or was_cancelled
        if has_result:
            self.progress_at = now
        if self._sent_at is not None:
            self._durations = (self._durations[1], now - self._sent_at)
            self._sent_at = None
