import asyncio
import math

from .._errors import ClosedError, LostError, UnavailableError, refusal
from .._lease_ids import new_lease_id
from ..gen import kv
from . import procedures
from .cluster import ttl_milliseconds
from .delivery import call
from .engine import CLEANUP_WAIT, Engine, Operation
from .holds import Hold, is_fresh, lease_clock


class LeaseHold(Hold):
    def __init__(self, engine: Engine, lease: bytes, since: float, ttl: float) -> None:
        super().__init__(engine, f"the lease {lease.hex()}", since, ttl)
        self.id = lease

    async def send_renewal(self, operation: Operation, try_timeout: float) -> float:
        return await renew(operation, self.id, try_timeout)

    async def send_release(self, operation: Operation) -> None:
        if not await revoke(operation, self.id):
            self.note_missing(operation)


async def grant(operation: Operation, ttl: float, *, ends_with_keys: bool = False) -> bytes:
    """Creates a lease. A retry has a new id, so that a late copy cannot recreate the lease (rule 6.19)."""
    ids: list[bytes] = []

    def new_args() -> kv.KvLeaseGrantArgs:
        ids.append(new_lease_id())
        return kv.KvLeaseGrantArgs(ids[-1], ttl_milliseconds(ttl), ends_with_keys)

    try:
        result = (await call(operation, procedures.LEASE_GRANT, new_args(), new_args=new_args)).result
    except asyncio.CancelledError, ClosedError, UnavailableError:
        if operation.has_sent:
            revoke_unused(operation.engine, *ids)
        raise
    if result.status != kv.KvStatus.KV_OK:
        raise refusal(result)
    if abandoned := ids[:-1]:
        revoke_unused(operation.engine, *abandoned)
    return ids[-1]


async def renew(operation: Operation, lease: bytes, try_timeout: float = math.inf) -> float:
    """Returns the TTL in seconds, or 0 if the lease does not exist."""
    args = kv.KvLeaseRenewArgs([lease])
    result = (await call(operation, procedures.LEASE_RENEW, args, try_timeout=try_timeout)).result
    if result.ok is None:
        raise refusal(result)
    return result.ok.ttl_ms[0] / 1000


async def revoke(operation: Operation, *leases: bytes) -> bool:
    """Returns False if none of the leases existed."""
    result = (await call(operation, procedures.LEASE_REVOKE, kv.KvLeaseRevokeArgs(list(leases), False))).result
    if result.ok is None:
        raise refusal(result)
    return result.ok.ended > 0


def revoke_unused(engine: Engine, *leases: bytes) -> asyncio.Task[None]:
    return engine.start(Operation(engine, "cleanup", CLEANUP_WAIT), lambda cleanup: revoke(cleanup, *leases))


async def create(operation: Operation, ttl: float) -> LeaseHold:
    while True:
        since = lease_clock()
        lease = await grant(operation, ttl)
        if is_fresh(since, ttl):
            return LeaseHold(operation.engine, lease, since, ttl)
        if (hold := await _refresh(operation, lease)) is not None:
            return hold


async def adopt(operation: Operation, lease: bytes) -> LeaseHold:
    if (hold := await _refresh(operation, lease)) is None:
        raise LostError(f"the lease {lease.hex()} has expired, was revoked or never existed")
    hold.is_owned = False
    return hold


async def _refresh(operation: Operation, lease: bytes) -> LeaseHold | None:
    while True:
        since = lease_clock()
        ttl = await renew(operation, lease)
        if ttl == 0:
            return None
        if is_fresh(since, ttl):
            return LeaseHold(operation.engine, lease, since, ttl)
