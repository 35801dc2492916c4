"""Sends a second attempt of each renewal from a helper thread while the application's event loop is busy.

The application's loop still starts each renewal, so a stalled application loses its locks.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterator
from concurrent import futures
from contextlib import contextmanager
from contextvars import Context
from typing import Any

from .engine import Engine, Operation
from .helper_thread import HelperThread
from .outages import Outages
from .tasks import call_later

# The thread ends when no renewal has needed it for this long.
_IDLE_TIME = 10


class Renewer:
    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._sender: _Sender | None = None
        self._running: set[futures.Future[Any]] = set()
        self._used_at = 0.0

    def start_if_busy[T](self, timeout: float, renew: Callable[[Operation], Awaitable[T]]) -> futures.Future[T] | None:
        """Returns None if no attempt was started. In either case, the caller also sends the renewal itself."""
        if not self._engine.loop_delay.is_busy or "cleanup" in self._engine.stopped_kinds:
            return None
        sender = self._sender or _Sender(self._engine)
        if sender.thread is None:
            return None
        if self._sender is None:
            self._sender = sender
            call_later(_IDLE_TIME, self._stop_if_idle, sender.thread)
        self._used_at = time.monotonic()
        renewal = Context().run(asyncio.run_coroutine_threadsafe, sender.send(timeout, renew), sender.thread.loop)
        self._running.add(renewal)
        renewal.add_done_callback(self._running.discard)
        return renewal

    @contextmanager
    def assisting(self, ttl: float, interval: float, renew: Callable[[Operation], Awaitable[None]]) -> Iterator[None]:
        """Surrounds a renewal on the event loop. While that loop is busy, the thread renews at each interval."""
        renewal: futures.Future[None] | None = None
        timer: asyncio.TimerHandle

        def repeat() -> None:
            nonlocal renewal, timer
            if renewal is None or renewal.done():
                renewal = self.start_if_busy(ttl, renew)
            timer = self._engine.loop_delay.call_later(interval, repeat)

        repeat()
        try:
            yield
        finally:
            timer.cancel()
            if renewal is not None:
                renewal.cancel()

    async def close(self) -> None:
        if self._sender is not None and (thread := self._sender.thread) is not None:
            thread.stop()
            await asyncio.wait([thread.ended])

    def _stop_if_idle(self, thread: HelperThread) -> None:
        if self._running or time.monotonic() - self._used_at < _IDLE_TIME:
            call_later(_IDLE_TIME, self._stop_if_idle, thread)
        else:
            self._sender = None
            thread.stop()


class _Sender:
    """A helper thread with its own connections. The methods run on that thread."""

    def __init__(self, owner: Engine) -> None:
        self._owner = owner
        self._engine: Engine | None = None
        self.thread = HelperThread.start(self._close_when_stopped)

    async def send[T](self, timeout: float, renew: Callable[[Operation], Awaitable[T]]) -> T:
        engine = self._engine = self._engine or self._new_engine()
        engine.servers.update_endpoints()
        engine.servers.retire_denied_connections()
        with Operation(engine, "wait", timeout) as operation:
            operation.is_background = True
            return await renew(operation)

    def _new_engine(self) -> Engine:
        engine = Engine(self._owner.cluster, self._owner.own_locks)
        # The application's loop keeps choosing the servers and reporting the outages.
        engine.nearest = None
        engine.discovery = None
        engine.outages = Outages(lambda _: None)
        engine.servers.continue_from(self._owner.servers)
        return engine

    async def _close_when_stopped(self) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            if self._engine is not None:
                self._engine.stop("cleanup")
                await self._engine.close()
