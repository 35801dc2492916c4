"""Tracks a client's locks together with the deletions that could remove their entries (rules 6.10 and 6.12)."""

import asyncio
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Protocol

from .._errors import Error, UncertainError
from ..gen import kv
from .sparing import Queue


class HeldLock(Protocol):
    """What a deletion needs from a `LockHold`."""

    place: bytes
    queue: Queue
    deletions: set[object]
    is_gone: bool

    @property
    def is_kept(self) -> bool: ...

    def note_deleted(self, existed: bool) -> None: ...

    def note_gone(self) -> None: ...

    def end_from_any_loop(self, reason: str) -> None: ...


class Waiter(Protocol):
    """What a deletion needs from a `LockWaiter`."""

    @property
    def queue(self) -> Queue: ...


class OwnLocks:
    """All event loops of a client share this object, so its methods copy a collection before they iterate over it."""

    def __init__(self) -> None:
        self._holds: weakref.WeakValueDictionary[bytes, HeldLock] = weakref.WeakValueDictionary()
        self._acquiring: set[Waiter] = set()
        self._range_deletions: dict[object, Sequence[kv.KvOp]] = {}

    def add(self, hold: HeldLock) -> None:
        self._holds[hold.place] = hold

    def queues(self) -> list[Queue]:
        # In this order, a lock that another thread acquires meanwhile is in at least one of the lists.
        acquiring = [waiter.queue for waiter in self._acquiring.copy()]
        holds = [reference() for reference in self._holds.valuerefs()]
        return acquiring + [hold.queue for hold in holds if hold is not None and hold.is_kept]

    @contextmanager
    def acquiring(self, waiter: Waiter) -> Iterator[list[object]]:
        """Yields the range deletions in flight that could delete a new entry of the waiter."""
        queue = waiter.queue
        self._acquiring.add(waiter)
        try:
            deletions = self._range_deletions.copy()
            yield [deletion for deletion, steps in deletions.items() if any(map(queue.is_deleted_by, steps))]
        finally:
            self._acquiring.remove(waiter)

    def is_in_flight(self, deletion: object) -> bool:
        return deletion in self._range_deletions

    @contextmanager
    def deleting_ranges(self, steps: Sequence[kv.KvOp]) -> Iterator[list[Queue]]:
        """Yields the queues that the deletions must spare."""
        token = object()
        self._range_deletions[token] = steps
        try:
            yield [queue for queue in self.queues() if any(map(queue.is_deleted_by, steps))]
        finally:
            del self._range_deletions[token]

    @contextmanager
    def deleting_keys(self, keys: Sequence[bytes]) -> Iterator[dict[bytes, HeldLock]]:
        """Yields the locks whose entries are among the keys. They do not count as held until the block ends."""
        token = object()
        holds = {key: hold for key in keys if (hold := self._holds.get(key)) is not None and hold.is_kept}
        for hold in holds.values():
            hold.deletions.add(token)
        try:
            yield holds
        except BaseException as error:
            is_from_signal_handler = not isinstance(error, (Error, asyncio.CancelledError))
            if (
                is_from_signal_handler
                or isinstance(error, UncertainError)
                or isinstance(error.__cause__, UncertainError)
            ):
                for hold in holds.values():
                    hold.end_from_any_loop("the client may have deleted its entry")
            raise
        finally:
            for hold in holds.values():
                hold.deletions.discard(token)
                if hold.is_gone:
                    hold.note_gone()
