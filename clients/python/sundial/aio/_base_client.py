import asyncio
import math
import os
from collections.abc import Callable, Coroutine, Iterable, Sequence
from datetime import datetime
from typing import Any, Unpack

from .. import op
from .._callbacks import require_plain_function
from .._core import leases, reads, stamps, transactions, writes
from .._core.call_hooks import OnCall, hooks_for
from .._core.certificates import Certificates
from .._core.cluster import Cluster, checked_timeout, ttl_milliseconds
from .._core.engine import Engine, Operation, Write
from .._core.environment import target_of
from .._core.holders import Holders
from .._core.job import Job
from .._core.keeper import Keeper
from .._core.kept_leases import transact_requiring_kept_keys
from .._core.lists import Entries, Entry, History, HistoryPage, Listing, Version
from .._core.locks import LockHold, LockWaiter
from .._core.log import Log, LogChange, LogEntry, LogPage
from .._core.outages import OnOutage
from .._core.own_locks import OwnLocks
from .._core.source import Flattened
from .._core.stamps import KeyAt, Stamp, keys_at
from .._core.transactions import Branch
from .._core.watch import Batch, Change, Watch
from .._core.write_order import WaitingWrite, take_turn, wait_for_turn
from .._errors import ClosedError
from .._keys import EVERYTHING, Bytes, Span, includes_locks, key_bytes, key_list, to_bytes
from .._lease_ids import LeaseLike, lease_id
from .._options import ListOptions, LogOptions, ReadOptions
from ..gen import kv
from ..gen.kv import KvListWhat
from ._leases import Acquisition, Lease, Lock, calling_tasks
from ._stream import Stream

_PROGRESS_INTERVAL = 2


class BaseClient:
    """The calls of `Client`, on which `Namespace` is built. `Client` adds the methods that need a namespace."""

    #: Whether overlapping puts and deletes of one key take effect in the order of the calls (rule 10.2).
    _orders_writes = True

    def __init__(
        self,
        servers: Sequence[str] | None = None,
        *,
        certs: str | os.PathLike[str] | None = None,
        timeout: float = 10,
        try_timeout: float | None = None,
        prefer_nearest: bool = False,
        discover_members: bool = False,
        on_outage: OnOutage | None = None,
        on_call: OnCall | None = None,
        report_lock_waits: bool = False,
    ) -> None:
        require_plain_function("on_outage", on_outage)
        require_plain_function("on_call", on_call)
        addresses, certs = target_of(servers, certs)
        self._cluster = Cluster(
            addresses=addresses,
            certificates=None if certs is None else Certificates(certs),
            timeout=checked_timeout(timeout),
            try_timeout=None if try_timeout is None else checked_timeout(try_timeout, "try_timeout"),
            prefer_nearest=prefer_nearest,
            discover_members=discover_members,
            on_outage=on_outage,
            call_hooks=hooks_for(on_call),
            report_lock_waits=report_lock_waits,
        )
        # Each event loop has its own connections and sessions. That includes the new loop of a forked child.
        self._keepers: dict[asyncio.AbstractEventLoop, Keeper] = {}
        # The key is a process id, because a forked child shares neither the locks nor the calls of its parent.
        self._own_locks: dict[int, OwnLocks] = {}
        self._is_closed = False

    def __getstate__(self) -> dict[str, object]:
        return {**vars(self), "_keepers": {}, "_own_locks": {}}

    async def close(self) -> None:
        """Ends all calls, watches and lock waits. Held locks and leases are lost, and expire after their TTL."""
        await self._close_with(Keeper.close)

    async def shutdown(self, *, timeout: float | None = None) -> None:
        """Signals the holders of locks, waits for their releases and for calls, revokes the leases, and closes."""
        await self._shut_down(timeout, calling_tasks())

    async def get(
        self, key: Bytes, *, revision: int = 0, serializable: bool = False, timeout: float | None = None
    ) -> kv.KvPair | None:
        """Returns a key with its value and revisions, or None if the key does not exist."""
        key = key_bytes(key)
        with self._operation(timeout) as operation:
            pair, _ = await reads.get(operation, key, revision, serializable)
        return pair

    async def get_many(
        self, keys: Iterable[Bytes], *, revision: int = 0, serializable: bool = False, timeout: float | None = None
    ) -> list[kv.KvPair | None]:
        """Reads several keys at one revision, and returns their pairs in the same order."""
        with self._operation(timeout) as operation:
            return await reads.get_many(operation, key_list(keys), revision, serializable)

    async def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        if_revision: int | None = None,
        if_exists: bool = False,
        lease: LeaseLike | None = None,
        ttl: float | None = None,
        keep_lease: bool = False,
        timeout: float | None = None,
    ) -> int:
        """Sets a key to a value and returns the revision of the write."""
        if if_exists and if_revision is not None:
            raise ValueError("if_exists cannot be combined with if_revision")
        if lease is not None and ttl is not None:
            raise ValueError("lease and ttl cannot be combined")
        if keep_lease and ttl is not None:
            raise ValueError("keep_lease and ttl cannot be combined")
        if keep_lease and if_revision == 0:
            raise ValueError("keep_lease needs an existing key, so it cannot be combined with if_revision=0")
        key = key_bytes(key)
        value = to_bytes(value)
        with self._operation(timeout, Write) as operation:
            if self._orders_writes and not take_turn(operation, key):
                waiting = WaitingWrite(operation, timeout is not None, value)
                if if_revision is None and not if_exists and not keep_lease:
                    waiting.expiry = writes.Expiry(
                        None if lease is None else lease_id(lease),
                        None if ttl is None else ttl_milliseconds(ttl) / 1000,
                    )
                if (revision := await wait_for_turn(key, waiting)) is not None:
                    return revision
            if ttl is not None:
                return await writes.put_expiring(operation, op.put(key, value), ttl, if_revision, if_exists)
            if lease is not None or if_exists or keep_lease:
                write = op.put(key, value, lease=lease, keep_lease=keep_lease)
                return await writes.put_in_transaction(operation, write, if_revision, if_exists or keep_lease)
            return await writes.put(operation, key, value, if_revision)

    async def delete(self, key: Bytes, *, if_revision: int | None = None, timeout: float | None = None) -> bool:
        """Deletes a key and returns whether it existed."""
        key = key_bytes(key)
        with self._operation(timeout, Write) as operation:
            if self._orders_writes and not take_turn(operation, key):
                await wait_for_turn(key, WaitingWrite(operation, timeout is not None))
            return await writes.delete(operation, key, if_revision)

    async def txn(self, *branches: Branch, timeout: float | None = None) -> kv.KvTxnOk:
        """Atomically runs the first branch whose checks all hold. Raises ConflictError if there is none."""
        with self._operation(timeout, Write) as operation:
            return await transact_requiring_kept_keys(operation, *branches)

    async def add(
        self,
        key: Bytes,
        number: int,
        *,
        if_exists: bool = False,
        ttl: float | None = None,
        timeout: float | None = None,
    ) -> int:
        """Atomically adds to the key's decimal value and returns the sum."""
        if if_exists and ttl is not None:
            raise ValueError("if_exists cannot be combined with ttl, which applies only to a new key")
        with self._operation(timeout, Write) as operation:
            if ttl is not None:
                return await writes.add_expiring(operation, key_bytes(key), number, ttl)
            return (await writes.apply(operation, op.add(key_bytes(key), number), if_exists)).results[0].number

    async def delete_span(
        self, span: Span, *, with_locks: bool = False, without_locks: bool = False, timeout: float | None = None
    ) -> int:
        """Deletes a key range in batches of 1000 keys, and returns the number of deleted keys."""
        with self._operation(timeout, Write) as operation:
            return await transactions.delete_span(operation, span, includes_locks(with_locks, without_locks))

    def pages(
        self, span: Span = EVERYTHING, *, timeout: float | None = None, **read: Unpack[ListOptions]
    ) -> Stream[kv.KvListOk]:
        """Reads a key range in pages of up to 1000 `pairs`, all at one `revision`."""
        return Stream(self._engine, Listing(span, KvListWhat.KV_LIST_PAIRS, **read), timeout)

    def scan(
        self, span: Span = EVERYTHING, *, timeout: float | None = None, **read: Unpack[ListOptions]
    ) -> Stream[kv.KvPair]:
        """Like `pages`, but yields the pairs one by one."""
        pages = Listing(span, KvListWhat.KV_LIST_PAIRS, **read)
        return Stream(self._engine, Flattened(pages, lambda page: page.pairs), timeout)

    def keys(
        self,
        span: Span = EVERYTHING,
        *,
        separator: Bytes = b"",
        timeout: float | None = None,
        **read: Unpack[ListOptions],
    ) -> Stream[bytes]:
        """Lists keys without their values. A one-byte `separator` groups them, as ls shows directories."""
        what = KvListWhat.KV_LIST_LEVELS if separator else KvListWhat.KV_LIST_KEYS
        pages = Listing(span, what, separator=separator, **read)
        return Stream(self._engine, Flattened(pages, lambda page: page.keys), timeout)

    async def count(self, span: Span = EVERYTHING, *, timeout: float | None = None, **read: Unpack[ListOptions]) -> int:
        """Returns the number of keys in a range."""
        pages = Stream(self._engine, Listing(span, KvListWhat.KV_LIST_COUNT, **read), timeout)
        return sum([page.count async for page in pages])

    def entries(
        self,
        span: Span = EVERYTHING,
        *,
        values: bool = False,
        separator: Bytes = b"",
        timeout: float | None = None,
        **read: Unpack[ListOptions],
    ) -> Stream[Entry]:
        """Lists keys with their sizes and expiry times."""
        return Stream(self._engine, Entries(span, values=values, separator=separator, **read), timeout)

    def history(self, key: Bytes, *, timeout: float | None = None, **read: Unpack[ReadOptions]) -> Stream[Version]:
        """Yields the changes of a key that have not been compacted, newest first."""
        return Stream(self._engine, Flattened(History(key, **read), lambda page: page.changes), timeout)

    def history_pages(
        self, key: Bytes, *, timeout: float | None = None, **read: Unpack[ReadOptions]
    ) -> Stream[HistoryPage]:
        """Like `history`, but yields pages. The last page shows whether older changes may have been compacted."""
        return Stream(self._engine, History(key, **read), timeout)

    def log(
        self, span: Span = EVERYTHING, *, timeout: float | None = None, **options: Unpack[LogOptions]
    ) -> Stream[LogEntry[LogChange]]:
        """Yields the revisions that changed a key range, newest first, each with its time and author."""
        return Stream(self._engine, Flattened(Log(span, **options), lambda page: page.entries), timeout)

    def log_pages(
        self, span: Span = EVERYTHING, *, timeout: float | None = None, **options: Unpack[LogOptions]
    ) -> Stream[LogPage[LogChange]]:
        """Like `log`, but yields pages. The last page shows whether older changes may be missing."""
        return Stream(self._engine, Log(span, **options), timeout)

    async def stamps(
        self, keys: Iterable[KeyAt], *, serializable: bool = False, timeout: float | None = None
    ) -> list[Stamp]:
        """Returns the time and author of each change. An item is a key, a pair, or a key and a revision."""
        with self._operation(timeout) as operation:
            return await stamps.read(operation, keys_at(keys), serializable)

    async def revision_at(self, time: datetime, *, serializable: bool = False, timeout: float | None = None) -> int:
        """Returns the revision that was current at a time, which must have a time zone."""
        with self._operation(timeout) as operation:
            return await stamps.revision_at(operation, time, serializable)

    def watch_batches(
        self,
        span: Span = EVERYTHING,
        *,
        from_revision: int = 0,
        after: str | None = None,
        with_state: bool = False,
        with_locks: bool = False,
        without_locks: bool = False,
        timeout: float | None = None,
    ) -> Stream[Batch]:
        """Yields each change exactly once and in order, in one batch per revision.

        The watch starts with the first iteration. Await it first if it must include changes that are made earlier.
        """
        batches = Watch(
            span,
            from_revision,
            after,
            with_state,
            _PROGRESS_INTERVAL,
            with_locks=with_locks,
            without_locks=without_locks,
        )
        return Stream(self._engine, batches, timeout)

    def watch(
        self,
        span: Span = EVERYTHING,
        *,
        from_revision: int = 0,
        after: str | None = None,
        with_state: bool = False,
        with_locks: bool = False,
        without_locks: bool = False,
        timeout: float | None = None,
    ) -> Stream[Change]:
        """Like `watch_batches`, but yields the changes one by one."""
        batches = Watch(span, from_revision, after, with_state, with_locks=with_locks, without_locks=without_locks)
        return Stream(self._engine, Flattened(batches, lambda batch: batch.changes), timeout)

    def lease(self, ttl: float = 10, *, timeout: float | None = None) -> Acquisition[Lease]:
        """Creates a lease that is renewed automatically. Use it with `async with` or `await`."""
        return Acquisition(self._hold_lease(lambda operation: leases.create(operation, ttl), timeout))

    def keep_lease(self, lease: LeaseLike, *, timeout: float | None = None) -> Acquisition[Lease]:
        """Starts to renew an existing lease, given its id. Use it with `async with` or `await`."""
        return Acquisition(self._hold_lease(lambda operation: leases.adopt(operation, lease_id(lease)), timeout))

    async def revoke_lease(self, lease: LeaseLike, *, timeout: float | None = None) -> None:
        """Revokes a lease, given its id, and deletes its keys. A missing lease is not an error."""
        with self._operation(timeout, Write) as operation:
            await leases.revoke(operation, lease_id(lease))

    def lock(
        self,
        name: Bytes,
        *,
        ttl: float = 10,
        wait: float = math.inf,
        value: Bytes = b"",
        limit: int = 1,
        timeout: float | None = None,
    ) -> Acquisition[Lock]:
        """Acquires a lock, waiting if necessary. Use it with `async with` or `await`."""
        return Acquisition(self._hold_lock(key_bytes(name), to_bytes(value), ttl, wait, timeout, limit=limit))

    def holders(self, name: Bytes, *, timeout: float | None = None) -> Stream[kv.KvPair | None]:
        """Yields the current holder of a lock and then each new holder, or None when the lock is free."""
        return Stream(self._engine, Holders(to_bytes(name)), timeout)

    async def _hold_lease(
        self, acquire: Callable[[Operation], Coroutine[Any, Any, leases.LeaseHold]], timeout: float | None
    ) -> Lease:
        keeper = self._keeper()
        with self._operation(timeout) as operation:
            hold = await acquire(operation)
            operation.require_running()
        keeper.add(hold)
        return Lease(hold)

    async def _hold_lock(
        self,
        name: bytes,
        value: bytes,
        ttl: float,
        wait: float,
        timeout: float | None,
        job: Job | None = None,
        limit: int = 1,
    ) -> Lock:
        keeper = self._keeper()
        hold = await LockWaiter(keeper.engine, name, value, ttl, wait, job, limit).acquire(timeout)
        keeper.add(hold)
        return self._new_lock(hold)

    def _new_lock(self, hold: LockHold) -> Lock:
        lock = Lock(hold)
        lock._give_to_current_task()
        return lock

    def _operation(self, timeout: float | None, kind: type[Operation] = Operation) -> Operation:
        return kind(self._engine(), "call", None if timeout is None else checked_timeout(timeout))

    def _engine(self) -> Engine:
        return self._keeper().engine

    def _keeper(self) -> Keeper:
        loop = asyncio.get_running_loop()
        # Code under a lock can still make calls during a shutdown, so that it can save its work (rule 8.5).
        if self._is_closed and not (loop in self._keepers and self._keepers[loop].engine.serves_holders):
            raise ClosedError("the client is closed")
        if loop not in self._keepers:
            self._forget_closed_loops()
            own_locks = self._own_locks.setdefault(os.getpid(), OwnLocks())
            self._keepers[loop] = Keeper(Engine(self._cluster, own_locks))
        return self._keepers[loop]

    def _forget_closed_loops(self) -> None:
        for loop, keeper in list(self._keepers.items()):
            if loop.is_closed():
                keeper.engine.servers.close_without_loop()
                if not keeper.valid_holds():
                    self._keepers.pop(loop, None)

    async def _shut_down(self, timeout: float | None, callers: list[object], *, is_leaving: bool = False) -> None:
        limit = self._cluster.timeout if timeout is None else checked_timeout(timeout)
        for loop, keeper in list(self._keepers.items()):
            if not self._is_closed and not loop.is_running():
                self._keeper().stranded.extend(keeper.valid_holds())
        await self._close_with(lambda keeper: keeper.shut_down(limit, callers, is_leaving=is_leaving))

    async def _close_with(self, close: Callable[[Keeper], Coroutine[Any, Any, None]]) -> None:
        self._is_closed = True
        self._forget_closed_loops()
        current = asyncio.get_running_loop()
        for loop, keeper in list(self._keepers.items()):
            if loop is not current and loop.is_running() and keeper.engine.pid == os.getpid():
                asyncio.run_coroutine_threadsafe(close(keeper), loop)
        if current in self._keepers:
            await close(self._keepers[current])
