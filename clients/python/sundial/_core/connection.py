"""A connection that carries many calls at once."""

from __future__ import annotations

import asyncio
import math
import ssl
import time
from collections import OrderedDict
from collections.abc import Callable
from typing import cast

from .. import _rpc_messages as messages
from .. import xdr
from .._rpc_messages import RpcError
from .._sockets import Target
from ..gen import kv
from . import procedures
from .cluster import other_cluster_failure
from .endpoint import Endpoint
from .liveness import Liveness
from .loan import Loan, Request
from .tasks import call_later, spawn
from .tls import Tls

# A server reads 1,024 calls per connection at a time.
_CALLS_IN_FLIGHT_MAX = 1000
_BYTES_IN_FLIGHT_MAX = 8 << 20
# More data than this can take noticeably longer than a round trip.
_BULK_BYTES = 16 << 10


class Attempt:
    """One request and its outcome.

    `encode` is called when the request is about to be sent. It returns the arguments, or None to send nothing.
    """

    __slots__ = ("encode", "on_done", "outcome", "procedure", "xid")

    def __init__(
        self, procedure: int, encode: Callable[[], bytes | bytearray | None], on_done: Callable[[], object]
    ) -> None:
        self.procedure = procedure
        self.encode = encode
        self.on_done = on_done
        #: None until the request is sent.
        self.xid: int | None = None
        self.outcome: xdr.Reader | RpcError | None = None

    def finish(self, outcome: xdr.Reader | RpcError) -> None:
        self.outcome = outcome
        self.on_done()

    def reply(self) -> xdr.Reader:
        if isinstance(self.outcome, xdr.Reader):
            return self.outcome
        failure = self.outcome or RpcError("TIMEOUT", "nothing was sent" if self.xid is None else "no response")
        raise RpcError(failure.code, failure.args[1], self.xid is not None)


class Connection(asyncio.Protocol):
    """Starts to connect when it is created, independently of any call. Once closed, it stays closed.

    Attempts wait in a queue until the server's cluster id is confirmed, while too many calls are in flight, and
    while the connection is lent.
    """

    def __init__(
        self, endpoint: Endpoint, on_timeout: Callable[[], None], on_silence: Callable[[Connection], None]
    ) -> None:
        self._endpoint = endpoint
        self._on_timeout = on_timeout
        self._on_silence = on_silence
        #: The server's id in its cluster. It is 0 for a gateway, and until the connection is ready.
        self.server_id = 0
        #: The id of the server's cluster. It is 0 until the connection is ready.
        self.cluster_id = 0
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._tls: Tls | None = None
        self.loan: Loan[Connection] | None = None
        #: None until the connection is ready for calls.
        self._liveness: Liveness | None = None
        self._records = messages.RecordReader()
        self._output: list[bytes] = []
        self._queued: OrderedDict[Attempt, None] = OrderedDict()
        self._sent: dict[int, Attempt] = {}
        #: The size and end offset of each request without a reply, including those that were withdrawn.
        self._in_flight: dict[int, tuple[int, int]] = {}
        self._bytes_in_flight = 0
        self._bytes_sent = 0
        self._bytes_confirmed = 0
        self._bulk_moved_at = -math.inf
        self._xid = 0
        self._handshake_timer: asyncio.TimerHandle | None = None
        self._target: Target | None = None
        #: False once new calls must use another connection.
        self.accepts_calls = True
        #: Whether the server has denied a call on this connection.
        self.was_denied = False
        self.is_closed = False
        self._opening = spawn(self._open())
        self._opening.add_done_callback(self._close_unless_ready)

    @property
    def is_available(self) -> bool:
        return self.accepts_calls and self.loan is None

    @property
    def load(self) -> int:
        return len(self._queued) + len(self._in_flight)

    @property
    def has_calls(self) -> bool:
        return bool(self._sent)

    @property
    def unconfirmed_bytes(self) -> int:
        """The bytes that were sent after the last request that has a reply."""
        return self._bytes_sent - self._bytes_confirmed

    @property
    def transferred_at(self) -> float:
        """The last time at which a large request or reply was on its way."""
        return time.monotonic() if self.unconfirmed_bytes > _BULK_BYTES else self._bulk_moved_at

    def submit(self, attempt: Attempt, *, goes_first: bool = False) -> None:
        self._queued[attempt] = None
        if goes_first:
            self._queued.move_to_end(attempt, last=False)
        if self.loan is not None:
            self.loan.recall()
        self._send_queued()

    def lend(self) -> Loan[Connection] | None:
        """Stops using the socket until the loan ends. Returns None unless the connection is ready and idle."""
        is_ready = self._liveness is not None and self.accepts_calls and self.cluster_id == self._endpoint.cluster.id
        if self._transport is None or not is_ready or self.load or not self._records.is_empty:
            return None
        self.loan = Loan(self, self._endpoint, self._transport.get_extra_info("socket"), self._tls, self._xid)
        self._transport.pause_reading()
        return self.loan

    def adopt(self, attempt: Attempt, request: Request) -> None:
        """Makes a request that a borrower has sent an attempt of this connection."""
        attempt.xid = request.xid
        if self.is_closed or self._transport is None or request.xid is None:
            attempt.finish(RpcError("CLOSED"))
            return
        self._track(attempt, request.xid, messages.call_length(request.args), time.monotonic() - request.began)
        self._transport.write(request.unsent)

    def take_back(self, loan: Loan[Connection]) -> None:
        self.loan = None
        self._xid = loan.xid
        if self.is_closed or self._transport is None:
            return
        self._transport.resume_reading()
        if received := loan.unprocessed_input():
            self._receive(received)
        if loan.failure is not None:
            self._fail(loan.failure)
        self._send_queued()

    def withdraw(self, attempt: Attempt) -> None:
        """Ensures that the request is not sent any more, or that its reply is discarded."""
        if attempt.xid is None:
            self._queued.pop(attempt, None)
        else:
            self._sent.pop(attempt.xid, None)
        self._close_if_drained()

    def leave_address(self) -> None:
        """Moves new calls to another server of the same host name, if any. Calls in flight can still finish."""
        if self.accepts_calls and self._target is not None and self._endpoint.host.has_several_servers:
            self.retire()

    def retire(self) -> None:
        """Closes the connection once its calls have finished."""
        self._stop_accepting_calls()
        self._close_if_drained()

    def _stop_accepting_calls(self) -> None:
        if self.accepts_calls and self._target is not None:
            self._endpoint.host.avoid(self._target)
        self.accepts_calls = False

    def _close_if_drained(self) -> None:
        if not self.accepts_calls and not self._sent and not self._queued:
            self.close(RpcError("CLOSED"))

    def ping(self) -> None:
        began = time.monotonic()
        is_behind_data = self.unconfirmed_bytes > _BULK_BYTES

        def measure() -> None:
            if not is_behind_data and not self.is_closed:
                self._endpoint.record_rtt(time.monotonic() - began)

        self._send(Attempt(procedures.NULL, bytes, measure))

    def inquire(self) -> None:
        if self.server_id != 0:
            self._on_silence(self)

    def close(self, failure: RpcError) -> None:
        if self.is_closed:
            return
        self.is_closed = True
        self._stop_accepting_calls()
        self._opening.cancel()
        if self.loan is not None:
            self.loan.recall()
        if self._liveness is not None:
            self._liveness.stop()
        if self._transport is not None:
            self._transport.abort()
        if failure.code == "TIMEOUT":
            self._on_timeout()
        for attempt in [*self._sent.values(), *self._queued]:
            attempt.finish(failure)
        self._sent.clear()
        self._queued.clear()

    async def wait_closed(self) -> None:
        probing = self._liveness and self._liveness.probing
        await asyncio.wait([self._opening, probing] if probing else [self._opening])

    async def _open(self) -> None:
        # An eager task factory would otherwise run this inside the constructor.
        await asyncio.sleep(0)
        try:
            sock, target = await self._endpoint.connect()
            self._target = target
            self._tls = await self._endpoint.secure(sock, self._restart_handshake_timer)
            await self._loop.create_connection(lambda: self, sock=sock)
            self._restart_handshake_timer()
            await self._confirm_cluster()
        except RpcError as error:
            self.close(error)
        except Exception as error:
            self.close(messages.socket_failure(error, "CONNECT_FAILED", False))
        else:
            self._liveness = Liveness(self, self._endpoint, target)
            self._send_queued()
        finally:
            self._stop_handshake_timer()

    def _restart_handshake_timer(self) -> None:
        self._stop_handshake_timer()
        timeout = 2 + 2 * self._endpoint.rtt
        self._handshake_timer = call_later(timeout, self.close, RpcError("TIMEOUT", "the server hangs"))

    def _stop_handshake_timer(self) -> None:
        if self._handshake_timer is not None:
            self._handshake_timer.cancel()

    def _close_unless_ready(self, _: object) -> None:
        """Handles an application that cancels all tasks, as `asyncio.run` does at its end."""
        if self._liveness is None:
            self.close(RpcError("CONNECT_FAILED", "connecting was cancelled"))

    async def _confirm_cluster(self) -> None:
        began = time.monotonic()
        done = asyncio.Event()
        attempt = Attempt(procedures.STATUS, bytes, done.set)
        self._send(attempt)
        await done.wait()
        header = messages.read_result(attempt.reply(), kv.read_kv_status_res).header
        self._endpoint.record_rtt(time.monotonic() - began)
        if header.cluster == 0:
            raise RpcError("KV_UNAVAILABLE", "the server has not joined a cluster yet")
        self._endpoint.cluster.has_reached_server = True
        if self._endpoint.cluster.is_other(header.cluster):
            raise other_cluster_failure()
        self.cluster_id = header.cluster
        self.server_id = header.server

    def _reject_queued(self) -> None:
        """Gives up a connection that was opened before the client was bound to a different cluster."""
        while self._queued:
            attempt, _ = self._queued.popitem(last=False)
            attempt.finish(other_cluster_failure())
        self.retire()

    def _send_queued(self) -> None:
        if self._queued and self._endpoint.cluster.is_other(self.cluster_id):
            self._reject_queued()
        while (
            self._queued
            and self._liveness is not None
            and self.loan is None
            and len(self._in_flight) < _CALLS_IN_FLIGHT_MAX
            and self._bytes_in_flight < _BYTES_IN_FLIGHT_MAX
        ):
            attempt, _ = self._queued.popitem(last=False)
            self._send(attempt)

    def _send(self, attempt: Attempt) -> None:
        if (args := attempt.encode()) is None:
            return
        attempt.xid = self._xid = (self._xid + 1) & 0xFFFF_FFFF
        record = messages.encode_call(self._xid, kv.KV_PROGRAM, kv.KV_V1, attempt.procedure, args)
        self._track(attempt, self._xid, len(record), 0)
        self._output.append(record)
        # A single call is written immediately. Concurrent calls share one write per iteration of the event loop.
        if len(self._sent) == 1:
            self._flush()
        elif len(self._output) == 1:
            self._loop.call_soon(self._flush)

    def _track(self, attempt: Attempt, xid: int, size: int, seconds_ago: float) -> None:
        if self._liveness is not None:
            self._liveness.note_sent(seconds_ago)
        self._bytes_sent += size
        self._bytes_in_flight += size
        self._in_flight[xid] = (size, self._bytes_sent)
        self._sent[xid] = attempt

    def _flush(self) -> None:
        if self._output and self._transport is not None and not self._transport.is_closing():
            data = b"".join(self._output)
            try:
                self._transport.write(data if self._tls is None else self._tls.encrypt(data))
            except ssl.SSLError as error:
                self._fail(error)
        self._output.clear()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def connection_lost(self, error: Exception | None) -> None:
        self._transport = None
        self._fail(error or ConnectionError("the connection was closed"))

    def _fail(self, error: Exception) -> None:
        self.close(messages.socket_failure(error, "CONNECTION_LOST", True))

    def data_received(self, data: bytes) -> None:
        try:
            self._receive(data if self._tls is None else self._tls.decrypt(data))
        except ssl.SSLError as error:
            self._fail(error)

    def _receive(self, data: bytes) -> None:
        now = self._endpoint.received_at = time.monotonic()
        if self._liveness is not None:
            self._liveness.received()
        was_uploading = self.unconfirmed_bytes > _BULK_BYTES
        self._records.feed(data)
        try:
            while (record := self._records.take()) is not None:
                self._dispatch(xdr.Reader(record))
        except (RpcError, xdr.XdrError) as error:
            self.close(RpcError("BAD_REPLY", error.args[1]))
        if was_uploading or not self._records.is_empty:
            self._bulk_moved_at = now
        self._send_queued()
        self._close_if_drained()

    def _dispatch(self, reply: xdr.Reader) -> None:
        xid = reply.uint32()
        if reply.uint32() != messages.REPLY or xid not in self._in_flight:
            return
        size, end = self._in_flight.pop(xid)
        self._bytes_in_flight -= size
        self._bytes_confirmed = max(self._bytes_confirmed, end)
        if (attempt := self._sent.pop(xid, None)) is not None:
            attempt.finish(reply)
