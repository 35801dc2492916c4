"""A key that exists while the program runs (section 14)."""

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import Awaitable, Callable

from .. import check, op
from .._core import leases, reads
from .._core.cluster import checked_timeout, seconds
from .._core.engine import Operation, Write
from .._core.holds import ATTEMPT_SHARE, RENEW_SHARE, cleanup_for, lease_clock
from .._core.keeper import Keeper
from .._core.transactions import Branch, transact
from .._core.watch import poll
from .._errors import ClosedError, CompactedError, Error, LimitError, LostError, TakenError
from .._keys import Span
from ..gen import kv
from .key_expiry import KeyExpiry, may_be_expiring, read_expiry
from .latest_value import LatestValue
from .scope import Scope
from .service import Service

OnLoss = Callable[[Error], object]

# How long to wait for an earlier owner's key beyond the TTL, because leases can expire late.
_EXPIRY_MARGIN = 3
_POLL_TIME = 5
_RETRY_PAUSE = 0.5
# A process takes over a shared key when this share of the TTL is left. A live owner renews it before that.
_TAKEOVER_SHARE = 1 / 2
# The shortest wait between two reads of a shared key that has not changed.
_STANDBY_MIN = 0.2

_logger = logging.getLogger("sundial")


class RegisteredKey(Service):
    """One task watches the key and puts it again. Another task renews the current lease."""

    def __init__(
        self, keeper: Keeper, key: bytes, value: bytes, ttl: float, on_loss: OnLoss | None, *, shared: bool
    ) -> None:
        super().__init__(keeper.engine, f"the registration of {key!r}")
        self._renewer = keeper.renewer
        self._key = key
        self._value = LatestValue(value)
        self._ttl = seconds("ttl", ttl)
        self._on_loss = on_loss or self._warn
        self._lease: bytes | None = None
        #: The time just before the last successful grant or renewal was sent.
        self._renewed_at = -math.inf
        self._is_shared = shared
        #: Until when another process's lease keeps the shared key.
        self._shared_until = -math.inf
        self._has_key = False
        #: The revision up to which the key's state is known.
        self._revision = 0

    @property
    def is_registered(self) -> bool:
        kept_until = max(self._renewed_at + self._ttl, self._shared_until)
        return self.is_running and self._has_key and lease_clock() < kept_until

    async def open(self, timeout: float | None, *, wait_for_cluster: bool) -> None:
        self.job.waits_for_cluster = wait_for_cluster
        self.start(self._renew)
        try:
            with Operation(self.engine, "wait", timeout) as operation, self.joined_by(operation):
                await self._put_first(operation, outlasts_outages=timeout is None)
                operation.require_running()
        except Exception, asyncio.CancelledError:
            self.stop()
            # The program may exit next. If the servers are slow, the revocation continues in the background.
            await asyncio.wait(self._tasks, timeout=0.5 + 4 * self.engine.servers.preferred.rtt)
            raise
        self.job.has_succeeded = True
        self.start(self._keep)

    async def set_value(self, value: bytes, timeout: float | None) -> None:
        limit = None if timeout is None else checked_timeout(timeout)
        if len(value) > kv.KV_VALUE_MAX:
            raise LimitError(f"a value must have at most {kv.KV_VALUE_MAX} bytes; got {len(value)}")
        if not self.is_running:
            raise ClosedError(f"{self.description} has ended")
        if self._is_shared:
            raise ValueError(f"{self.description} is shared, so its value cannot be changed")
        self._require_own_loop()
        with self._value.change(value), Write(self.engine, "call", limit) as operation:
            await self._write_latest_value(operation, None)

    async def _write_latest_value(self, operation: Operation, written: bytes | None) -> None:
        """Writes until the last value written is the latest value, as concurrent writes can arrive in any order."""
        while written != self._value.current and self._lease is not None:
            written = self._value.current
            put = op.put(self._key, written, keep_lease=True)
            await transact(operation, Branch(when=[check.has_lease(self._key, self._lease)], then=[put]), Branch())

    async def _put_first(self, operation: Operation, *, outlasts_outages: bool) -> None:
        """Waits for another owner's key for as long as its lease is running out on the servers (rule 14.1)."""
        if await self._put_when_free(operation, time.monotonic()):
            return
        if outlasts_outages:
            operation.timeout = math.inf
        operation.restart_timeout()
        before = await self._read_expiry(operation)
        while not await self._put_when_free(operation, time.monotonic() + self._ttl + _EXPIRY_MARGIN):
            after = await self._read_expiry(operation)
            if before is not None and after is not None and not may_be_expiring(before, after):
                raise TakenError(f"the key {self._key!r} still has another owner: {self._conflict_text(after)}")
            before = after

    def _conflict_text(self, other: KeyExpiry) -> str:
        if not other.has_lease:
            return "it has no lease, so it never expires; use another key"
        if self._is_shared:
            return "a running process renews it; processes that share a key must register the same value"
        return (
            "a running process renews it; "
            "use one key per process, or pass shared=True in every process that registers this key and value"
        )

    async def _read_expiry(self, operation: Operation) -> KeyExpiry | None:
        return await self.job.retry(operation, lambda: read_expiry(operation, self._key))

    async def _keep(self, operation: Operation) -> None:
        while True:
            await self._outlast_full_store(operation, lambda: self._watch_until_detached(operation))
            if not self._is_shared or not await self._outlast_full_store(operation, lambda: self._stand_by(operation)):
                self._has_key = False
                loss = "has expired, or was deleted or overwritten; it will be put again when it is free"
                self.engine.loop.call_soon(self._on_loss, LostError(f"the key {self._key!r} {loss}"))
            await self._outlast_full_store(operation, lambda: self._put_when_free(operation, math.inf))

    async def _outlast_full_store[T](self, operation: Operation, step: Callable[[], Awaitable[T]]) -> T:
        while True:
            try:
                return await step()
            except Error as error:
                if error.code != "NO_SPACE":
                    raise
                await operation.pause(_RETRY_PAUSE)

    async def _put_when_free(self, operation: Operation, deadline: float) -> bool:
        """Returns False if another owner has the key at the deadline."""
        while not await self.job.retry(operation, lambda: self._put_if_free(operation)):
            self._has_key = False
            if not await self._wait_for_change(operation, deadline):
                return False
        return True

    async def _put_if_free(self, operation: Operation) -> bool:
        """Returns False if another owner has the key."""
        while True:
            # If an earlier put was applied despite its error, its key would look like another owner's.
            await self._revoke(operation)
            pair, self._revision = await reads.get(operation, self._key)
            if pair is not None:
                found = await read_expiry(operation, self._key) if self._is_shared else None
                if found is None or not self._can_share(found):
                    return False
            if await self._try_put(operation):
                return True

    def _can_share(self, found: KeyExpiry) -> bool:
        """A key without a lease belongs to no registration, even if it has the same value."""
        return found.has_lease and found.value == self._value.current

    async def _try_put(self, operation: Operation) -> bool:
        """Returns False if the key is taken, or if the new lease has already expired."""
        since = lease_clock()
        lease = await leases.grant(operation, self._ttl)
        if not self.is_running:
            self._tasks.append(leases.revoke_unused(self.engine, lease))
            return False
        self._lease = lease
        self._renewed_at = since
        self.notify()
        value = self._value.current
        put = op.put(self._key, value, lease=lease)
        branches = [Branch(when=[check.missing(self._key)], then=[put])]
        if self._is_shared:
            has_any_lease = kv.KvCheck(kv.KvField.KV_KEY_LEASE, kv.KvRelation.KV_NOT_EQUAL, self._key, b"", 0, b"")
            branches.append(Branch(when=[check.equals(self._key, value), has_any_lease], then=[put]))
        try:
            self._revision = (await transact(operation, *branches)).revision
            await self._write_latest_value(operation, value)
        except Error as error:
            if error.code not in ("CONFLICT", "GONE"):
                raise
            return False
        self._has_key = True
        return True

    async def _watch_until_detached(self, operation: Operation) -> None:
        """Returns when the key is no longer attached to this registration's lease."""
        is_attached = Branch(when=[check.has_lease(self._key, self._lease)])
        while True:
            await self._wait_for_change(operation, math.inf)
            done = await self.job.retry(operation, lambda: transact(operation, is_attached, Branch()))
            operation.require_running()
            self._revision = done.revision
            if done.branch != 0:
                return

    async def _stand_by(self, operation: Operation) -> bool:
        """Waits while another process renews the shared key (rule 14.5).

        Returns True when the key must be taken over, and False if it is lost.
        """
        await self.job.retry(operation, lambda: self._revoke(operation))
        while True:
            since = lease_clock()
            found = await self._read_expiry(operation)
            if found is None or not self._can_share(found):
                return False
            self._revision = found.revision
            self._shared_until = since + found.left_ms / 1000
            takeover = self._ttl * _TAKEOVER_SHARE
            if found.most_left_ms / 1000 <= takeover:
                return True
            wait = max(found.left_ms / 1000 - takeover, _STANDBY_MIN)
            await self._wait_for_change(operation, time.monotonic() + wait)

    async def _wait_for_change(self, operation: Operation, deadline: float) -> bool:
        """Returns False at the deadline. A compaction counts as a change, because it may hide one."""

        def poll_once() -> Awaitable[tuple[kv.KvHeader, kv.KvWatchOk]]:
            wait = max(0, min(_POLL_TIME, deadline - time.monotonic()))
            operation.deadline = time.monotonic() + wait + operation.timeout
            return poll(operation, [Span.key(self._key)], self._revision + 1, wait, with_locks=True)

        while time.monotonic() < deadline:
            try:
                _, polled = await self.job.retry(operation, poll_once)
            except CompactedError:
                return True
            if polled.events:
                return True
            self._revision = polled.next - 1
        return False

    async def _renew(self, operation: Operation) -> None:
        try:
            while True:
                due_in = self._renewed_at + self._ttl * RENEW_SHARE - lease_clock()
                if self._lease is None:
                    await operation.pause()
                elif due_in > 0:
                    await operation.pause(min(due_in, _POLL_TIME))
                else:
                    await self.job.retry(operation, lambda: self._renew_once(operation))
        except Error as error:
            self.end(error)
        finally:
            self.stop()
            with contextlib.suppress(Error), cleanup_for(self.engine, 0) as cleanup:
                cleanup.is_background = True
                if self._is_shared:
                    await self._hand_over(cleanup)
                await self._revoke(cleanup)

    async def _renew_once(self, operation: Operation) -> None:
        if (lease := self._lease) is None:
            return
        try_timeout = self._ttl * ATTEMPT_SHARE + 2 * self.engine.servers.preferred.rtt

        async def renew(own: Operation) -> None:
            since = lease_clock()
            try:
                is_renewed = await leases.renew(own, lease, try_timeout) > 0
            except Error as error:
                # Servers whose disks are full refuse even renewals.
                if error.code != "NO_SPACE":
                    raise
                is_renewed = False
            if not is_renewed:
                # If the lease has ended, the other task is about to see that the key has gone with it.
                await own.pause(_RETRY_PAUSE)
            elif lease == self._lease:
                self._renewed_at = max(self._renewed_at, since)

        with self._renewer.assisting(self._ttl, self._ttl * RENEW_SHARE, renew):
            await renew(operation)

    async def _hand_over(self, operation: Operation) -> None:
        """Moves a shared key to a lease with the shortest TTL, so that another process has time to take it over."""
        if self._lease is not None:
            is_attached = check.has_lease(self._key, self._lease)
            put = op.put(self._key, self._value.current, lease=await leases.grant(operation, kv.KV_LEASE_MIN_MS / 1000))
            await transact(operation, Branch(when=[is_attached], then=[put]), Branch())

    async def _revoke(self, operation: Operation) -> None:
        if self._lease is not None:
            await leases.revoke(operation, self._lease)
            self._lease = None

    def _clean_up(self, error: Error) -> None:
        if not isinstance(error, ClosedError):
            self.engine.loop.call_soon(self._on_loss, error)

    def _warn(self, error: Error) -> None:
        _logger.warning("%s", error if isinstance(error, LostError) else f"{self.description} has ended: {error}")


class RegistrationHandle[V]:
    """The part of `Registration` that is the same in both clients."""

    def __init__(self, key: RegisteredKey, scope: Scope[V]) -> None:
        self._key = key
        self._scope = scope

    @property
    def is_registered(self) -> bool:
        """True while the key is known to exist. It is False after a loss, and after a whole TTL without a renewal.

        It is always False in a forked child, although the parent may keep the key. Read the key there instead.
        """
        return self._key.is_registered
