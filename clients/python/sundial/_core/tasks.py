"""Tasks and timers of the client's own.

They run in an empty context. They outlive the call that started them, and must not keep its context variables alive.
"""

import asyncio
from collections.abc import Callable, Coroutine
from contextvars import Context
from typing import Any


def spawn[T](work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    return Context().run(asyncio.create_task, work)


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
