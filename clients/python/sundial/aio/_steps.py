"""Keeps a lock until the threads and child processes that its holder has awaited have ended (rule 6.11).

Cancelling a task stops neither, so the next holder could otherwise start in the middle of such a step.
"""

import asyncio
import contextlib
import logging
import weakref
from asyncio.subprocess import Process
from collections.abc import Iterator
from concurrent import futures
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from .._core.holds import Hold
from .._core.tasks import running_task, spawn
from ._process_tree import ProcessTree
from ._step_events import observe

_POLL = 0.01
# How long a release may wait for steps before the client logs a warning.
_WARNING_DELAY = 5
# How long a terminated child may run before its output is discarded. It may be blocked on a pipe that nobody reads.
_DISCARD_DELAY = 1

#: The steps of the locks under which the current code runs. A task inherits them from the code that creates it.
_current: ContextVar[tuple[weakref.ref[Steps], ...]] = ContextVar("sundial steps", default=())
_logger = logging.getLogger("sundial")


@dataclass(slots=True)
class _Waiter:
    """The future or task that waits for a step."""

    future: asyncio.Future[Any]
    #: That future, and the tasks that have awaited it, directly or through other tasks.
    awaited_by: weakref.WeakSet[asyncio.Future[Any]] = field(default_factory=weakref.WeakSet)

    def note_awaiting_tasks(self) -> None:
        if (graph := asyncio.capture_call_graph(self.future, limit=0)) is not None:
            self.awaited_by.update(_futures_in(graph))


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
        self.hold.engine.loop.call_soon(waiter.note_awaiting_tasks)
        return waiter

    def note_awaited(self) -> None:
        """Call this before the holder is cancelled. `asyncio.wait` and `shield` do not pass a cancellation on."""
        for waiter in (*self._threads.copy().values(), *(waiter for _, waiter in self._children)):
            waiter.note_awaiting_tasks()

    async def finish(self, holder: asyncio.Task[Any] | None, *, has_failed: bool) -> None:
        """Waits for the threads that a cancellation has left running. A further cancellation is raised only after that.

        After a failure or a cancellation, this waits for all threads that `holder` has awaited, and terminates such
        children. The task that ends the lock is its holder, because another task may have acquired it for several jobs.
        """

        def is_holders(waiter: _Waiter) -> bool:
            return waiter.future.cancelled() or (has_failed and holder is not None and holder in waiter.awaited_by)

        threads = [call for call, waiter in self._threads.copy().items() if is_holders(waiter)]
        children = {child for child, waiter in self._children if has_failed and is_holders(waiter)}
        trees = [ProcessTree(child) for child in children if child.returncode is None]
        if not threads and not trees:
            return
        self.hold.awaits_steps = True
        self.hold.wake_waiters()
        for tree in trees:
            tree.terminate()
        helpers = [spawn(self._warn_later()), *(spawn(_discard_later(pipe)) for pipe in _outputs_of(trees))]
        cancellation: asyncio.CancelledError | None = None
        while not all(call.done() for call in threads) or any(tree.is_running for tree in trees):
            try:
                await asyncio.sleep(_POLL)
            except asyncio.CancelledError as error:
                cancellation = error
        for helper in helpers:
            helper.cancel()
        if cancellation is not None:
            raise cancellation

    async def _warn_later(self) -> None:
        await asyncio.sleep(_WARNING_DELAY)
        _logger.warning(
            "the release of %s is waiting for a thread or a child process that its holder has awaited; "
            "end a long step when lock.stopping is True",
            self.hold.description,
        )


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


def _futures_in(graph: asyncio.FutureCallGraph) -> Iterator[asyncio.Future[Any]]:
    yield graph.future
    for waiting in graph.awaited_by:
        yield from _futures_in(waiting)


def _outputs_of(trees: list[ProcessTree]) -> list[asyncio.StreamReader]:
    return [pipe for tree in trees for pipe in (tree.child.stdout, tree.child.stderr) if pipe is not None]


async def _discard_later(pipe: asyncio.StreamReader) -> None:
    await asyncio.sleep(_DISCARD_DELAY)
    # The stream raises RuntimeError if the program is reading it too.
    with contextlib.suppress(RuntimeError):
        while await pipe.read(1 << 16):
            pass
