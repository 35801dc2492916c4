"""The caches, registrations and updates of the asyncio client."""

import contextlib
import math
from collections.abc import Callable
from typing import Any, overload

from .._core.cluster import checked_timeout
from .._core.engine import Engine
from .._core.tasks import running_task
from .._errors import Error
from .._keys import EVERYTHING, Bytes, Span
from .._recipes.cache import CacheFeed, CacheHandle
from .._recipes.cache_changes import CacheChanges
from .._recipes.registration import RegistrationHandle
from .._recipes.scope import Scope
from .._recipes.typed import KeyValue
from .._recipes.update_attempt import UpdateHandle
from ._stream import Stream


class Cache[V](CacheHandle[V]):
    """A local copy of a key range, which follows the store until it is closed."""

    def __init__(self, feed: CacheFeed, scope: Scope[V], engine: Callable[[], Engine]) -> None:
        super().__init__(feed, scope)
        self._engine = engine

    def _resume(self) -> None:
        # Without a task, there may be no event loop on which the feed could run.
        if running_task() is not None:
            self._latest_feed = self._latest_feed.resumed_on(self._engine())

    async def _catch_up(self) -> None:
        feed = self._feed
        # If the feed ends meanwhile, the read itself reports the reason.
        with contextlib.suppress(Error):
            await feed.catch_up()

    async def __aenter__(self) -> Cache[V]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def changes(self, *, timeout: float | None = None) -> Stream[CacheChanges[V]]:
        """Yields the current state, and then each revision's changes. For a slow consumer, they are merged by key."""
        return Stream(lambda: self._feed.engine, self._subscribe(), timeout)

    async def wait_for(self, revision: int, *, timeout: float | None = None) -> None:
        """Waits until the cache has reached a revision. Raises WaitTimeoutError after `timeout`."""
        await self._feed.wait_for(revision, math.inf if timeout is None else checked_timeout(timeout, limit=math.inf))

    async def close(self) -> None:
        await self._latest_feed.close()


class Registration[V](RegistrationHandle[V]):
    """A key that exists while the program runs. After a loss, it is put again as soon as it is free."""

    async def __aenter__(self) -> Registration[V]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    @overload
    async def set_value(self: Registration[bytes], value: Bytes, *, timeout: float | None = None) -> None: ...
    @overload
    async def set_value(self, value: V, *, timeout: float | None = None) -> None: ...
    async def set_value(self, value: Any, *, timeout: float | None = None) -> None:
        """Changes the key's value, and the value that is put after a loss. While the key is lost, it writes nothing."""
        await self._key.set_value(self._scope.encode(value), timeout)

    async def close(self) -> None:
        """Deletes the key, after 2 s in the background. If no server responds, the key expires after its TTL."""
        await self._key.close()


class Update[V](UpdateHandle[V]):
    """The argument of an update's callback. Its reads see one revision of the store, and its own writes."""

    async def get(self, key: Bytes) -> KeyValue[V] | None:
        """Reads a key. Returns None if the key does not exist."""
        return await self._get(key)

    async def scan(self, span: Span = EVERYTHING) -> list[KeyValue[V]]:
        """Reads a whole key range, in key order."""
        return await self._scan(span)
