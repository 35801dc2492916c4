"""Campaigns for a lock, and decides which outcomes end a leader (section 15)."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Generic, TypeVar

from .._errors import CancelledError, ClosedError, Error, LostError, is_outage
from .._handles import LockHandle

L = TypeVar("L", bound=LockHandle)

# The pause before another campaign, so that a callback that keeps failing does not cause a busy loop.
_PAUSE = 0.2

_logger = logging.getLogger("sundial")


class Candidate(Generic[L]):
    def __init__(self, acquire: Callable[[], Awaitable[L]], delete: Callable[[bytes], Awaitable[object]]) -> None:
        self._acquire = acquire
        self._delete = delete
        self._previous_place: bytes | None = None
        self._has_campaigned = False

    async def campaign(self) -> L | None:
        """Waits for the lock, also during an outage or in a full store. Returns None once the client is closed."""
        has_warned = False
        while True:
            if self._has_campaigned:
                await asyncio.sleep(_PAUSE)
            self._has_campaigned = True
            try:
                # On a gateway, a lost entry can outlast an outage by its whole TTL, and would block every candidate.
                if self._previous_place is not None:
                    await self._delete(self._previous_place)
                lock = await self._acquire()
            except ClosedError:
                return None
            except Error as error:
                if error.code == "NO_SPACE":
                    if not has_warned:
                        _logger.warning("a candidate cannot join the lock's queue, and keeps retrying: %s", error)
                    has_warned = True
                elif not is_outage(error):
                    raise
            else:
                lock._hold.is_for_leader = True
                self._previous_place = lock.place
                return lock


@contextmanager
def term(lock: LockHandle) -> Iterator[None]:
    """Surrounds a leader's `with lock` block, and suppresses the errors of a loss, an outage or a request to stop."""
    try:
        yield
    except Exception as error:
        hold = lock._hold
        was_stopped = hold.is_interrupted and isinstance(error, (LostError, ClosedError, CancelledError))
        if hold.is_given_up and not was_stopped and not is_outage(error):
            raise
        if isinstance(error, ClosedError):
            _logger.warning("a call under %s was refused, because the client is shutting down", hold.description)
        elif not isinstance(error, Error):
            _logger.warning("a leader failed after it had lost %s", hold.description, exc_info=True)
