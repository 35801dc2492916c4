"""The parts of `Lock` and `Lease` that are the same in both clients."""

from __future__ import annotations

import threading
import weakref
from contextvars import ContextVar

from ._core.holds import Hold
from ._core.leases import LeaseHold
from ._core.locks import LockHold
from ._core.tasks import running_task


class Handle:
    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        self._retained_in: weakref.WeakSet[AcquiredLocks] = weakref.WeakSet()
        if hold.is_owned:
            hold.handle = weakref.ref(self)

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a lock or lease cannot be copied or pickled; pass lease.id or lock.ticket instead")

    def _enter(self, caller: object) -> None:
        self._hold.enter(caller)
        # The `with` statement refers to this object for as long as the program relies on it.
        for acquired in self._retained_in:
            acquired.discard(self)

    def _check_block(self, exception_kind: object) -> None:
        """Raises LostError after a block that ran without an exception, unless the block was protected to its end."""
        if exception_kind is None and not self._hold.is_given_up:
            self.check()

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


class AcquiredLocks:
    """Protects locks from garbage collection while a thread, task or `asyncio.to_thread` call runs.

    That code may rely on a lock without having stored it in a variable.
    """

    def __init__(self, caller: object) -> None:
        self.caller = weakref.ref(caller)
        self._locks: set[Handle] = set()
        self._prune_at = 0

    def add(self, lock: Handle) -> None:
        if len(self._locks) >= self._prune_at:
            self._locks -= {other for other in self._locks.copy() if not other.held}
            self._prune_at = 2 * len(self._locks)
        self._locks.add(lock)
        lock._retained_in.add(self)

    def discard(self, lock: Handle) -> None:
        self._locks.discard(lock)


_thread_locks: ContextVar[AcquiredLocks] = ContextVar("sundial thread locks")
_task_locks: ContextVar[AcquiredLocks] = ContextVar("sundial task locks")


def thread_locks() -> AcquiredLocks:
    return _locks_of(threading.current_thread(), _thread_locks)


def task_locks() -> AcquiredLocks | None:
    task = running_task()
    return None if task is None else _locks_of(task, _task_locks)


def _locks_of(caller: object, variable: ContextVar[AcquiredLocks]) -> AcquiredLocks:
    acquired = variable.get(None)
    if acquired is None or acquired.caller() is not caller:
        acquired = AcquiredLocks(caller)
        variable.set(acquired)
    return acquired
