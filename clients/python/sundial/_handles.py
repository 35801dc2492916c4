"""The parts of `Lock` and `Lease` that are the same in both clients."""

import weakref

from ._core.holds import Hold
from ._core.leases import LeaseHold
from ._core.locks import LockHold

# The name of an attribute that marks an exception. Built-in exceptions cannot be kept in a weak set.
_RAISED_AFTER_LOSS = "_sundial_raised_after_loss"


def was_raised_after_loss(error: BaseException) -> bool:
    """Whether the error ended a `with` block whose lock or lease was lost, as the refusal of a fenced write does."""
    return _RAISED_AFTER_LOSS in vars(error)


class Handle:
    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        if hold.is_owned:
            hold.handle = weakref.ref(self)

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a lock or lease cannot be copied or pickled; pass lease.id or lock.ticket instead")

    def _check_block(self, exception_kind: object, error: object) -> None:
        """Raises LostError after a block that ran without an exception, unless the block was protected to its end."""
        if self._hold.is_given_up:
            return
        if exception_kind is None:
            self.check()
        elif isinstance(error, Exception) and self._hold.time_left() == 0:
            vars(error)[_RAISED_AFTER_LOSS] = True

    @property
    def held(self) -> bool:
        """True while the lock or lease is certain to be held.

        False is final, except during a conditional deletion of `lock.place` whose condition then fails.
        """
        return self._hold.is_held

    def check(self) -> None:
        """Raises LostError unless the lock or lease is still held."""
        self._hold.check()


class LeaseHandle(Handle):
    _hold: LeaseHold

    @property
    def id(self) -> bytes:
        """The 8 bytes that identify the lease. Other processes can pass them as `lease=`, or to `keep_lease`."""
        # Keys may depend on the lease from now on, so dropping this object is not a mistake.
        self._hold.handle = None
        return self._hold.id

    def detach(self) -> None:
        """Stops renewing the lease without revoking it, so that it expires unless another process keeps it."""
        self._hold.detach()


class LockHandle(Handle):
    _hold: LockHold

    @property
    def stopping(self) -> bool:
        """True once the lock is lost or released, its leader is cancelled, or the client has begun to shut down."""
        return self._hold.is_stopping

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
        return self._hold.place.removeprefix(self._hold.namespace)
