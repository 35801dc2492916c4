"""Takes a call to an answer: at whichever server gives one, and a write exactly once."""

from __future__ import annotations

import itertools
import math
import os
import random
import ssl
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Protocol, TypeVar

from ._errors import (
    ClosedError,
    DeniedError,
    Error,
    OtherClusterError,
    Result,
    UnavailableError,
    UncertainError,
    refusal,
)
from .gen.kv import KV_PROGRAM, KV_SESSION_MIN_MS, KV_SESSION_SIZE, KV_V1, KvHeader, KvStatus, KvTxnResult, KvV1Client
from .oncrpc import Connection, RpcError, connect, parse_address


class Answer(Protocol):
    @property
    def header(self) -> KvHeader: ...
    @property
    def result(self) -> Result: ...


class InSession(Protocol):
    session: bytes
    sequence: int


T = TypeVar("T")
Args = TypeVar("Args")
WriteArgs = TypeVar("WriteArgs", bound=InSession)
Res = TypeVar("Res", bound=Answer)

PAUSE = 0.2
_SESSION_SECONDS = KV_SESSION_MIN_MS / 1000
_TIMEOUT_MAX = 240
# The first try leaves time for another at the next server, however short the time for all is.
_FIRST_TRY_SHARE = 0.7
_ASK_ELSEWHERE = (KvStatus.KV_UNAVAILABLE, KvStatus.KV_BUSY, KvStatus.KV_UNCERTAIN)
_SESSION_LOST = (KvStatus.KV_SESSION_EXPIRED, KvStatus.KV_SEQUENCE_OLD)
# These do not say what became of an earlier try.
_UNSETTLED = (KvStatus.KV_TOO_LARGE, KvStatus.KV_NO_SPACE, *_SESSION_LOST)
_DENIALS = {
    "AUTH_TOOWEAK": "permission denied, or the servers require a client certificate (certs=)",
    "AUTH_BADCRED": "the certificate was revoked",
}
_PASSING = {"CONNECT_FAILED", "CONNECTION_LOST", "TIMEOUT", "NOT_REGISTERED", "SYSTEM_ERR"}
_PASSING |= {status.name for status in _ASK_ELSEWHERE + _UNSETTLED}


def tls_context(directory: Path) -> ssl.SSLContext:
    """Of the files that `kv_client cert client` makes, or those of a Kubernetes secret."""
    name = "tls" if (directory / "tls.crt").exists() and not (directory / "client.crt").exists() else "client"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    try:
        context.load_verify_locations(directory / "ca.crt")
        context.load_cert_chain(directory / f"{name}.crt", directory / f"{name}.key")
    except OSError as error:
        raise ValueError(f"{directory} must have ca.crt, {name}.crt and {name}.key: {error}") from error
    return context


def _checked(timeout: float) -> float:
    if not 0 < timeout <= _TIMEOUT_MAX:
        raise ValueError(f"a timeout must be greater than 0 and at most {_TIMEOUT_MAX} seconds; got {timeout}")
    return timeout


class Servers:
    """A call has a connection to itself while it is under way, and a write a session."""

    def __init__(self, addresses: Sequence[str], certs: Path | None, timeout: float, try_timeout: float) -> None:
        if isinstance(addresses, str) or not addresses:
            raise ValueError('servers must be a list of at least one address, such as ["localhost:9001"]')
        for address in addresses:
            if parse_address(address)[1] == 0 and not address.startswith("unix:"):
                raise ValueError(f"{address!r} has no port")
        if certs is not None:
            tls_context(certs)
        self._addresses = list(dict.fromkeys(addresses))
        self._certs = certs
        self._timeout, self._try_timeout = _checked(timeout), _checked(try_timeout)
        self._preferred = 0
        #: That of the first answer. An address can come to belong to another one.
        self.cluster = 0
        self.is_closed = False
        self._begin()

    def _begin(self) -> None:
        self._guard = threading.RLock()
        # Weak, since a KeyboardInterrupt can lose a connection between any two lines.
        self._open: weakref.WeakSet[Connection] = weakref.WeakSet()
        self._idle: dict[str, list[Connection]] = {address: [] for address in self._addresses}
        # Each with its last sequence, and the time of day when that was drawn.
        self._sessions: list[tuple[bytes, int, float]] = []
        # Last, or another thread of a forked child could take a session of the parent.
        self._pid = os.getpid()

    def _own(self) -> threading.RLock:
        # After fork(), the child's writes would be taken for repetitions of its parent's.
        if self._pid != os.getpid():
            self._begin()
        return self._guard

    def close(self) -> None:
        with self._own():
            self.is_closed = True
            connections = list(self._open)
        for connection in connections:
            connection.close()

    def write(
        self, method: Callable[[KvV1Client, WriteArgs, float], Res], args: WriteArgs, timeout: float | None
    ) -> Res:
        """Fills in the session and the sequence, see idl/kv.x."""
        while True:
            now = time.time()
            with self._own():
                if not self._sessions or now - self._sessions[-1][2] >= _SESSION_SECONDS:
                    self._sessions = [(os.urandom(KV_SESSION_SIZE), 0, now)]
                args.session, last, _ = self._sessions.pop()
            args.sequence = last + 1
            # A first write that was given up may still open its session at any time.
            is_usable = last > 0
            try:
                res = self.call(method, args, timeout, is_write=True)
                is_usable = res.result.status not in _SESSION_LOST
            finally:
                if is_usable:
                    with self._guard:
                        self._sessions.append((args.session, args.sequence, now))
            if is_usable or last == 0:
                return res

    def call(
        self,
        method: Callable[[KvV1Client, Args, float], Res],
        args: Args,
        timeout: float | None = None,
        *,
        is_write: bool = False,
        wait: float = 0,
        try_timeout: float = math.inf,
    ) -> Res:
        """Asks one server after the other, in rounds, until one says what became of the call.

        `wait` is how long the arguments ask a server to wait; it is added to the time-outs.
        """
        timeout = self._timeout if timeout is None else _checked(timeout)
        count, first = len(self._addresses), self._preferred
        patience = min(try_timeout, self._try_timeout, timeout * (_FIRST_TRY_SHARE if count > 1 else 1))
        deadline, began_at = time.monotonic() + timeout + wait, time.time()
        failures: dict[str, RpcError] = {}
        is_uncertain, no_majority = False, 0.0
        for tries in itertools.count(1):
            at = (first + tries - 1) % count
            address, began = self._addresses[at], time.monotonic()
            try:
                res = self._try(address, method, args, min(began + patience + wait, deadline))
                status = res.result.status
                if status not in _ASK_ELSEWHERE and not (is_uncertain and status in _UNSETTLED):
                    self._preferred = at
                    return res
                if status == KvStatus.KV_UNAVAILABLE:
                    no_majority = max(no_majority, time.monotonic() - began)
                failure = RpcError(status.name, res.result.message, status == KvStatus.KV_UNCERTAIN)
            except RpcError as error:
                failure = error
            is_uncertain |= is_write and failure.may_have_run
            # A try that was cut short says less than the one before it.
            if time.monotonic() < deadline or address not in failures:
                failures[address] = failure
            # This call may end before it has got past the servers that hang; the next one goes on from here.
            if self._preferred == at and (tries == 1 or time.monotonic() < deadline):
                self._preferred = (at + 1) % count
            codes = {one.code for one in failures.values()}
            if len(failures) == count and (codes.isdisjoint(_PASSING) or not codes.isdisjoint(_DENIALS)):
                break
            if tries % count == 0:
                patience = min(2 * patience, timeout)
                pause = min(0.4, 0.025 * 2 ** min(tries // count, 4)) * random.uniform(0.5, 1)
                time.sleep(max(0, min(pause, deadline - time.monotonic())))
            # Without the time to hear "no majority" again, a write that was not applied would become uncertain.
            needed = no_majority if is_write and not is_uncertain and tries % count == 0 else 0
            if self.is_closed or deadline - time.monotonic() <= needed:
                break
            # The servers forget a session. The time of day also passes while this machine sleeps.
            if is_uncertain and time.time() - began_at >= _SESSION_SECONDS:
                break
        raise self._no_answer(failures, is_uncertain) from failure

    def outlast(self, call: Callable[[], T], deadline: float = math.inf) -> T:
        """Calls through an outage; but not before the first answer, since the addresses may be wrong."""
        while True:
            try:
                return call()
            except (UnavailableError, UncertainError) as error:
                is_lasting = isinstance(error, UnavailableError) and error.is_lasting
                if is_lasting or self.cluster == 0 or time.monotonic() >= deadline:
                    raise
            time.sleep(PAUSE)

    def _no_answer(self, failures: dict[str, RpcError], is_uncertain: bool) -> Error:
        why = "; ".join(f"{address}: {failure}" for address, failure in failures.items())
        codes = {failure.code for failure in failures.values()}
        if is_uncertain:
            return UncertainError(f"the write may or may not have been applied ({why})")
        if self.is_closed:
            return ClosedError("the client is closed")
        for denial in codes & _DENIALS.keys():
            return DeniedError(_DENIALS[denial])
        if "TOO_LARGE" in codes:
            return refusal(KvTxnResult(KvStatus.KV_TOO_LARGE, message=why))
        if "OTHER_CLUSTER" in codes and not any(code.startswith("KV_") for code in codes):
            return OtherClusterError(why)
        error = UnavailableError(f"no server is available ({why})")
        error.is_lasting = codes.isdisjoint(_PASSING)
        return error

    def _try(self, address: str, method: Callable[[KvV1Client, Args, float], Res], args: Args, deadline: float) -> Res:
        connection = self._take(address) or self._connect(address, deadline)
        try:
            res = method(KvV1Client(connection), args, deadline - time.monotonic())
            self._require_cluster(res.header.cluster)
        except BaseException as error:
            connection.close()
            # If a firewall has forgotten this one, then the idle ones too, and each would cost a try.
            if isinstance(error, RpcError) and error.code == "TIMEOUT":
                with self._guard:
                    idle, self._idle[address] = self._idle[address], []
                for other in idle:
                    other.close()
            raise
        with self._guard:
            self._idle[address].append(connection)
        return res

    def _take(self, address: str) -> Connection | None:
        with self._own():
            if self.is_closed:
                raise RpcError("CLOSED")
            idle = self._idle[address]
            while idle:
                connection = idle.pop()
                if connection.is_open():
                    return connection
        return None

    def _connect(self, address: str, deadline: float) -> Connection:
        """No write goes over a connection before it is known which cluster answers there."""
        try:
            tls = None if self._certs is None else tls_context(self._certs)
        except ValueError as error:
            raise RpcError("TLS_FAILED", error) from error
        connection = None
        try:
            connection = connect(address, KV_PROGRAM, KV_V1, tls=tls, timeout=max(deadline - time.monotonic(), 1e-3))
            with self._guard:
                self._open.add(connection)
                if self.is_closed:
                    raise RpcError("CLOSED")
            cluster = KvV1Client(connection).status(deadline - time.monotonic()).header.cluster
            if cluster == 0:
                raise RpcError("KV_UNAVAILABLE", "the server has not joined a cluster yet")
            self._require_cluster(cluster)
            return connection
        except RpcError as error:
            if connection is not None:
                connection.close()
            error.may_have_run = False
            raise

    def _require_cluster(self, cluster: int) -> None:
        if cluster not in (0, self.cluster):
            with self._guard:
                self.cluster = self.cluster or cluster
            if cluster != self.cluster:
                raise RpcError(
                    "OTHER_CLUSTER",
                    "the server's cluster id has changed; create a new client to use that cluster",
                )
