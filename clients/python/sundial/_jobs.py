"""The caches, registrations and updates of the blocking client."""

from typing import Any, overload

from . import aio
from ._blocking import Cancellation, run, run_cleanup
from ._keys import EVERYTHING, Bytes, Span
from ._recipes.cache import CacheHandle
from ._recipes.cache_changes import CacheChanges
from ._recipes.registration import RegistrationHandle
from ._recipes.scope import Scope
from ._recipes.typed import KeyValue
from ._recipes.update_attempt import UpdateAttempt, UpdateHandle
from ._stream import JobStream, Stream


class Cache[V](CacheHandle[V]):
    """A thread-safe local copy of a key range, which follows the store until it is closed."""

    def __init__(self, inner: aio.Cache[V]) -> None:
        super().__init__(inner._latest_feed, inner._scope)
        self._inner = inner

    def _resume(self) -> None:
        run(self._inner._catch_up())
        self._latest_feed = self._inner._latest_feed

    def __enter__(self) -> Cache[V]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def changes(self, *, timeout: float | None = None, cancel: Cancellation | None = None) -> Stream[CacheChanges[V]]:
        """Yields the current state, and then each revision's changes until `cancel`, merged for a slow consumer."""
        self._resume_after_fork()
        return JobStream(self._inner.changes(timeout=timeout), cancel)

    def wait_for(self, revision: int, *, timeout: float | None = None, cancel: Cancellation | None = None) -> None:
        """Waits until the cache has reached a revision. Raises WaitTimeoutError after `timeout`."""
        run(self._inner.wait_for(revision, timeout=timeout), cancel)

    def close(self) -> None:
        run_cleanup(self._inner.close())


class Registration[V](RegistrationHandle[V]):
    """A key that exists while the program runs. After a loss, it is put again as soon as it is free."""

    def __enter__(self) -> Registration[V]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @overload
    def set_value(
        self: Registration[bytes], value: Bytes, *, timeout: float | None = None, cancel: Cancellation | None = None
    ) -> None: ...
    @overload
    def set_value(self, value: V, *, timeout: float | None = None, cancel: Cancellation | None = None) -> None: ...
    def set_value(self, value: Any, *, timeout: float | None = None, cancel: Cancellation | None = None) -> None:
        """Changes the key's value, and the value that is put after a loss. While the key is lost, it writes nothing."""
        run(self._key.set_value(self._scope.encode(value), timeout), cancel)

    def close(self) -> None:
        """Deletes the key, after 2 s in the background. If no server responds, the key expires after its TTL."""
        run_cleanup(self._key.close())


class Update[V](UpdateHandle[V]):
    """The argument of an update's callback. Its reads see one revision of the store, and its own writes."""

    def __init__(self, attempt: UpdateAttempt, scope: Scope[V], cancel: Cancellation | None) -> None:
        super().__init__(attempt, scope)
        self._cancel = cancel

    def get(self, key: Bytes) -> KeyValue[V] | None:
        """Reads a key. Returns None if the key does not exist."""
        return run(self._get(key), self._cancel)

    def scan(self, span: Span = EVERYTHING) -> list[KeyValue[V]]:
        """Reads a whole key range, in key order."""
        return run(self._scan(span), self._cancel)
