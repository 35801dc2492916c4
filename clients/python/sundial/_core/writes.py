"""Puts, deletions and transactions."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace

from .. import check, op
from .._errors import ConflictError, DeniedError, Error, UncertainError, conflict, refusal
from .._keys import Span
from ..gen import kv
from . import leases, procedures
from .delivery import call
from .engine import Operation
from .procedures import NO_SESSION

_ALWAYS = kv.KvCondition(kv.KvWhen.KV_ALWAYS)
_IMPOSSIBLE_REVISION = 2**53 - 1
_LAST_KEY = b"\xff" * kv.KV_KEY_MAX


@dataclass(frozen=True, kw_only=True)
class Branch:
    """One alternative of a transaction.

    The operations in `then` (see `sundial.op`) run if all checks in `when` (see `sundial.check`) hold.
    """

    when: Sequence[kv.KvCheck] = ()
    then: Sequence[kv.KvOp] = ()

    def __post_init__(self) -> None:
        # A generator would be empty on its second use, which would make a retry unconditional.
        for name in ("when", "then"):
            if not isinstance(items := getattr(self, name), Sequence):
                object.__setattr__(self, name, tuple(items))


async def put(operation: Operation, key: bytes, value: bytes, if_revision: int | None) -> int:
    args = kv.KvPutArgs(NO_SESSION, 0, key, value, _condition(if_revision))
    result = (await call(operation, procedures.PUT, args)).result
    if result.ok is None:
        raise refusal(result) if result.mod_revision is None else conflict(result.mod_revision)
    return result.ok.revision


async def delete(operation: Operation, key: bytes, if_revision: int | None) -> bool:
    args = kv.KvDeleteArgs(NO_SESSION, 0, key, _condition(if_revision))
    result = (await call(operation, procedures.DELETE, args)).result
    if result.ok is None and result.status != kv.KvStatus.KV_NOT_FOUND:
        raise refusal(result) if result.mod_revision is None else conflict(result.mod_revision)
    return result.ok is not None


def _condition(if_revision: int | None) -> kv.KvCondition:
    return _ALWAYS if if_revision is None else kv.KvCondition(kv.KvWhen.KV_IF_REVISION, if_revision)


async def transact(operation: Operation, *branches: Branch) -> kv.KvTxnOk:
    args = kv.KvTxnArgs(NO_SESSION, 0, [kv.KvBranch(list(branch.when), list(branch.then)) for branch in branches])
    result = (await call(operation, procedures.TXN, args)).result
    if result.failed is not None:
        raise ConflictError("the checks failed in every branch of the transaction", failed=result.failed)
    if (done := result.ok) is None:
        raise refusal(result)
    steps = args.branches[done.branch].ops
    if len(done.results) < len(steps):
        if any(step.kind != kv.KvOpKind.KV_OP_PUT for step in steps):
            raise UncertainError(f"the transaction was applied at revision {done.revision}, but its results are lost")
        done.results = [kv.KvOpResult([], False, 0) for _ in steps]
    return done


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
    while True:
        lease = await leases.grant(operation, ttl, ends_with_keys=True)
        try:
            return await put_in_transaction(operation, replace(write, lease=lease), if_revision, if_exists)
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


async def delete_span(operation: Operation, span: Span) -> int:
    ops = [op.delete_span(span, limit=kv.KV_OPS_MAX)]
    # A deletion needs an end, but no key sorts after a prefix that consists of 0xff bytes.
    if span.start and not span.end and _LAST_KEY.startswith(span.start):
        ops = [replace(ops[0], end=_LAST_KEY), op.delete(_LAST_KEY)]
    batch = Branch(then=ops)
    deleted = 0
    while True:
        results = (await transact(operation, batch)).results
        deleted += sum(result.number for result in results)
        if not results[0].more:
            return deleted
        operation.restart_timeout()
