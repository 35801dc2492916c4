import os
import threading
from collections.abc import Callable, Sequence
from typing import Any, overload

from ._base_client import BaseClient
from ._blocking import Cancellation, run_cleanup
from ._jobs import Cache, Registration, Update
from ._keys import EVERYTHING, Bytes, Span, to_bytes
from ._leases import Lock
from ._namespace import Namespace
from ._recipes.cache import DEFAULT_MAX_BYTES, OnError
from ._recipes.registration import OnLoss
from ._recipes.scope import WHOLE_STORE
from ._settings import LiveSettings
from .codec import Codec


class Client(BaseClient):
    """A thread-safe client of one cluster. It does not connect until the first call.

    A call tries the servers in turn until one responds, `timeout` expires or `cancel` is cancelled. A write is
    applied only once, even if the client has to resend it. All times are in seconds.

    Without `servers`, the client uses the comma-separated list in SUNDIAL_SERVERS, or else ports 9001 to 9003 of
    localhost. Only then does `certs` default to SUNDIAL_CERTS.

    The client detects hung servers itself. `try_timeout` sets an additional limit for each attempt. With
    `prefer_nearest`, calls start with the server that responds fastest, instead of the first in the list.

    With `discover_members`, the client also uses the addresses of the cluster's current members. `on_outage` receives
    an error when a watch, waiter or renewal finds no working server, and None when a server responds again.

    `certs` is a directory with ca.crt, client.crt and client.key. The client moves to renewed files automatically.

    `on_call` receives a `Call` at the start of each request, and can return a function that receives its `CallResult`.
    Both see the caller's context variables, but may run on the client's own thread, so they must not block.
    With `report_lock_waits`, the wait for a lock that is not free is also reported, as a `wait` call.

    Reads are linearizable by default: they reflect every write that completed before the call. With
    `serializable`, one server responds from its own data, which may be stale. With `revision`, the store is read
    as it was at that revision.
    """

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        """Shuts the client down. It waits only briefly for daemon threads, and for the locks that it leaves behind.

        Those locks are released if the program has no other thread that could be using them. Otherwise, they expire.
        """
        run_cleanup(self._client._shut_down(None, [threading.current_thread()], is_leaving=True))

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
        cancel: Cancellation | None = None,
    ) -> Cache[bytes]:
        """Loads a key range into a local copy that follows the store.

        The cache ends with LimitError if its keys and values exceed `max_bytes`. `timeout` applies to each page of the
        first load. With `wait_for_cluster`, that load is repeated until a server responds.

        `on_error` receives the error that ends the cache, such as OtherClusterError after a restore. In a namespace, it
        also receives a DecodeError for each value that the codec rejects. By default, these are logged as warnings.
        """
        return self.namespace("").cache(
            span,
            max_bytes=max_bytes,
            with_locks=with_locks,
            without_locks=without_locks,
            wait_for_cluster=wait_for_cluster,
            on_error=on_error,
            timeout=timeout,
            cancel=cancel,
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
        cancel: Cancellation | None = None,
    ) -> LiveSettings[T]:
        """Reads the document under a prefix, such as "shop/", into `schema`, and follows its changes.

        The schema is a dataclass or a pydantic model. The documents of several prefixes are merged, and later ones win.

        Raises DecodeError if the document does not fit the schema, or if its `__post_init__` raises an exception.
        After that, the last valid value stays, and `on_error` receives the DecodeError of each invalid change. It also
        receives the error that ends the settings, such as LimitError. By default, both are logged.

        The client keeps the last valid settings in `fallback_file`, and starts from that file if the first load fails
        with an outage or finds invalid settings. The other options are those of `cache`.
        """
        return self.namespace("").config(
            prefix,
            schema,
            fallback_file=fallback_file,
            on_error=on_error,
            max_bytes=max_bytes,
            wait_for_cluster=wait_for_cluster,
            timeout=timeout,
            cancel=cancel,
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
        cancel: Cancellation | None = None,
    ) -> Registration[bytes]:
        """Keeps a key in the store until the registration is closed.

        The key outlives a crash by `ttl`. If another owner's key is not expiring, raises TakenError.
        `on_loss` receives a LostError each time the key is lost, or another error if the registration has ended.
        By default, these are logged as warnings.

        With `shared`, several processes can register the same key with the same value, and the key exists while any
        of them runs. With `wait_for_cluster`, the first put is repeated until a server responds.
        """
        return self.namespace("").register(
            key,
            to_bytes(value),
            ttl=ttl,
            on_loss=on_loss,
            shared=shared,
            wait_for_cluster=wait_for_cluster,
            timeout=timeout,
            cancel=cancel,
        )

    def lead[T](
        self,
        name: Bytes,
        work: Callable[[Lock], T],
        *,
        ttl: float = 10,
        value: Bytes = b"",
        cancel: Cancellation | None = None,
    ) -> T | None:
        """Runs `work` while holding a lock, and campaigns again after a loss or an outage.

        `work` must return once `lock.held` is False or `lock.wait_lost` returns True. That happens after a loss, a
        cancellation or a shutdown. Returns the result of `work`, or None if stopped without one.
        """
        return self.namespace("").lead(name, work, ttl=ttl, value=value, cancel=cancel)

    def update[T](
        self, work: Callable[[Update[bytes]], T], *, timeout: float | None = None, cancel: Cancellation | None = None
    ) -> T:
        """Runs `work`, commits its writes atomically, and returns its result.

        If anything that `work` has read changes before the commit, it runs again, until `timeout` if given.
        It never runs again after an UncertainError.
        """
        return self.namespace("").update(work, timeout=timeout, cancel=cancel)
