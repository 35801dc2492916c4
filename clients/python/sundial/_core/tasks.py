"""Tasks and timers of the client's own.

They run in an empty context. They outlive the call that started them, and must not keep its context variables alive.
"""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from contextvars import Context
from typing import Any

#: The names of the client's own tasks and threads start with this.
OWN_NAME = "sundial"


def spawn[T](work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    return Context().run(asyncio.create_task, work, name=OWN_NAME)


def call_later(delay: float, callback: Callable[..., object], *args: object) -> asyncio.TimerHandle:
    return asyncio.get_running_loop().call_later(delay, callback, *args, context=Context())


def call_from_thread(loop: asyncio.AbstractEventLoop, callback: Callable[..., object], *args: object) -> bool:
    """Schedules a callback from any thread. Returns False if the loop is closed."""
    try:
        loop.call_soon_threadsafe(callback, *args, context=Context())
    except RuntimeError:
        return False
    return True


def running_task() -> asyncio.Task[Any] | None:
    """Returns the current task. Unlike `asyncio.current_task`, it also works in a thread without an event loop."""
    return asyncio.current_task() if asyncio._get_running_loop() else None


def is_alone(worker: object) -> bool:
    """Whether a task is the program's only one on its event loop, or a thread the program's only thread."""
    if isinstance(worker, asyncio.Task):
        tasks = asyncio.all_tasks(worker.get_loop())
        return all(task is worker or task.get_name().startswith(OWN_NAME) for task in tasks)
    return all(thread is worker or thread.name.startswith(OWN_NAME) for thread in threading.enumerate())
