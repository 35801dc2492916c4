"""The leases and locks of the blocking client."""

import math
import threading
import weakref

from ._blocking import Cancellation, run, run_cleanup
from ._handles import Handle, LeaseHandle, LockHandle
from .aio._leases import AsyncHandle
from .aio._leases import Lock as AsyncLock


def release_unclaimed(handle: AsyncHandle | None) -> None:
    """Releases a lock or lease that its caller never received, because a signal handler raised an exception."""
    if handle is not None:
        handle._hold.release()


class _BlockingHandle(Handle):
    def __init__(self, inner: AsyncHandle) -> None:
        super().__init__(inner._hold)
        self._inner = inner

    def __enter__[Self: _BlockingHandle](self: Self) -> Self:
        """Raises LostError unless the lock or lease is held, and RuntimeError if another thread is using it."""
        self._hold.enter(threading.current_thread())
        return self

    def __exit__(self, kind: object, error: object = None, *_: object) -> None:
        """Raises LostError if the lock or lease was lost inside the block, unless the block raised an exception."""
        if self._hold.leave_nested():
            self._check_block(kind, error)
            return
        try:
            run_cleanup(self._inner.__aexit__(kind, error))
        finally:
            # A signal handler may have raised an exception before the release started.
            self._hold.has_exited = True
            self._hold.leave()

    def wait_lost(self, timeout: float = math.inf, *, cancel: Cancellation | None = None) -> bool:
        """Waits up to `timeout` seconds for the lock or lease to be lost. Returns True if it is not held."""
        return run(self._inner.wait_lost(timeout), cancel)

    def release(self, *, timeout: float | None = None, cancel: Cancellation | None = None) -> None:
        """Releases the lock or revokes the lease, once the client's earlier writes have finished.

        After `timeout` or a cancellation, the client keeps trying in the background until the TTL has passed.
        """
        run_cleanup(self._inner.release(timeout=timeout), cancel)


class Lease(_BlockingHandle, LeaseHandle):
    """A lease, which is renewed automatically. Its keys are deleted when it expires or is released."""


class Lock(_BlockingHandle, LockHandle):
    """A held lock, which is renewed automatically until it is released. The outermost `with` block releases it."""

    _inner: AsyncLock

    def __init__(self, inner: AsyncLock) -> None:
        super().__init__(inner)
        self._hold.holder = weakref.ref(threading.current_thread())

    def wait_stopping(self, timeout: float = math.inf, *, cancel: Cancellation | None = None) -> bool:
        """Waits up to `timeout` seconds for `stopping` to become True, and returns it."""
        return run(self._inner.wait_stopping(timeout), cancel)
