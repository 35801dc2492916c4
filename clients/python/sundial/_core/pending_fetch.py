"""A request of a watch that continues when its reader times out or is cancelled."""

import math
import os
import time
from collections.abc import Awaitable, Callable

from .engine import Engine, Operation, wait_until

# During an outage, a request without a reader is retried for this many seconds.
_UNATTENDED_TIMEOUT = 30


class PendingFetch:
    """If each read sent its own request, reads that are shorter than a long poll would never see a response."""

    def __init__(self, engine: Engine, fetch: Callable[[Operation], Awaitable[None]]) -> None:
        self.engine = engine
        self.error: Exception | None = None
        self._fetch = fetch
        self._reader: Operation | None = None
        self._operation = Operation(engine, "wait", math.inf)
        self._task = engine.start(self._operation, self._run)

    async def wait(self, reader: Operation) -> bool:
        """Returns whether the fetch has ended before the reader's deadline."""
        self._reader = reader
        self._operation.deadline = math.inf
        try:
            while not self._task.done() and reader.time_left > 0:
                await reader.pause()
        finally:
            self._reader = None
            self._operation.deadline = time.monotonic() + _UNATTENDED_TIMEOUT
        return self._task.done()

    async def cancel(self) -> None:
        """Ends the fetch, which may belong to another event loop or to the parent process."""
        loop = self.engine.loop
        if self._task.done() or loop.is_closed() or self.engine.pid != os.getpid():
            return
        if loop.is_running():
            loop.call_soon_threadsafe(self._task.cancel)
            await wait_until(lambda: self._task.done() or not loop.is_running(), math.inf)
        else:
            self._task.cancel()

    async def _run(self, operation: Operation) -> None:
        try:
            await self._fetch(operation)
        except Exception as error:
            if operation.time_left > 0:
                self.error = error
        finally:
            if self._reader is not None:
                self._reader.wake()
