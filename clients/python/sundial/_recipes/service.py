"""The background tasks of a cache or a registration, and how they end."""

import asyncio
import copy
import math
import os
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

from .._core.engine import CLEANUP_WAIT, Engine, Operation
from .._core.job import Job
from .._errors import ClosedError, Error


class Service:
    """Runs until it is closed or one of its tasks fails. Only `is_running` and `require_running` are thread-safe."""

    def __init__(self, engine: Engine, description: str) -> None:
        self.engine = engine
        self.description = description
        self.job = Job()
        self._error: Error | None = None
        self._operations: set[Operation] = set()
        self._tasks: list[asyncio.Task[None]] = []

    @property
    def is_running(self) -> bool:
        return self._error is None and self.engine.pid == os.getpid()

    @property
    def was_running_at_fork(self) -> bool:
        """Whether this process has inherited the service from its parent, where it was running."""
        return self._error is None and self.engine.pid != os.getpid()

    def require_running(self) -> None:
        if self._error is not None:
            # The traceback of a single exception would grow each time that it is raised.
            raise copy.copy(self._error)
        if self.engine.pid != os.getpid():
            raise ClosedError(f"{self.description} belongs to the parent process, which keeps it running")

    @contextmanager
    def joined_by(self, operation: Operation) -> Iterator[None]:
        """Within the block, `notify` wakes the operation, and the end of the service fails it."""
        self.require_running()
        self._require_own_loop()
        self._operations.add(operation)
        try:
            yield
        except ClosedError:
            self.require_running()
            raise
        finally:
            self._operations.discard(operation)

    def start(self, work: Callable[[Operation], Awaitable[None]]) -> None:
        async def run(operation: Operation) -> None:
            try:
                with self.joined_by(operation):
                    await work(operation)
            except Error as error:
                self.end(error)

        task = self.engine.start(Operation(self.engine, "wait", math.inf), run)
        # `asyncio.run` cancels all tasks at its end.
        task.add_done_callback(lambda _: self.stop())
        self._tasks.append(task)

    def notify(self) -> None:
        for operation in self._operations:
            operation.wake()

    def end(self, error: Error) -> None:
        if self._error is None:
            self._error = error
            for operation in self._operations:
                operation.stop()
            self._clean_up(error)

    def stop(self) -> None:
        self.end(ClosedError(f"{self.description} is closed"))

    async def close(self) -> None:
        if self.engine.pid != os.getpid() or self.engine.loop.is_closed():
            self._error = self._error or ClosedError(f"{self.description} is closed")
            return
        self._require_own_loop()
        self.stop()
        # A slower cleanup continues in the background (rule 8.8).
        await asyncio.wait(self._tasks, timeout=CLEANUP_WAIT)

    def _clean_up(self, error: Error) -> None:
        """Called once, when the service ends."""

    def _require_own_loop(self) -> None:
        if asyncio.get_running_loop() is not self.engine.loop:
            raise RuntimeError(f"{self.description} belongs to another event loop")
