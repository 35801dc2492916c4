"""Limits the waiters of each lock that are back in its queue after their entries have expired (rule 6.17).

Entries expire when a queue needs more renewals than the servers can handle. If all waiters returned, that would
never end.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import islice

_REJOINED_WAITERS_MAX = 32

Wake = Callable[[], None]


class LockRejoins:
    def __init__(self) -> None:
        #: The waiters of each lock, in order. The first ones may rejoin.
        self._waiters: dict[bytes, OrderedDict[Wake, None]] = {}

    @contextmanager
    def queued(self, name: bytes, wake: Wake) -> Iterator[Callable[[], bool]]:
        """Surrounds the rest of a wait for the lock. Yields a check whether the waiter may rejoin."""
        waiters = self._waiters.setdefault(name, OrderedDict())
        waiters[wake] = None

        def may_rejoin() -> bool:
            return wake in islice(waiters, _REJOINED_WAITERS_MAX)

        try:
            yield may_rejoin
        finally:
            makes_room = may_rejoin()
            del waiters[wake]
            if not waiters:
                del self._waiters[name]
            elif makes_room and len(waiters) >= _REJOINED_WAITERS_MAX:
                wake_next = next(islice(waiters, _REJOINED_WAITERS_MAX - 1, None))
                wake_next()
