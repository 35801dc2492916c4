"""Leases and locks, which are renewed automatically until they are released."""

from __future__ import annotations

import contextlib
import math
import os
import threading
import time
from typing import TypeVar

from ._errors import Error, LostError, TakenError, refusal
from ._servers import PAUSE, Servers
from .gen import kv
from .gen.kv import KvStatus, KvV1Client

Self = TypeVar("Self", bound="_Kept")

# Renewing after a third leaves time for a lost answer.
_RENEW_PART = 1 / 3
# It counts as lost a little before the servers may give it away, because clocks drift.
_MARGIN_PART = 1 / 20
# If a server hangs, there must be time to ask another one.
_TRY_PART = 1 / 5
_WAIT_PART = 2 / 5
_WAIT_MAX = 20
# Timers stand still while the machine sleeps, so none runs for longer.
_LOOK = 0.5
_LAST_WORD = 2


def _now() -> float:
    """Where there is one, by the clock that goes on while the machine sleeps."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return time.monotonic() if clock is None else time.clock_gettime(clock)


class _Kept:
    """Whether it is held follows from the clock alone, whatever the thread that renews it is doing."""

    def __init__(self, servers: Servers, what: str, since: float, ttl: float) -> None:
        self._servers, self._what = servers, what
        self._since, self._ttl = since, ttl
        self._guard = threading.RLock()
        self._ended = threading.Event()
        self._why = ""
        self._is_released = False
        self._pid = os.getpid()
        threading.Thread(target=self._keep, name=f"sundial: {what}", daemon=True).start()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        """Raises LostError if the lock or lease was lost inside the block, unless the block raised an exception."""
        try:
            if kind is None and not self._is_released:
                self.check()
        finally:
            self.release()

    @property
    def held(self) -> bool:
        """True while the lock or lease is certain to be held. Once False, it never becomes True again."""
        return self._left() > 0

    def check(self) -> None:
        """Raises LostError unless the lock or lease is still held."""
        if not self.held:
            raise LostError(f"{self._what} is lost: {self._why or 'it belongs to the parent process'}")

    def wait_lost(self, timeout: float = math.inf) -> bool:
        """Waits up to `timeout` seconds for the lock or lease to be lost. Returns True if it is no longer held."""
        deadline = time.monotonic() + timeout
        while (pause := min(self._left(), deadline - time.monotonic(), _LOOK)) > 0:
            self._ended.wait(pause)
        return not self.held

    def release(self) -> None:
        """Releases the lock or revokes the lease. If no server responds, it expires after its TTL."""
        # A forked child leaves its parent's `with` blocks, too.
        if self._pid != os.getpid():
            return
        self._end("it was released")
        if not self._is_released:
            self._is_released = True
            with contextlib.suppress(Error):
                self._give_back()

    def _end(self, why: str) -> None:
        with self._guard:
            self._why = self._why or why
        self._ended.set()

    def _left(self) -> float:
        if self._pid != os.getpid():
            return 0
        with self._guard:
            left = self._since + self._ttl * (1 - _MARGIN_PART) - _now()
            if left <= 0 or self._servers.is_closed:
                self._end("it could not be renewed in time" if left <= 0 else "the client is closed")
            return 0 if self._why else left

    def _keep(self) -> None:
        renewed_at = time.time()
        while not self.wait_lost(min(_LOOK, self._since + self._ttl * _RENEW_PART - _now())):
            since, at = _now(), time.time()
            # A step of the time of day may be the only sign that a virtual machine was paused.
            if max(since - self._since, at - renewed_at) < self._ttl * _RENEW_PART:
                continue
            try:
                ttl = self._renew(min(max(self._left(), PAUSE), 10), self._ttl * _TRY_PART)
            except Error:
                self.wait_lost(PAUSE)
                continue
            with self._guard:
                if ttl == 0:
                    self._end("it has expired or was revoked")
                elif self.held:
                    self._since, self._ttl, renewed_at = since, ttl, at

    def _renew(self, timeout: float, try_timeout: float) -> float:
        """The seconds that it lasts, counted from before the call; 0: it is gone."""
        raise NotImplementedError

    def _give_back(self) -> None:
        raise NotImplementedError


class Lease(_Kept):
    """A lease, which is renewed automatically. Its keys are deleted when it expires or is released."""

    def __init__(self, servers: Servers, lease_id: bytes, since: float, ttl: float) -> None:
        self.id = lease_id
        super().__init__(servers, f"the lease {lease_id.hex()}", since, ttl)

    def _renew(self, timeout: float, try_timeout: float) -> float:
        args = kv.KvLeaseRenewArgs([self.id])
        result = self._servers.call(KvV1Client.lease_renew, args, timeout, try_timeout=try_timeout).result
        if result.ok is None:
            raise refusal(result)
        return result.ok.ttl_ms[0] / 1000

    def _give_back(self) -> None:
        self._servers.call(KvV1Client.lease_revoke, kv.KvLeaseRevokeArgs([self.id], False))


class Lock(_Kept):
    """A held lock, which is renewed automatically until it is released.

    A paused process may resume without knowing that it has lost the lock. The protected resource must therefore
    reject any fencing token (`ticket`) lower than the highest it has seen. To protect keys in this store, make
    each transaction check that the key `place` exists.
    """

    def __init__(self, servers: Servers, ok: kv.KvLockOk, since: float) -> None:
        self.place, self.ticket = ok.place, ok.ticket
        super().__init__(servers, f"the lock at {ok.place!r}", since, ok.valid_ms / 1000)

    def _renew(self, timeout: float, try_timeout: float) -> float:
        ok = _ask(self._servers, self.place, 0, timeout, try_timeout)
        return 0 if ok is None else ok.valid_ms / 1000

    def _give_back(self) -> None:
        _leave(self._servers, self.place, None)


def grant(servers: Servers, ttl: float, ends_with_keys: bool, timeout: float | None) -> bytes:
    # A gateway to etcd ignores the first bit.
    lease_id = (int.from_bytes(os.urandom(8), "big") >> 1).to_bytes(8, "big")
    args = kv.KvLeaseGrantArgs(lease_id, round(ttl * 1000), ends_with_keys)
    result = servers.call(KvV1Client.lease_grant, args, timeout).result
    if result.status != KvStatus.KV_OK:
        raise refusal(result)
    return lease_id


def revoke_unused(servers: Servers, lease_id: bytes) -> None:
    with contextlib.suppress(Error):
        servers.call(KvV1Client.lease_revoke, kv.KvLeaseRevokeArgs([lease_id], False), _LAST_WORD)


def take_lease(servers: Servers, ttl: float, timeout: float | None) -> Lease:
    since = _now()
    return Lease(servers, grant(servers, ttl, False, timeout), since, ttl)


def take_lock(servers: Servers, name: bytes, value: bytes, ttl: float, wait: float) -> Lock:
    if not wait >= 0:
        raise ValueError(f"wait must not be negative; got {wait}")
    deadline = time.monotonic() + wait
    taken = TakenError(f"somebody else holds the lock {name!r}")
    args = kv.KvLockArgs(b"", 0, name, value, round(ttl * 1000), wait == 0)
    ok: kv.KvLockOk | None = None
    since = 0.0

    def step() -> kv.KvLockOk | None:
        """Asks for the turn; or joins the queue, also after being away for so long that the place is lost."""
        nonlocal since
        since = _now()
        if ok is not None:
            patience = max(0, min(_WAIT_MAX, ttl * _WAIT_PART, deadline - time.monotonic()))
            return _ask(servers, ok.place, patience, None, ttl * _TRY_PART)
        result = servers.write(KvV1Client.lock, args, None).result
        if result.status not in (KvStatus.KV_OK, KvStatus.KV_GONE):
            raise taken if result.status == KvStatus.KV_CONFLICT else refusal(result)
        return result.ok

    try:
        while True:
            was_waiting, ok = ok is not None, servers.outlast(step, deadline)
            if ok is None:
                continue
            # An answer that took long would give a lock that is about to be lost.
            if ok.held and _now() - since < ok.valid_ms / 2000:
                return Lock(servers, ok, since)
            if not ok.held and time.monotonic() >= deadline:
                raise taken
            # A server with too many waiters answers at once.
            if was_waiting and _now() - since < PAUSE:
                time.sleep(PAUSE)
    except BaseException:
        if ok is not None:
            with contextlib.suppress(Error):
                _leave(servers, ok.place, _LAST_WORD)
        raise


def _ask(servers: Servers, place: bytes, wait: float, timeout: float | None, try_timeout: float) -> kv.KvLockOk | None:
    """Renews a place, and says whether it is first. None: it is lost."""
    args = kv.KvLockWaitArgs(place, math.ceil(wait * 1000))
    result = servers.call(KvV1Client.lock_wait, args, timeout, wait=wait, try_timeout=try_timeout).result
    if result.status not in (KvStatus.KV_OK, KvStatus.KV_GONE):
        raise refusal(result)
    return result.ok


def _leave(servers: Servers, place: bytes, timeout: float | None) -> None:
    servers.write(KvV1Client.delete, kv.KvDeleteArgs(b"", 0, place, kv.KvCondition(kv.KvWhen.KV_ALWAYS)), timeout)
