"""A temporary thread for work that would need too many iterations of the application's busy event loop.

A permanent thread for all connections would cost two thread switches per call, and Python warns when a program with
threads forks.
"""

import asyncio
import contextlib
import inspect
import threading
from collections.abc import Awaitable, Callable
from contextvars import Context

from .._background import is_inside, new_loop
from .tasks import call_from_thread

_NAME = "sundial helper"
# The interval at which the thread checks whether the application's loop was closed without stopping it.
_OWNER_CHECK_INTERVAL = 1


class HelperThread:
    """Runs one coroutine on a new event loop, and then ends."""

    @classmethod
    def start(cls, work: Callable[[], Awaitable[None]]) -> HelperThread | None:
        """Returns None if a thread would not help, or cannot be started."""
        is_clients_own_loop = is_inside(asyncio.get_running_loop()) or threading.current_thread().name == _NAME
        has_green_threads = not inspect.isbuiltin(threading.get_ident)
        if is_clients_own_loop or has_green_threads:
            return None
        try:
            return cls(work)
        except OSError, RuntimeError:
            return None

    def __init__(self, work: Callable[[], Awaitable[None]]) -> None:
        self._owner = asyncio.get_running_loop()
        self.loop = new_loop()
        self._stopped: asyncio.Future[None] = self.loop.create_future()
        #: A future of the application's loop.
        self.ended: asyncio.Future[None] = self._owner.create_future()
        try:
            threading.Thread(target=Context().run, args=(self._run, work), name=_NAME, daemon=True).start()
        except RuntimeError:
            self.loop.close()
            raise

    def stop(self) -> None:
        """Cancels the coroutine."""
        call_from_thread(self.loop, self._stopped.cancel)

    def _run(self, work: Callable[[], Awaitable[None]]) -> None:
        try:
            with contextlib.closing(self.loop):
                self.loop.run_until_complete(self._supervise(work))
        finally:
            call_from_thread(self._owner, self.ended.set_result, None)

    async def _supervise(self, work: Callable[[], Awaitable[None]]) -> None:
        task = asyncio.ensure_future(work())
        task.add_done_callback(lambda _: self._stopped.cancel())
        while True:
            await asyncio.wait([self._stopped], timeout=_OWNER_CHECK_INTERVAL)
            if self._stopped.done() or self._owner.is_closed():
                break
        task.cancel()
        while remaining := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(remaining)
