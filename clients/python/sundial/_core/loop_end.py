"""Notices the end of an event loop, for which asyncio has no callback."""

import contextlib
from collections.abc import AsyncGenerator, Callable


class LoopEnd:
    """Calls a function when the running loop shuts down its asynchronous generators.

    `asyncio.run` does that after all tasks have ended, and while transports can still be closed. Unlike a task that
    waits to be cancelled, a generator does not block an application that waits for all of its tasks.
    """

    def __init__(self, callback: Callable[[], object]) -> None:
        self._generator = _call_when_closed(callback)
        self._advance()

    def cancel(self) -> None:
        self._advance()

    def _advance(self) -> None:
        with contextlib.suppress(StopIteration, StopAsyncIteration):
            self._generator.asend(None).send(None)


async def _call_when_closed(callback: Callable[[], object]) -> AsyncGenerator[None]:
    try:
        yield
    except GeneratorExit:
        callback()
