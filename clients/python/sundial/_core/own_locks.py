"""Tracks a client's locks, which its deletions by key release (rule 6.12)."""

import asyncio
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Protocol

from .._errors import Error, UncertainError


class HeldLock(Protocol):
    """What a deletion needs from a `LockHold`."""

    place: bytes
    deletions: set[object]
    is_gone: bool

    @property
    def is_kept(self) -> bool: ...

    def note_deleted(self, existed: bool) -> None: ...

    def note_gone(self) -> None: ...

    def end_from_any_loop(self, reason: str) -> None: ...


class OwnLocks:
    """All event loops of a client share this object."""

    def __init__(self) -> None:
        self._holds: weakref.WeakValueDictionary[bytes, HeldLock] = weakref.WeakValueDictionary()

    def add(self, hold: HeldLock) -> None:
        self._holds[hold.place] = hold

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
