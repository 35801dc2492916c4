"""A key that exists while the program runs (section 14)."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import Callable
from typing import Generic, TypeVar

from .. import check, op
from .._core import leases, reads
from .._core.cluster import checked_timeout, seconds
from .._core.engine import Engine, Operation, Write
from .._core.holds import ATTEMPT_SHARE, RENEW_SHARE, cleanup_for, lease_clock
from .._core.transactions import Branch, transact
from .._core.watch import poll
from .._errors import ClosedError, CompactedError, Error, LimitError, LostError, TakenError, is_outage
from .._keys import Span
from ..gen import kv
from .key_expiry import may_be_expiring, read_expiry
from .latest_value import LatestValue
from .scope import Scope
from .service import Service

V = TypeVar("V")
OnLoss = Callable[[Error], object]

# How long to wait for an earlier owner's key beyond the TTL, because leases can expire late.
_EXPIRY_MARGIN = 3
_POLL_TIME = 5
_RETRY_PAUSE = 0.5

_logger = logging.getLogger("sundial")


class RegisteredKey(Service):
    """One task watches the key and puts it again. Another task renews the current lease."""

    def __init__(self, engine: Engine, key: bytes, value: bytes, ttl: float, on_loss: OnLoss | None) -> None:
        super().__init__(engine, f"the registration of {key!r}")
        self._key = key
        self._value = LatestValue(value)
        self._ttl = seconds("ttl", ttl)
        self._on_loss = on_loss or self._warn
        self._lease: bytes | None = None
        #: The time just before the last successful grant or renewal was sent.
        self._renewed_at = -math.inf
        self._has_key = False
        #: The revision up to which the key's state is known.
        self._revision = 0

    @property
    def is_registered(self) -> bool:
        return self.is_running and self._has_key and lease_clock() - self._renewed_at < self._ttl

    async def open(self, timeout: float | None) -> None:
        self.start(self._renew)
        try:
            with Operation(self.engine, "wait", timeout) as operation, self.joined_by(operation):
                await self._put_first(operation, outlasts_outages=timeout is None)
                operation.require_running()
        except (Exception, asyncio.CancelledError):
            self.stop()
            # The program may exit next. If the servers are slow, the revocation continues in the background.
            await asyncio.wait(self._tasks, timeout=0.5 + 4 * self.engine.servers.preferred.rtt)
            raise
        self.start(self._keep)

    async def set_value(self, value: bytes, timeout: float | None) -> None:
        limit = None if timeout is None else checked_timeout(timeout)
        if len(value) > kv.KV_VALUE_MAX:
            raise LimitError(f"a value must have at most {kv.KV_VALUE_MAX} bytes; got {len(value)}")
        if not self.is_running:
            raise ClosedError(f"{self.description} has ended")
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
        before = await read_expiry(operation, self._key)
        while not await self._put_when_free(operation, time.monotonic() + self._ttl + _EXPIRY_MARGIN):
            after = await read_expiry(operation, self._key)
            if before is not None and after is not None and not may_be_expiring(before, after):
                raise TakenError(f"the key {self._key!r} still has another owner; use another key, or delete it")
            before = after

    async def _keep(self, operation: Operation) -> None:
        while True:
            try:
                await self._put_when_free(operation, math.inf)
                await self._watch_until_lost(operation)
            except Error as error:
                if not is_outage(error) and error.code != "NO_SPACE":
                    raise
                await operation.pause(_RETRY_PAUSE)

    async def _put_when_free(self, operation: Operation, deadline: float) -> bool:
        """Returns False if another owner has the key at the deadline."""
        while not self._has_key:
            # If an earlier put was applied despite its error, its key would look like another owner's.
            await self._revoke(operation)
            pair, self._revision = await reads.get(operation, self._key)
            if pair is None:
                await self._try_put(operation)
            elif not await self._wait_for_change(operation, deadline):
                return False
        return True

    async def _try_put(self, operation: Operation) -> None:
        since = lease_clock()
        lease = await leases.grant(operation, self._ttl)
        if not self.is_running:
            self._tasks.append(leases.revoke_unused(self.engine, lease))
            return
        self._lease = lease
        self._renewed_at = since
        self.notify()
        value = self._value.current
        create = Branch(when=[check.missing(self._key)], then=[op.put(self._key, value, lease=lease)])
        try:
            self._revision = (await transact(operation, create)).revision
            await self._write_latest_value(operation, value)
            self._has_key = True
        except Error as error:
            if error.code not in ("CONFLICT", "GONE"):
                raise

    async def _watch_until_lost(self, operation: Operation) -> None:
        while self._has_key:
            await self._wait_for_change(operation, math.inf)
            done = await transact(operation, Branch(when=[check.has_lease(self._key, self._lease)]), Branch())
            operation.require_running()
            self._revision = done.revision
            self._has_key = done.branch == 0
        loss = f"the key {self._key!r} has expired, or was deleted or overwritten; it will be put again when it is free"
        self.engine.loop.call_soon(self._on_loss, LostError(loss))

    async def _wait_for_change(self, operation: Operation, deadline: float) -> bool:
        """Returns False at the deadline. A compaction counts as a change, because it may hide one."""
        while (wait := min(_POLL_TIME, deadline - time.monotonic())) > 0:
            operation.deadline = time.monotonic() + wait + operation.timeout
            try:
                _, polled = await poll(operation, Span.key(self._key), self._revision + 1, wait)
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
                    await self._renew_once(operation, self._lease)
        except Error as error:
            self.end(error)
        finally:
            self.stop()
            with contextlib.suppress(Error), cleanup_for(self.engine, 0) as cleanup:
                await self._revoke(cleanup)

    async def _renew_once(self, operation: Operation, lease: bytes) -> None:
        since = lease_clock()
        try_timeout = self._ttl * ATTEMPT_SHARE + 2 * self.engine.servers.preferred.rtt
        try:
            is_renewed = await leases.renew(operation, lease, try_timeout) > 0
        except Error as error:
            # Servers whose disks are full refuse even renewals.
            if error.code != "NO_SPACE":
                raise
            is_renewed = False
        if not is_renewed:
            # If the lease has ended, the other task is about to see that the key has gone with it.
            await operation.pause(_RETRY_PAUSE)
        elif lease == self._lease:
            self._renewed_at = since

    async def _revoke(self, operation: Operation) -> None:
        if self._lease is not None:
            await leases.revoke(operation, self._lease)
            self._lease = None

    def _clean_up(self, error: Error) -> None:
        if not isinstance(error, ClosedError):
            self.engine.loop.call_soon(self._on_loss, error)

    def _warn(self, error: Error) -> None:
        _logger.warning("%s", error if isinstance(error, LostError) else f"{self.description} has ended: {error}")


class RegistrationHandle(Generic[V]):
    """The part of `Registration` that is the same in both clients."""

    def __init__(self, key: RegisteredKey, scope: Scope[V]) -> None:
        self._key = key
        self._scope = scope

    @property
    def is_registered(self) -> bool:
        """True while the key is known to exist. It is False after a loss, and after a whole TTL without a renewal."""
        return self._key.is_registered
