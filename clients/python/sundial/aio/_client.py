import asyncio
import os
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, overload

from .._keys import EVERYTHING, Bytes, Span, to_bytes
from .._recipes.cache import DEFAULT_MAX_BYTES, OnError
from .._recipes.registration import OnLoss
from .._recipes.scope import WHOLE_STORE
from ..codec import Codec
from ._base_client import BaseClient
from ._jobs import Cache, Registration, Update
from ._leases import Acquisition, Lock, calling_tasks, is_failure
from ._namespace import Namespace
from ._settings import LiveSettings
from ._steps import current_steps


class Client(BaseClient):
    """An asyncio client of one cluster. Its arguments and methods are those of `sundial.Client`, without `cancel`.

    It does not connect until the first call, so it can be created before the event loop runs.
    """

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, kind: object = None, *_: object) -> None:
        """Shuts the client down. It releases the locks that it leaves behind, if no other task could use them."""
        task = asyncio.current_task()
        try:
            for steps in current_steps():
                if steps.hold.engine.cluster is self._cluster and steps.hold.is_left_by(task):
                    await steps.finish(task, has_failed=is_failure(kind))
        finally:
            await self._shut_down(None, calling_tasks(), is_leaving=True)

    @overload
    def namespace(self, prefix: Bytes) -> Namespace[bytes]: ...
    @overload
    def namespace[T](self, prefix: Bytes, codec: Codec[T]) -> Namespace[T]: ...
    def namespace(self, prefix: Bytes, codec: Codec[Any] | None = None) -> Namespace[Any]:
        """Returns a view of the keys under a prefix, whose values pass through a codec from `sundial.codec`."""
        return Namespace(self, WHOLE_STORE.nested(prefix, codec))

    def cache(
        self,
        span: Span = EVERYTHING,
        *,
        max_bytes: int = DEFAULT_MAX_BYTES,
        with_locks: bool = False,
        without_locks: bool = False,
        wait_for_cluster: bool = False,
        on_error: OnError | None = None,
        timeout: float | None = None,
    ) -> Acquisition[Cache[bytes]]:
        """Loads a key range into a local copy that follows the store. Use it with `async with` or `await`."""
        return self.namespace("").cache(
            span,
            max_bytes=max_bytes,
            with_locks=with_locks,
            without_locks=without_locks,
            wait_for_cluster=wait_for_cluster,
            on_error=on_error,
            timeout=timeout,
        )

    def config[T](
        self,
        prefix: Bytes | Sequence[Bytes],
        schema: type[T],
        *,
        fallback_file: str | os.PathLike[str] | None = None,
        on_error: OnError | None = None,
        max_bytes: int = DEFAULT_MAX_BYTES,
        wait_for_cluster: bool = False,
        timeout: float | None = None,
    ) -> Acquisition[LiveSettings[T]]:
        """Reads a document into a dataclass or pydantic model, and follows it. Use it with `async with` or `await`."""
        return self.namespace("").config(
            prefix,
            schema,
            fallback_file=fallback_file,
            on_error=on_error,
            max_bytes=max_bytes,
            wait_for_cluster=wait_for_cluster,
            timeout=timeout,
        )

    def register(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: float = 10,
        on_loss: OnLoss | None = None,
        shared: bool = False,
        wait_for_cluster: bool = False,
        timeout: float | None = None,
    ) -> Acquisition[Registration[bytes]]:
        """Keeps a key in the store until the registration is closed. Use it with `async with` or `await`."""
        return self.namespace("").register(
            key,
            to_bytes(value),
            ttl=ttl,
            on_loss=on_loss,
            shared=shared,
            wait_for_cluster=wait_for_cluster,
            timeout=timeout,
        )

    async def lead[T](
        self, name: Bytes, work: Callable[[Lock], Awaitable[T]], *, ttl: float = 10, value: Bytes = b""
    ) -> T | None:
        """Runs `work` while holding a lock, and campaigns again after a loss or an outage.

        A loss or a shutdown cancels `work`. Returns the result of `work`, or None if stopped without one.
        """
        return await self.namespace("").lead(name, work, ttl=ttl, value=value)

    async def update[T](self, work: Callable[[Update[bytes]], Awaitable[T]], *, timeout: float | None = None) -> T:
        """Runs `work`, commits its writes atomically, and returns its result."""
        return await self.namespace("").update(work, timeout=timeout)
