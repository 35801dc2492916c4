"""The validity and the renewal of leases and locks (rules 6.1 to 6.3)."""

from __future__ import annotations

import asyncio
import functools
import logging
import math
import os
import threading
import time
import weakref
from abc import ABC, abstractmethod
from collections.abc import Callable, Container

from .._errors import LostError
from .engine import Engine, Operation, wait_until
from .stand_in import stand_in_for_suspended_borrower
from .tasks import call_later, running_task, spawn

RENEW_SHARE = 1 / 3
# A hold counts as lost a little before the servers may give it away, because clocks drift.
_VALID_SHARE = 0.95
#: The share of the TTL after which a renewal also goes to the next server.
ATTEMPT_SHARE = 1 / 5
# Timers stand still while the machine is suspended, so the clock is read at this interval instead.
_TICK = 0.2

_logger = logging.getLogger("sundial")


def lease_clock() -> float:
    """Reads a clock that advances while the machine is suspended, if the system has one."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return time.monotonic() if clock is None else time.clock_gettime(clock)


def is_fresh(since: float, ttl: float) -> bool:
    """Whether enough of the TTL is left to return a lease or lock to the application (rule 6.4)."""
    return lease_clock() - since < ttl / 2


class Hold(ABC):
    """A lease or lock that this client holds. Its validity follows from the clock, even if the event loop is blocked.

    `time_left`, `check`, `enter`, `interrupt` and `detach` are thread-safe. Everything else runs on the event loop.
    No method waits for a mutex, because a signal handler that interrupts its owner may wait for the event loop.
    """

    #: False if a graceful shutdown must not revoke it.
    is_owned = True

    def __init__(self, engine: Engine, description: str, since: float, ttl: float) -> None:
        self.engine = engine
        self.description = description
        #: The application's object. If it is garbage-collected, the keeper logs a warning.
        self.handle: weakref.ref[object] | None = None
        #: The thread or task that is inside the `with` block.
        self.entered_by: object = None
        #: Whether the application itself has ended the hold, before it was lost.
        self.is_given_up = False
        self.is_detached = False
        #: Whether `lead` holds this lock, so that a shutdown interrupts it.
        self.is_for_leader = False
        self.is_interrupted = False
        #: Whether the `with` block has ended. The keeper then releases the hold, if the block failed to do so.
        self.has_exited = False
        #: The client's requests in flight that may delete the lock's entry by its key.
        self.deletions: set[object] = set()
        #: Whether a renewal has found the lease or the entry missing.
        self.is_gone = False
        #: Whether a release is waiting for earlier writes.
        self._awaits_writes = False
        self._since = since
        self._ttl = ttl
        #: The least time for which a release keeps trying.
        self._release_timeout = ttl
        self._renewed_at = time.time()
        self._first_entry = threading.Lock()
        #: The task or thread that may nest further `with` blocks, and the number of those that are open.
        self._block_owner: object = None
        self._nested_blocks = 0
        self._end_reason = ""
        self._waiters: set[Callable[[], None]] = set()
        self._renewing: asyncio.Task[None] | None = None
        self._releasing: asyncio.Task[None] | None = None

    @abstractmethod
    async def send_renewal(self, operation: Operation, try_timeout: float) -> float:
        """Returns the new TTL in seconds, or 0 if the lease or lock is gone."""

    @abstractmethod
    async def send_release(self, operation: Operation) -> None: ...

    @property
    def is_inherited(self) -> bool:
        return self.engine.pid != os.getpid()

    @property
    def valid_until(self) -> float:
        return self._since + self._ttl * _VALID_SHARE

    @property
    def is_held(self) -> bool:
        return not self.deletions and not self.is_interrupted and self.time_left() > 0

    @property
    def is_kept(self) -> bool:
        """Whether the client still renews the hold."""
        return self.time_left() > 0 or (self._awaits_writes and lease_clock() < self.valid_until)

    def time_left(self) -> float:
        if self.is_inherited or self._end_reason:
            return 0
        # The clock is read first, so that a pause here cannot make a renewed hold appear expired.
        now = lease_clock()
        left = self.valid_until - now
        if left <= 0:
            self._end_reason = self._end_reason or "it could not be renewed in time"
        return 0 if self._end_reason else left

    def check(self) -> None:
        if self.is_interrupted:
            raise LostError(f"{self.description} is being given up after a cancellation or a shutdown")
        if self.deletions:
            raise LostError(f"{self.description} may be released: the client is deleting its entry")
        if self.time_left() == 0:
            error = LostError(f"{self.description} is lost: {self._end_reason or 'it belongs to the parent process'}")
            error._is_deliberate = self.is_given_up
            raise error

    def enter(self, caller: object) -> None:
        self.check()
        # Tasks share their thread, but one task's block is not nested in that of another.
        owner = running_task() or caller
        if self._block_owner in (owner, caller):
            self._nested_blocks += 1
            return
        if not self._first_entry.acquire(blocking=False):
            raise RuntimeError(f"{self.description} is in use by another thread or task; acquire a new one for each")
        try:
            # A shutdown ends the hold before it reads `entered_by`, so it either sees this block or fails this check.
            self.entered_by = caller
            self.check()
            self._block_owner = owner
        except BaseException:
            self.entered_by = None
            raise

    def leave_nested(self) -> bool:
        """Ends a nested `with` block. Returns False if the block that ends is the outermost one."""
        if self._nested_blocks == 0:
            return False
        self._nested_blocks -= 1
        return True

    def detach(self) -> None:
        if self.is_inherited:
            return
        self.is_given_up |= self.time_left() > 0
        self.is_detached = True
        self._end_reason = self._end_reason or "it was detached"

    def interrupt(self) -> None:
        """Makes the hold appear lost to the application. It is still renewed until its block ends."""
        self.is_interrupted = True
        for wake in self._waiters.copy():
            self.engine.loop.call_soon_threadsafe(wake)

    def end(self, reason: str) -> None:
        self._end_reason = self._end_reason or reason
        if self._renewing is not None and not self._awaits_writes:
            self._renewing.cancel()
        for wake in self._waiters:
            wake()

    def end_from_any_loop(self, reason: str) -> None:
        self._end_reason = self._end_reason or reason
        if not self.engine.loop.is_closed():
            self.engine.loop.call_soon_threadsafe(self.end, reason)

    def note_missing(self, release: Operation) -> None:
        """Records that the release found nothing to delete, so the hold had been lost earlier."""
        # A repeated or late request proves nothing: the first one may have ended the hold, or it may have expired.
        if release.requests_sent != 1 or lease_clock() >= self.valid_until:
            return
        self.is_given_up = False
        self._end_reason = "it was deleted or revoked"

    def release(self) -> asyncio.Task[None]:
        self._awaits_writes |= self.time_left() > 0
        self.end("it was released")
        self.entered_by = None
        if self._releasing is None:
            cleanup = cleanup_for(self.engine, max(self._ttl, self._release_timeout))
            self._releasing = self.engine.start(cleanup, self._release_after_writes)
        return self._releasing

    async def _release_after_writes(self, operation: Operation) -> None:
        try:
            # This runs in a new task, so the writes of tasks that were created before the release have begun.
            for write in list(self.engine.writes):
                write.releases += (operation,)
                while write in self.engine.writes and self.is_kept:
                    self.renew_if_due()
                    stand_in_for_suspended_borrower(self.engine)
                    await operation.pause(_TICK)
                    operation.restart_timeout()
        finally:
            self._awaits_writes = False
            self.end("it was released")
        await self.send_release(operation)

    def release_through(self, engine: Engine) -> None:
        """Releases a hold whose own event loop has stopped, unless a block is still using it."""
        if self.time_left() == 0:
            return
        self._end_reason = "the client was shut down"
        if self.is_owned and self.entered_by is None:
            engine.start(cleanup_for(engine, self._ttl), self.send_release)

    async def wait_lost(self, timeout: float) -> None:
        operation = Operation(self.engine, "cleanup", timeout)
        self._waiters.add(operation.wake)
        try:
            while (left := self.time_left()) > 0 and operation.time_left > 0 and not self.is_interrupted:
                await operation.pause(left)
        finally:
            self._waiters.discard(operation.wake)

    def note_gone(self) -> None:
        """Ends a hold that the servers no longer have, unless the client's own deletion may be the cause."""
        self.is_gone = True
        if not self.deletions:
            self._awaits_writes = False
            self.end_from_any_loop("it has expired or was revoked")

    def warn_if_dropped(self) -> None:
        if self.handle is not None and self.handle() is None:
            self.handle = None
            _logger.warning(
                "the program has no reference to %s, so it stays held until the client is closed; "
                "use a with block, or keep the object and call release()",
                self.description,
            )

    def renew_if_due(self) -> None:
        # A jump in the time of day may be the only sign that a virtual machine was paused.
        age = max(lease_clock() - self._since, time.time() - self._renewed_at)
        if age + _TICK >= self._ttl * RENEW_SHARE and (self._renewing is None or self._renewing.done()):
            operation = Operation(self.engine, "cleanup", self.valid_until - lease_clock())
            self._renewing = self.engine.start(operation, self._renew_with_backup)

    async def _renew_with_backup(self, operation: Operation) -> None:
        """Sends a backup call to the next server if the response is late, and takes the first result (rule 6.1).

        The first call continues meanwhile. If the cluster's disks are slow, no other server responds sooner, and a
        renewal that started again each time would never finish.
        """
        endpoint = self.engine.servers.preferred
        try_timeout = self._ttl * ATTEMPT_SHARE + 2 * endpoint.rtt

        def start_call(limit: float) -> asyncio.Task[None]:
            call = Operation(self.engine, "cleanup", operation.time_left)
            return self.engine.start(call, functools.partial(self._renew, try_timeout=limit))

        calls = [start_call(math.inf)]
        try:
            done, _ = await asyncio.wait(calls, timeout=try_timeout)
            if not done:
                self.engine.servers.leave(endpoint)
                calls.append(start_call(try_timeout))
                await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for call in calls:
                call.cancel()

    async def _renew(self, operation: Operation, try_timeout: float) -> None:
        since = lease_clock()
        renewed_at = time.time()
        ttl = await self.send_renewal(operation, try_timeout)
        if ttl == 0:
            self.note_gone()
        elif self.is_kept:
            # In this order, `time_left` never combines the new start with the old TTL.
            self._ttl = ttl
            self._since = since
            self._renewed_at = renewed_at


def cleanup_for(engine: Engine, ttl: float) -> Operation:
    """Returns an operation that keeps trying to release a lease or lock until that would expire anyway."""
    return Operation(engine, "cleanup", max(ttl, engine.cluster.timeout), outlives_cancel=True)


class Keeper:
    """Renews all holds of one engine with a single timer."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self._holds: set[Hold] = set()
        #: The holds that a shutdown has ended. Overlapping shutdowns all wait for them.
        self._draining: set[Hold] = set()
        #: The holds whose own `with` block has called a shutdown.
        self._calling: set[Hold] = set()
        #: The holds of stopped event loops, which a shutdown releases on this loop.
        self.stranded: list[Hold] = []
        self._timer: asyncio.TimerHandle | None = None
        self._closing: asyncio.Task[None] | None = None

    def add(self, hold: Hold) -> None:
        self._holds.add(hold)
        # Connecting now saves the first renewal several round trips.
        self.engine.servers.connection(self.engine.servers.preferred, "renewals")
        if self._timer is None:
            self._timer = call_later(_TICK, self._tick)

    @property
    def has_running_leader(self) -> bool:
        return any(hold.is_for_leader and not hold.has_exited for hold in self.valid_holds())

    def valid_holds(self) -> list[Hold]:
        return [hold for hold in list(self._holds) if hold.time_left() > 0]

    def _tick(self) -> None:
        for hold in list(self._holds):
            if hold.time_left() == 0:
                hold.end("it could not be renewed in time")
                self._holds.remove(hold)
            elif hold.has_exited:
                hold.release()
            else:
                hold.warn_if_dropped()
                hold.renew_if_due()
        self._timer = call_later(_TICK, self._tick) if self._holds else None

    async def close(self) -> None:
        """Closes the engine, and leaves the holds to expire (rule 8.3)."""
        for hold in self._holds:
            hold.end("the client is closed")
        self._draining.clear()
        await self.engine.close()

    async def shut_down(self, timeout: float, callers: list[object]) -> None:
        """Lets calls finish, releases the holds and closes the engine (rule 8.4)."""
        deadline = time.monotonic() + timeout
        self.engine.stop("wait")
        for hold in self._holds:
            if hold.is_for_leader:
                hold.interrupt()
        closes_later = False
        try:
            await wait_until(lambda: self._have_calls_ended(callers), deadline)
            for hold in self._holds:
                if hold.time_left() > 0:
                    if not hold.is_interrupted:
                        hold.end("the client was shut down")
                    self._draining.add(hold)
            for hold in self.stranded:
                hold.release_through(self.engine)
            own = {hold for hold in self._draining if hold.entered_by is not None and hold.entered_by in callers}
            self._calling |= own
            # Two blocks that both shut down the client must not wait for each other.
            await wait_until(lambda: self._drain(excluded=self._calling if own else ()), deadline)
            if (own or self.engine.updates) and time.monotonic() < deadline:
                # The caller's own blocks and updates can end only after this call, and still need a connection.
                if not self.has_running_leader and not self.engine.updates:
                    self.engine.stop("call")
                self._closing = self._closing or spawn(self._close_after_blocks(deadline))
                closes_later = True
        finally:
            if not closes_later:
                await self.close()

    def _have_calls_ended(self, callers: list[object]) -> bool:
        stand_in_for_suspended_borrower(self.engine)
        if any(caller not in callers for caller in self.engine.updates.copy().values()):
            return False
        return all(operation.kind != "call" for operation in self.engine.operations.copy())

    def _drain(self, excluded: Container[Hold] = ()) -> bool:
        """Releases the holds that no block is using. Returns True if there is nothing left to wait for."""
        for hold in [hold for hold in self._draining if hold.entered_by is None or hold.has_exited]:
            self._draining.remove(hold)
            if hold.is_owned and not hold.is_detached:
                hold.release()
        return self.engine.is_idle and all(hold in excluded for hold in self._draining)

    async def _close_after_blocks(self, deadline: float) -> None:
        try:
            await wait_until(lambda: self._drain() and not self.engine.updates, deadline)
        finally:
            await self.close()
