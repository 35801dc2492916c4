"""Lets the driver use the blocking client and the asyncio client in the same way."""

import asyncio
import functools
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar, copy_context
from typing import Any

import sundial

# The same commands run on two client classes, so their types are not known here.
Dynamic = Any

IS_BLOCKING = sys.argv[1] == "blocking"

#: The cancellation of the command that runs in the background.
cancellation: ContextVar[sundial.Cancellation | None] = ContextVar("cancellation", default=None)


async def call(method: Callable[..., Dynamic], *args: object, **options: object) -> Dynamic:
    """Awaits a method of the asyncio client, or runs a method of the blocking client in a thread."""
    if not IS_BLOCKING:
        return await method(*args, **options)
    if cancellation.get() is not None:
        options.setdefault("cancel", cancellation.get())
    return await asyncio.to_thread(method, *args, **options)


async def call_and_end(method: Callable[..., Dynamic], *args: object, **options: object) -> Dynamic:
    """Like `call`, in a task or thread that then ends. So it does not matter which one runs the later commands."""
    if not IS_BLOCKING:
        return await asyncio.create_task(method(*args, **options))
    bound = functools.partial(copy_context().run, method, *args, cancel=cancellation.get(), **options)
    with ThreadPoolExecutor(1) as pool:
        return await asyncio.get_running_loop().run_in_executor(pool, bound)


async def next_of(stream: Dynamic) -> Dynamic:
    return await (asyncio.to_thread(next, stream) if IS_BLOCKING else anext(stream))


async def all_of(stream: Dynamic) -> list[Dynamic]:
    return list(stream) if IS_BLOCKING else [item async for item in stream]


def number(words: list[str]) -> int | None:
    return int(words[0]) if words else None


def value_of(pair: sundial.Pair | None) -> str | None:
    return None if pair is None else (pair.value or b"").decode()
