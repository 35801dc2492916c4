from __future__ import annotations

import contextlib
import math
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, TypedDict

from . import _lists, check, op
from ._errors import CompactedError, ConflictError, DeniedError, Error, UncertainError, conflict, refusal
from ._keys import EVERYTHING, Bytes, Span, to_bytes
from ._leases import Lease, Lock, grant, revoke_unused, take_lease, take_lock
from ._servers import Servers
from ._watch import Batch, Change, Watch
from .gen import kv
from .gen.kv import KvListWhat, KvStatus, KvV1Client
from .xdr import XdrError

if TYPE_CHECKING:
    from typing_extensions import Unpack

_ALWAYS = kv.KvCondition(kv.KvWhen.KV_ALWAYS)

_IMPOSSIBLE_REVISION = 2**53 - 1


@dataclass(frozen=True, kw_only=True)
class Branch:
    """One alternative of a transaction.

    The operations in `then` (see `sundial.op`) run if all checks in `when` (see `sundial.check`) hold.
    """

    when: Sequence[kv.KvCheck] = ()
    then: Sequence[kv.KvOp] = ()


class ReadOptions(TypedDict, total=False):
    revision: int
    serializable: bool
    timeout: float | None


class Client:
    """A thread-safe client of one cluster. It does not connect until the first call.

    A call tries the servers in turn until one responds or `timeout` expires. It waits `try_timeout` for each
    server. A write is applied only once, even if the client has to resend it. All times are in seconds.

    `certs` is a directory with ca.crt, client.crt and client.key. The files are read for each new connection.

    Reads are linearizable by default: they reflect every write that completed before the call. With
    `serializable`, one server responds from its own data, which may be stale. With `revision`, the store is read
    as it was at that revision.
    """

    def __init__(
        self,
        servers: Sequence[str],
        *,
        certs: str | os.PathLike[str] | None = None,
        timeout: float = 10,
        try_timeout: float = 3.5,
    ) -> None:
        self._servers = Servers(servers, None if certs is None else Path(certs).absolute(), timeout, try_timeout)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Cancels the calls and watches of all threads. Locks and leases are lost, and expire after their TTL."""
        self._servers.close()

    def get(
        self, key: Bytes, *, revision: int = 0, serializable: bool = False, timeout: float | None = None
    ) -> kv.KvPair | None:
        args = kv.KvGetArgs(to_bytes(key), revision, _lists.consistency(serializable))
        result = self._servers.call(KvV1Client.get, args, timeout).result
        if result.pair is None and result.status != KvStatus.KV_NOT_FOUND:
            raise refusal(result)
        return result.pair

    def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        if_revision: int | None = None,
        if_exists: bool = False,
        lease: Lease | None = None,
        ttl: float | None = None,
        timeout: float | None = None,
    ) -> int:
        """Sets a key to a value and returns the revision of the write.

        The key expires together with `lease`, or after `ttl` seconds.

        `if_revision` makes the write a compare-and-swap: it raises ConflictError unless the key's `mod_revision`
        equals that value. Use 0 to require that the key does not exist.
        With `if_exists`, raises ConflictError if the key does not exist.
        """
        if if_exists and if_revision is not None:
            raise ValueError("if_exists cannot be combined with if_revision")
        if lease is not None or ttl is not None or if_exists:
            if lease is not None and ttl is not None:
                raise ValueError("lease and ttl cannot be combined")
            put = op.put(key, value, lease=lease)
            if ttl is not None:
                put = replace(put, lease=grant(self._servers, ttl, True, timeout))
            try:
                if if_revision is not None:
                    return self._put_if_revision(put, if_revision, timeout)
                return self._apply(put, if_exists, timeout).revision
            except (Error, XdrError) as error:
                # Where the key may have been put, it has to get its time.
                if ttl is not None and not isinstance(error, UncertainError):
                    revoke_unused(self._servers, put.lease)
                raise
        args = kv.KvPutArgs(b"", 0, to_bytes(key), to_bytes(value), _condition(if_revision))
        result = self._servers.write(KvV1Client.put, args, timeout).result
        if result.ok is None:
            raise refusal(result) if result.mod_revision is None else conflict(result.mod_revision)
        return result.ok.revision

    def _apply(self, operation: kv.KvOp, if_exists: bool, timeout: float | None) -> kv.KvTxnOk:
        checks = [check.exists(operation.key)] if if_exists else []
        try:
            return self.txn(Branch(when=checks, then=[operation]), timeout=timeout)
        except ConflictError:
            raise conflict(0) from None

    def _put_if_revision(self, put: kv.KvOp, revision: int, timeout: float | None) -> int:
        branch = Branch(when=[check.has_revision(put.key, revision)], then=[put])
        try:
            done = self.txn(branch, Branch(then=[op.get(put.key)]), timeout=timeout)
        except DeniedError:
            # The caller may have permission to write the key, but not to read it.
            done = self.txn(branch, Branch(then=[]), timeout=timeout)
            if done.branch == 1:
                # This always raises a ConflictError that has the key's revision.
                return self.put(put.key, b"", if_revision=_IMPOSSIBLE_REVISION, timeout=timeout)
        if done.branch == 1:
            raise conflict(sum(pair.mod_revision for pair in done.results[0].pairs))
        return done.revision

    def delete(self, key: Bytes, *, if_revision: int | None = None, timeout: float | None = None) -> bool:
        """Deletes a key and returns whether it existed."""
        args = kv.KvDeleteArgs(b"", 0, to_bytes(key), _condition(if_revision))
        result = self._servers.write(KvV1Client.delete, args, timeout).result
        if result.ok is None and result.status != KvStatus.KV_NOT_FOUND:
            raise refusal(result) if result.mod_revision is None else conflict(result.mod_revision)
        return result.ok is not None

    def txn(self, *branches: Branch, timeout: float | None = None) -> kv.KvTxnOk:
        """Atomically runs the first branch whose checks all hold. Raises ConflictError if there is none.

        The result has the index of that `branch`, the `revision`, and one entry in `results` for each operation.
        """
        args = kv.KvTxnArgs(b"", 0, [kv.KvBranch(list(one.when), list(one.then)) for one in branches])
        result = self._servers.write(KvV1Client.txn, args, timeout).result
        if result.failed is not None:
            raise ConflictError("the checks failed in every branch of the transaction", failed=result.failed)
        if (done := result.ok) is None:
            raise refusal(result)
        ops = args.branches[done.branch].ops
        if len(done.results) < len(ops):
            if any(one.kind != kv.KvOpKind.KV_OP_PUT for one in ops):
                raise UncertainError(
                    f"the transaction was applied at revision {done.revision}, but its results are lost"
                )
            done.results = [kv.KvOpResult([], False, 0) for _ in ops]
        return done

    def add(self, key: Bytes, number: int, *, if_exists: bool = False, timeout: float | None = None) -> int:
        """Atomically adds to the key's decimal value and returns the sum. The key keeps its lease.

        A missing or expired key counts as 0 and is created without a lease. `if_exists` raises ConflictError instead.
        """
        return self._apply(op.add(key, number), if_exists, timeout).results[0].number

    def delete_span(self, span: Span, *, timeout: float | None = None) -> int:
        """Deletes a key range of any size and returns the number of deleted keys.

        Keys are deleted in batches of 1000, so an error may leave the range partly deleted.
        """
        deleted, some = 0, Branch(then=[op.delete_span(span, limit=kv.KV_OPS_MAX)])
        while True:
            result = self.txn(some, timeout=timeout).results[0]
            deleted += result.number
            if not result.more:
                return deleted

    def pages(
        self, span: Span = EVERYTHING, *, reverse: bool = False, limit: int | None = None, **read: Unpack[ReadOptions]
    ) -> Iterator[kv.KvListOk]:
        """Reads a key range in pages of up to 1000 `pairs`, all at one `revision`. `timeout` applies per page."""
        return _lists.pages(self._servers, span, reverse=reverse, limit=limit, **read)

    def scan(
        self, span: Span = EVERYTHING, *, reverse: bool = False, limit: int | None = None, **read: Unpack[ReadOptions]
    ) -> Iterator[kv.KvPair]:
        """Like `pages`, but yields the pairs one by one."""
        return (pair for page in self.pages(span, reverse=reverse, limit=limit, **read) for pair in page.pairs)

    def keys(self, span: Span = EVERYTHING, *, separator: Bytes = b"", **read: Unpack[ReadOptions]) -> Iterator[bytes]:
        """Lists keys without their values. A one-byte `separator` groups them, as ls shows directories."""
        what = KvListWhat.KV_LIST_LEVELS if separator else KvListWhat.KV_LIST_KEYS
        pages = _lists.pages(self._servers, span, what, separator=ord(to_bytes(separator) or b"\0"), **read)
        return (key for page in pages for key in page.keys)

    def count(self, span: Span = EVERYTHING, **read: Unpack[ReadOptions]) -> int:
        return sum(page.count for page in _lists.pages(self._servers, span, KvListWhat.KV_LIST_COUNT, **read))

    def watch_batches(
        self, span: Span = EVERYTHING, *, from_revision: int = 0, after: str | None = None, with_state: bool = False
    ) -> Iterator[Batch]:
        """Yields each change exactly once and in order, in one batch per revision. Keeps retrying during outages.

        By default, the watch starts now. It can instead start at `from_revision`, or resume `after` a position
        from an earlier watch of the same range. `with_state` yields the current pairs first, unless `after` is
        given.
        """
        return iter(Watch(self._servers, span, from_revision, after, with_state))

    def watch(
        self, span: Span = EVERYTHING, *, from_revision: int = 0, after: str | None = None, with_state: bool = False
    ) -> Iterator[Change]:
        """Like `watch_batches`, but yields the changes one by one."""
        batches = self.watch_batches(span, from_revision=from_revision, after=after, with_state=with_state)
        return (change for batch in batches for change in batch.changes)

    def lease(self, ttl: float = 10, *, timeout: float | None = None) -> Lease:
        """Creates a lease that is renewed automatically. Use it as a context manager.

        The lease expires if it is not renewed for `ttl`, which must be between 2 seconds and 30 days.
        """
        return take_lease(self._servers, ttl, timeout)

    def lock(self, name: Bytes, *, ttl: float = 10, wait: float = math.inf, value: Bytes = b"") -> Lock:
        """Acquires a lock, waiting if necessary. Use it as a context manager.

        Raises TakenError if the lock is still held after `wait` seconds. Other clients can read `value` with
        `holders`.
        """
        return take_lock(self._servers, to_bytes(name), to_bytes(value), ttl, wait)

    def holders(self, name: Bytes) -> Iterator[kv.KvPair | None]:
        """Yields the current holder of a lock and then each new holder, or None when the lock is free.

        Use it to observe an election. The pair's `value` is the value passed to `lock`, and its `create_revision`
        is the fencing token (ticket).
        """
        queue = Span.prefix(to_bytes(name) + b"/00")
        last: list[kv.KvPair] | None = None
        while True:
            # It needs no history: the next read says who holds the lock.
            with contextlib.suppress(CompactedError):
                pages = list(_lists.pages(self._servers, queue, limit=1, outlasts=True))
                first = pages[-1].pairs
                if first:
                    self._require_place(to_bytes(name), first[0].key, follows_place=bool(last))
                if first != last:
                    yield first[0] if first else None
                last = first
                next(self.watch(Span.key(first[0].key) if first else queue, from_revision=pages[-1].revision + 1))

    def _require_place(self, name: bytes, key: bytes, *, follows_place: bool) -> None:
        """A place is the lock's name followed by a ticket, and has a lease.

        A numbered key has the same form without the lease, but cannot be added behind a place.
        """
        has_form = re.fullmatch(rb"/00[0-9a-f]{14}", key[len(name) :]) is not None
        if has_form and follows_place:
            return
        is_permanent = Branch(when=[check.exists(key), check.has_lease(key, None)])
        if not has_form or self._servers.outlast(lambda: self.txn(is_permanent, Branch())).branch == 0:
            raise refusal(kv.KvLockResult(KvStatus.KV_INVALID, message=f"{key!r} is not an entry in a lock's queue"))


def _condition(if_revision: int | None) -> kv.KvCondition:
    return _ALWAYS if if_revision is None else kv.KvCondition(kv.KvWhen.KV_IF_REVISION, if_revision)
