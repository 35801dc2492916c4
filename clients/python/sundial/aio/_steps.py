"""Keeps a lock until the threads and child processes that its holder has awaited have ended (rule 6.11).

Cancelling a task stops neither, so the next holder could otherwise start in the middle of such a step.
"""

import asyncio
import contextlib
import logging
import time
import weakref
from asyncio.subprocess import Process
from concurrent import futures
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from .._core.holds import Hold
from .._core.tasks import running_task
from ._step_events import observe

_POLL = 0.01
# How long a release may wait for steps before the client logs a warning.
_WARNING_DELAY = 5

#: The steps of the locks under which the current code runs. A task inherits them from the code that creates it.
_current: ContextVar[tuple[weakref.ref[Steps], ...]] = ContextVar("sundial steps", default=())
_logger = logging.getLogger("sundial")


@dataclass(slots=True)
class _Waiter:
    """The future or task that waits for a step."""

    future: asyncio.Future[Any]
    #: Whether the lock's holder has awaited that future, directly or through other tasks.
    is_awaited: bool = False

    def counts(self, has_failed: bool) -> bool:
        """Whether the step is the holder's. A step that a background task still waits for is not."""
        return self.future.cancelled() or (has_failed and self.is_awaited)


class Steps:
    """The running threads and child processes that were started under one lock."""

    def __init__(self, hold: Hold) -> None:
        self.hold = hold
        #: An executor's thread removes its own entry, so iterate over a copy.
        self._threads: dict[futures.Future[Any], _Waiter] = {}
        self._children: list[tuple[Process, _Waiter]] = []

    def follow_current_task(self) -> None:
        """Records the steps of the current task from now on, and those of the tasks that it creates."""
        observe(_on_thread, _on_child)
        self.hold.holder = weakref.ref(asyncio.current_task())
        others = [steps for steps in current_steps() if steps is not self]
        _current.set(tuple(weakref.ref(steps) for steps in (*others, self)))

    def add_thread(self, call: futures.Future[Any], future: asyncio.Future[Any]) -> None:
        self._threads[call] = self._new_waiter(future)
        call.add_done_callback(lambda _: self._threads.pop(call, None))

    def add_child(self, child: Process, task: asyncio.Task[Any]) -> None:
        self._children = [
            (other, waiter)
            for other, waiter in self._children
            if other.returncode is None and (other is not child or waiter.future is not task)
        ]
        self._children.append((child, self._new_waiter(task)))

    def _new_waiter(self, future: asyncio.Future[Any]) -> _Waiter:
        waiter = _Waiter(future)
        # The holder awaits the future only once the running code has yielded.
        self.hold.engine.loop.call_soon(self._note_if_awaited, waiter)
        return waiter

    def note_awaited(self) -> None:
        """Call this before the holder is cancelled. `asyncio.wait` and `shield` do not pass a cancellation on."""
        for waiter in (*self._threads.copy().values(), *(waiter for _, waiter in self._children)):
            self._note_if_awaited(waiter)

    def _note_if_awaited(self, waiter: _Waiter) -> None:
        graph = asyncio.capture_call_graph(waiter.future, limit=0)
        if graph is not None and self.hold.holder is not None:
            waiter.is_awaited |= _leads_to(graph, self.hold.holder())

    async def finish(self, *, has_failed: bool) -> None:
        """Waits for the threads that a cancellation has left running. A further cancellation is raised only after that.

        After a failure or a cancellation, this waits for all of the holder's threads, and terminates its children.
        """
        threads = [call for call, waiter in self._threads.copy().items() if waiter.counts(has_failed)]
        children = {child for child, waiter in self._children if has_failed and waiter.counts(has_failed)}
        for child in children:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                child.terminate()
        cancellation: asyncio.CancelledError | None = None
        warn_at: float | None = time.monotonic() + _WARNING_DELAY
        while not all(call.done() for call in threads) or any(child.returncode is None for child in children):
            if warn_at is not None and time.monotonic() >= warn_at:
                warn_at = None
                _logger.warning(
                    "the release of %s is waiting for a thread or a child process that its holder has awaited; "
                    "end a long step when lock.stopping is True",
                    self.hold.description,
                )
            try:
                await asyncio.sleep(_POLL)
            except asyncio.CancelledError as error:
                cancellation = error
        if cancellation is not None:
            raise cancellation


def current_steps() -> list[Steps]:
    """Returns the steps of each lock of this event loop under which the current code runs."""
    references = _current.get()
    if not references or running_task() is None:
        return []
    loop = asyncio.get_running_loop()
    return [
        steps
        for reference in references
        if (steps := reference()) is not None and steps.hold.engine.loop is loop and steps.hold.is_in_use
    ]


def _on_thread(call: futures.Future[Any], future: asyncio.Future[Any]) -> None:
    for steps in current_steps():
        steps.add_thread(call, future)


def _on_child(child: Process) -> None:
    if (task := running_task()) is not None:
        for steps in current_steps():
            steps.add_child(child, task)


def _leads_to(graph: asyncio.FutureCallGraph, task: object) -> bool:
    return graph.future is task or any(_leads_to(waiting, task) for waiting in graph.awaited_by)
