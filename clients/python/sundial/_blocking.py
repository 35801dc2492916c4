"""Runs a coroutine on the background loop while the calling thread waits."""

import asyncio
import sys
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from typing import Any

from ._background import background_loop, is_inside
from ._core.engine import CLEANUP_WAIT
from ._errors import CancelledError, ClosedError, UncertainError


class Cancellation:
    """Cancels blocking calls from another thread or a signal handler. Pass it to any number of calls as `cancel=`."""

    def __init__(self) -> None:
        self._is_cancelled = False
        self._callbacks: set[Callable[[], None]] = set()

    @property
    def cancelled(self) -> bool:
        return self._is_cancelled

    def cancel(self) -> None:
        """Makes current and later calls raise CancelledError, or UncertainError for a write that was already sent."""
        self._is_cancelled = True
        for callback in self._callbacks.copy():
            callback()


def raise_if_cancelled(cancel: Cancellation | None) -> None:
    if cancel is None:
        return
    if not isinstance(cancel, Cancellation):
        raise TypeError(f"cancel must be a sundial.Cancellation; got {cancel!r}")
    if cancel.cancelled:
        raise CancelledError("the call was cancelled")


@contextmanager
def on_cancel(cancel: Cancellation | None, callback: Callable[[], None]) -> Iterator[None]:
    """Calls `callback` if `cancel` is cancelled before the block ends."""
    cancel = cancel or Cancellation()
    try:
        cancel._callbacks.add(callback)
        if cancel.cancelled:
            callback()
        yield
    finally:
        cancel._callbacks.discard(callback)


def run[T](
    work: Coroutine[Any, Any, T], cancel: Cancellation | None = None, undo: Callable[[T], None] | None = None
) -> T:
    """If the caller is interrupted but `work` succeeds, `undo` receives the result on the background loop."""
    try:
        raise_if_cancelled(cancel)
        if sys.is_finalizing():
            raise ClosedError("the interpreter is exiting")
        loop = background_loop()
        if is_inside(loop):
            raise RuntimeError("a finalizer or log handler cannot make a blocking call on the client's own thread")
    except BaseException:
        work.close()
        raise
    return Job(loop, work).run(cancel, undo)


def run_cleanup(work: Coroutine[Any, Any, None], cancel: Cancellation | None = None) -> None:
    """Like `run`, but also safe in finalizers, which can run on the background thread or after it has ended."""
    if sys.is_finalizing():
        work.close()
    elif is_inside(loop := background_loop()):
        asyncio.run_coroutine_threadsafe(work, loop)
    else:
        Job(loop, work).run(cancel)


class Job[T]:
    _result: T

    def __init__(self, loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T]) -> None:
        self._loop = loop
        self._work = work
        self._task: asyncio.Task[None] | None = None
        self._error: BaseException | None = None
        self._is_done = False
        # A plain lock is the cheapest way to wait, and stays consistent if a signal handler raises an exception.
        self._done = threading.Lock()
        self._done.acquire()

    def run(self, cancel: Cancellation | None, undo: Callable[[T], None] | None = None) -> T:
        try:
            # The task gets a copy of the caller's context variables, which the call hook needs.
            self._loop.call_soon_threadsafe(self._start)
            if cancel is not None:
                cancel._callbacks.add(self._cancel)
                if cancel.cancelled:
                    self._cancel()
            # On Windows, Ctrl-C takes effect only between two waits.
            while not self._done.acquire(timeout=1):
                pass
        except BaseException:
            # After Ctrl-C, a waiter has to leave its queue before the program exits.
            self._cancel()
            if undo is not None:
                self._loop.call_soon_threadsafe(self._undo_when_done, undo)
            if not self._is_done:
                self._done.acquire(timeout=CLEANUP_WAIT)
            raise
        finally:
            if cancel is not None:
                cancel._callbacks.discard(self._cancel)
        if self._error is not None:
            raise self._error
        return self._result

    def _start(self) -> None:
        self._task = self._loop.create_task(self._execute())

    def _cancel(self) -> None:
        # The extra iteration lets the task start first. Otherwise, it would never report that it has ended.
        self._loop.call_soon_threadsafe(self._loop.call_soon, self._cancel_task)

    def _cancel_task(self) -> None:
        if self._task is not None:
            self._task.cancel()

    def _undo_when_done(self, undo: Callable[[T], None]) -> None:
        if self._task is not None:
            self._task.add_done_callback(lambda _: undo(self._result) if self._error is None else None)

    async def _execute(self) -> None:
        try:
            self._result = await self._work
        except asyncio.CancelledError as cancelled:
            cause = cancelled.__cause__
            self._error = cause if isinstance(cause, UncertainError) else CancelledError("the call was cancelled")
        except Exception as error:
            self._error = error
        self._is_done = True
        self._done.release()
