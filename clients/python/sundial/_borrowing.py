"""Runs the single calls of a blocking client on the caller's thread (see `_core.loan`)."""

import inspect
import os
import select
import sys
import threading
import types
from collections.abc import Awaitable, Coroutine, Generator
from typing import Any

from ._blocking import Cancellation, Job, raise_if_cancelled, run
from ._core.cluster import checked_timeout
from ._core.engine import Engine, Operation
from ._core.locks import LockHold

# This module may be loaded while a test has replaced `sundial.aio.Client` with a mock.
from .aio._client import Client as AsyncClient
from .aio._leases import Lock


class BorrowingClient(AsyncClient):
    """The asyncio client inside a blocking client."""

    _lender: Engine | None = None
    # Calls that overlap come from different threads, and so have no order that a program could rely on.
    _orders_writes = False

    def __getstate__(self) -> dict[str, object]:
        return {**super().__getstate__(), "_lender": None}

    def run_here[T](self, work: Coroutine[Any, Any, T], cancel: Cancellation | None) -> T:
        """Like `run`, for a method that has one operation, and that needs the event loop only in `delivery.call`."""
        engine = self._lender
        loan = None if engine is None or engine.pid != os.getpid() else engine.servers.loan
        thread = threading.get_ident()
        if engine is None or loan is None or thread == loan.loop_thread or sys.is_finalizing() or not loan.take():
            return self._run_on_loop(work, cancel)
        try:
            loan.borrower = thread
            raise_if_cancelled(cancel)
            try:
                work.send(None)
            except StopIteration as done:
                result: T = done.value
                return result
            return Job(engine.loop, self._lend_after(_resume(work))).run(cancel)
        except BaseException:
            _close_if_unstarted(work)
            # A signal handler can raise an exception at any line, also where the operation's `with` block misses it.
            if loan.operation is not None:
                loan.operation.__exit__()
            raise
        finally:
            loan.give_back()

    def _run_on_loop[T](self, work: Coroutine[Any, Any, T], cancel: Cancellation | None) -> T:
        lending = self._lend_after(work)
        try:
            return run(lending, cancel)
        except BaseException:
            if inspect.getcoroutinestate(lending) == inspect.CORO_CLOSED:
                work.close()
            raise

    async def _lend_after[T](self, work: Awaitable[T]) -> T:
        result = await work
        # Windows and eventlet have no `poll`.
        if not self._is_closed and hasattr(select, "poll"):
            engine = self._engine()
            self._lender = engine
            engine.servers.lend()
        return result

    def _new_lock(self, hold: LockHold) -> Lock:
        """The holder is the calling thread, and not the task that has acquired the lock for it."""
        return Lock(hold)

    def _operation(self, timeout: float | None, kind: type[Operation] = Operation) -> Operation:
        engine = self._lender
        loan = None if engine is None or self._is_closed else engine.servers.loan
        if engine is None or loan is None or loan.borrower != threading.get_ident() or engine.pid != os.getpid():
            return super()._operation(timeout, kind)
        operation = loan.operation = kind(engine, "call", None if timeout is None else checked_timeout(timeout))
        operation.loan = loan
        return operation


def _close_if_unstarted(work: Coroutine[Any, Any, object]) -> None:
    """Prevents the warning about a coroutine that was never awaited."""
    if inspect.getcoroutinestate(work) == inspect.CORO_CREATED:
        work.close()


@types.coroutine
def _resume[T](work: Coroutine[Any, Any, T]) -> Generator[Any, None, T]:
    """`await` rejects a coroutine that has already started."""
    return (yield from work.__await__())
