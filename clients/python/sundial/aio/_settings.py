"""The live settings of the asyncio client."""

import contextlib
from collections.abc import Callable

from .._core.engine import Engine
from .._core.tasks import running_task
from .._errors import ClosedError, Error
from .._recipes.settings import SettingsFeed, SettingsHandle, Values
from ._stream import Stream


class LiveSettings[T](SettingsHandle[T]):
    """The document under a prefix, as one value that follows the store. `async for` iterates over `values()`."""

    def __init__(self, feed: SettingsFeed[T], engine: Callable[[], Engine]) -> None:
        super().__init__(feed)
        self._engine = engine

    def _resume(self) -> None:
        # Without a task, there may be no event loop on which the feed could run.
        if running_task() is not None:
            with contextlib.suppress(ClosedError):
                self._feed.resume_on(self._engine())

    async def _catch_up(self) -> None:
        self._resume_after_fork()
        with contextlib.suppress(Error):
            await self._feed.cache.catch_up()

    async def __aenter__(self) -> LiveSettings[T]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __aiter__(self) -> Stream[T]:
        return self.values()

    def values(self, *, timeout: float | None = None) -> Stream[T]:
        """Yields the current value, and then the newest value after each valid change. A slow loop skips values.

        The loop ends when the settings or their client are closed.
        """
        return _ValueStream(self._resumed_engine, Values(self._feed), timeout)

    def _resumed_engine(self) -> Engine:
        self._resume_after_fork()
        return self._feed.cache.engine

    async def close(self) -> None:
        """Stops following the store, and waits for a pending write of the fallback file. `value` stays readable."""
        await self._feed.cache.close()


class _ValueStream[T](Stream[T]):
    """Ends without an error when the settings or their client are closed (rule 21.8)."""

    async def _read_until(self, is_enough: Callable[[], bool]) -> None:
        with contextlib.suppress(ClosedError):
            await super()._read_until(is_enough)
