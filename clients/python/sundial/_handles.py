"""The parts of `Lock` and `Lease` that are the same in both clients."""

from __future__ import annotations

import weakref
from contextvars import ContextVar

from ._core.holds import Hold
from ._core.leases import LeaseHold
from ._core.locks import LockHold


class Handle:
    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        if hold.is_owned:
            hold.handle = weakref.ref(self)

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a lock or lease cannot be copied or pickled; pass lease.id or lock.ticket instead")

    @property
    def held(self) -> bool:
        """True while the lock or lease is certain to be held. Once False, it never becomes True again."""
        return self._hold.time_left() > 0

    def check(self) -> None:
        """Raises LostError unless the lock or lease is still held."""
        self._hold.check()


class LeaseHandle(Handle):
    _hold: LeaseHold

    @property
    def id(self) -> bytes:
        """The 8 bytes that identify the lease. Other processes can pass them as `lease=`, or to `keep_lease`."""
        # Keys may depend on the lease from now on, so it has to outlive this object.
        self._hold.handle = None
        return self._hold.id

    def detach(self) -> None:
        """Stops renewing the lease without revoking it, so that it expires unless another process keeps it."""
        self._hold.detach()


class LockHandle(Handle):
    _hold: LockHold

    @property
    def ticket(self) -> int:
        """The fencing token, which is greater than that of every earlier holder.

        A paused process may resume without knowing that it has lost the lock. The protected resource must therefore
        reject any token lower than the highest that it has seen.
        """
        return self._hold.ticket

    @property
    def place(self) -> bytes:
        """A key that exists only while the lock is held. To protect keys, check it in each transaction."""
        return self._hold.place


class _AcquiredLocks:
    """The locks that one thread or task has acquired."""

    def __init__(self, caller: object) -> None:
        self.caller = weakref.ref(caller)
        self._locks: list[LockHandle] = []
        self._prune_at = 0

    def add(self, lock: LockHandle) -> None:
        if len(self._locks) >= self._prune_at:
            self._locks = [other for other in self._locks if other.held]
            self._prune_at = 2 * len(self._locks)
        self._locks.append(lock)


_acquired: ContextVar[_AcquiredLocks] = ContextVar("sundial locks")


def retain(lock: LockHandle, caller: object) -> None:
    """Protects a lock from garbage collection while the current thread, task or `asyncio.to_thread` call runs.

    That code may rely on the lock without having stored it in a variable.
    """
    acquired = _acquired.get(None)
    if acquired is None or acquired.caller() is not caller:
        acquired = _AcquiredLocks(caller)
        _acquired.set(acquired)
    acquired.add(lock)
