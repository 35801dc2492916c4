"""Writes of a single key."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import NamedTuple

from .. import check, op
from .._errors import ConflictError, DeniedError, Error, LimitError, UncertainError, conflict, refusal
from ..gen import kv
from . import leases, procedures
from .cluster import ttl_milliseconds
from .delivery import call
from .engine import Operation
from .procedures import NO_SESSION
from .transactions import Branch, transact

_ALWAYS = kv.KvCondition(kv.KvWhen.KV_ALWAYS)
_NO_LEASE = bytes(8)
_IMPOSSIBLE_REVISION = 2**53 - 1


async def put(operation: Operation, key: bytes, value: bytes, if_revision: int | None) -> int:
    args = kv.KvPutArgs(NO_SESSION, 0, key, value, _condition(if_revision))
    result = (await call(operation, procedures.PUT, args)).result
    if result.ok is None:
        raise refusal(result) if result.mod_revision is None else conflict(result.mod_revision)
    return result.ok.revision


class Expiry(NamedTuple):
    """When the key of an unconditional put expires. At most one field is set."""

    lease: bytes | None
    ttl: float | None


async def put_series(operation: Operation, key: bytes, values: list[bytes], expiry: Expiry) -> int:
    """Returns the revision of the first put. With a TTL, the puts share one new lease."""

    async def send(lease: bytes) -> int:
        args = kv.KvPutSeriesArgs(NO_SESSION, 0, key, lease, values)
        result = (await call(operation, procedures.PUT_SERIES, args)).result
        if result.ok is None:
            raise refusal(result)
        return result.ok.revision

    if expiry.ttl is not None:
        return await _with_own_lease(operation, expiry.ttl, send)
    return await send(expiry.lease or _NO_LEASE)


async def delete(operation: Operation, key: bytes, if_revision: int | None) -> bool:
    args = kv.KvDeleteArgs(NO_SESSION, 0, key, _condition(if_revision))
    with operation.engine.own_locks.deleting_keys([key]) as holds:
        result = (await call(operation, procedures.DELETE, args)).result
        if result.ok is None and result.status != kv.KvStatus.KV_NOT_FOUND:
            raise refusal(result) if result.mod_revision is None else conflict(result.mod_revision)
        for hold in holds.values():
            hold.note_deleted(existed=result.ok is not None)
    if holds and result.ok is not None:
        logging.getLogger("sundial").warning(
            "deleting %r has released this client's lock; call release() instead",
            key,
        )
    return result.ok is not None


def _condition(if_revision: int | None) -> kv.KvCondition:
    return _ALWAYS if if_revision is None else kv.KvCondition(kv.KvWhen.KV_IF_REVISION, if_revision)


async def apply(operation: Operation, write: kv.KvOp, if_exists: bool) -> kv.KvTxnOk:
    checks = [check.exists(write.key)] if if_exists else []
    try:
        return await transact(operation, Branch(when=checks, then=[write]))
    except ConflictError:
        raise conflict(0) from None


async def put_in_transaction(operation: Operation, write: kv.KvOp, if_revision: int | None, if_exists: bool) -> int:
    """Sends a put that KV_PUT cannot express, because it has a lease or requires that the key exists."""
    if if_revision is None:
        return (await apply(operation, write, if_exists)).revision
    branch = Branch(when=[check.has_revision(write.key, if_revision)], then=[write])
    try:
        done = await transact(operation, branch, Branch(then=[op.get(write.key)]))
    except DeniedError:
        # The caller may have permission to write the key, but not to read it.
        done = await transact(operation, branch, Branch())
        if done.branch == 1:
            # This always raises a ConflictError that has the key's revision.
            return await put(operation, write.key, b"", _IMPOSSIBLE_REVISION)
    if done.branch == 1:
        raise conflict(sum(pair.mod_revision for pair in done.results[0].pairs))
    return done.revision


async def put_expiring(
    operation: Operation, write: kv.KvOp, ttl: float, if_revision: int | None, if_exists: bool
) -> int:
    """Puts a key with a lease of its own (rule 6.6)."""
    return await _with_own_lease(
        operation, ttl, lambda lease: put_in_transaction(operation, replace(write, lease=lease), if_revision, if_exists)
    )


async def add_expiring(operation: Operation, key: bytes, number: int, ttl: float) -> int:
    """Adds to a key, and sets its expiry only if that creates the key (rule 6.13)."""
    # The servers see the TTL only if the key is missing.
    if not kv.KV_LEASE_MIN_MS <= ttl_milliseconds(ttl) <= kv.KV_LEASE_MAX_MS:
        raise LimitError(f"ttl must be between 2 seconds and 30 days; got {ttl}")
    addition = op.add(key, number)
    to_existing = Branch(when=[check.exists(key)], then=[addition])

    async def create(lease: bytes) -> kv.KvTxnOk:
        done = await transact(operation, to_existing, Branch(then=[op.put(key, "0", lease=lease), addition]))
        if done.branch == 0:
            leases.revoke_unused(operation.engine, lease)
        return done

    done = await transact(operation, to_existing, Branch())
    if done.branch == 1:
        done = await _with_own_lease(operation, ttl, create)
    return done.results[-1].number


async def _with_own_lease[T](operation: Operation, ttl: float, write: Callable[[bytes], Awaitable[T]]) -> T:
    while True:
        lease = await leases.grant(operation, ttl, ends_with_keys=True)
        try:
            return await write(lease)
        except UncertainError:
            # If the put was applied, revoking the lease would delete the key early.
            raise
        except asyncio.CancelledError as cancelled:
            if not isinstance(cancelled.__cause__, UncertainError):
                leases.revoke_unused(operation.engine, lease)
            raise
        except Error as error:
            if error.code != "GONE":
                revoking = leases.revoke_unused(operation.engine, lease)
                await asyncio.wait([revoking], timeout=max(0, operation.time_left))
                raise
