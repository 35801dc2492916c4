"""The handshakes of a new connection: TCP, TLS, and the request for the server's cluster id (rules 1.3 and 2.1)."""

import asyncio
import socket
import time
from dataclasses import dataclass
from typing import Protocol

from .. import _rpc_messages as messages
from .. import xdr
from .._rpc_messages import RpcError
from .._sockets import Target
from ..gen import kv
from . import procedures
from .cluster import other_cluster_failure
from .endpoint import Endpoint
from .helper_thread import HelperThread
from .loop_delay import LoopDelay, RoundTripTimer
from .tasks import call_from_thread, spawn
from .tls import Tls

#: The transaction id of the last request of the handshakes.
STATUS_XID = 1
# In seconds. How much longer a silent new connection stays open, in case the server is just slow.
_SLOW_CONNECT_TIMEOUT = 15

# A server rejects a certificate by closing the connection, but so does a server that stops (rule 9.6).
_REJECTION_HINT = (
    "right after the TLS handshake; the server may not accept the client's certificate, and its log has the reason"
)


@dataclass
class Link:
    """A socket that is ready for calls."""

    sock: socket.socket
    target: Target
    tls: Tls | None
    header: kv.KvHeader


class DialOwner(Protocol):
    """Receives the events of a dial, on the event loop that has created it."""

    def on_link(self, dial: Dial, link: Link) -> None:
        """Takes over the socket."""

    def on_failure(self, dial: Dial, failure: RpcError) -> None:
        """Must cancel the dial."""

    def on_late(self, dial: Dial) -> None:
        """The server has accepted the connection, but its first response is late."""

    def on_silence(self, dial: Dial, failure: RpcError) -> None:
        """The server has not responded in the usual time. The handshakes continue unless the dial is cancelled."""

    def on_step(self, dial: Dial) -> None:
        """The server has responded, and another round trip follows."""

    def is_overtaken(self, dial: Dial) -> bool:
        """Whether another dial has had this response first. Unlike the events, this is called on the dial's thread."""


class Dial:
    """Starts when it is created.

    The handshakes need about 25 iterations of an event loop, so they run on a helper thread if the loop is busy.
    """

    def __init__(self, endpoint: Endpoint, loop_delay: LoopDelay, owner: DialOwner, only: Target | None) -> None:
        self._endpoint = endpoint
        self._loop_delay = loop_delay
        self._owner = owner
        self._only = only
        #: How many round trips have begun since the TCP handshake.
        self.steps = 0
        self._loop = asyncio.get_running_loop()
        self._timer: RoundTripTimer | None = None
        #: The connected socket, and the address that has accepted it.
        self.sock: socket.socket | None = None
        self.target: Target | None = None
        self._is_done = False
        self._helper = self._start_helper_if_busy()
        self._task = spawn(self._run(time.monotonic()))
        self._task.add_done_callback(self._fail_if_cancelled)

    @property
    def is_on_helper_thread(self) -> bool:
        return self._helper is not None and not self._is_done

    def cancel(self) -> None:
        self._task.cancel()
        if self._helper is not None:
            self._helper.stop()

    @property
    def unfinished(self) -> list[asyncio.Future[None]]:
        """The task and the thread, as far as they are still running."""
        work = [self._task] if self._helper is None else [self._task, self._helper.ended]
        return [one for one in work if not one.done()]

    def _start_helper_if_busy(self) -> HelperThread | None:
        return HelperThread.start(self._shake_hands) if self._loop_delay.is_busy else None

    async def _run(self, created_at: float) -> None:
        # An eager task factory would otherwise run this inside the constructor.
        await asyncio.sleep(0)
        self._loop_delay.note_callback(created_at)
        self._helper = self._helper or self._start_helper_if_busy()
        if self._helper is None:
            await self._shake_hands()
        else:
            await asyncio.wait([self._helper.ended])

    def _fail_if_cancelled(self, task: asyncio.Task[None]) -> None:
        """Handles an application that cancels all tasks, as `asyncio.run` does at its end."""
        if task.cancelled() and not self._is_done:
            self._owner.on_failure(self, RpcError("CONNECT_FAILED", "connecting was cancelled"))

    async def _shake_hands(self) -> None:
        is_handed_over = False
        try:
            self.sock, self.target = await self._endpoint.connect(self._only)
            tls = await self._endpoint.secure(self.sock, self._restart_timer)
            self._restart_timer()
            link = Link(self.sock, self.target, tls, await self._confirm_cluster(self.sock, tls))
            is_handed_over = call_from_thread(self._loop, self._owner.on_link, self, link)
            self._is_done = True
        except RpcError as error:
            self._fail(error)
        except Exception as error:
            self._fail(messages.socket_failure(error, "CONNECT_FAILED", False))
        finally:
            self._stop_timer()
            if self.sock is not None and not is_handed_over:
                self.sock.close()

    async def _confirm_cluster(self, sock: socket.socket, tls: Tls | None) -> kv.KvHeader:
        request = messages.encode_call(STATUS_XID, kv.KV_PROGRAM, kv.KV_V1, procedures.STATUS, b"")
        try:
            record, _ = await self._endpoint.exchange(sock, request, tls)
        except OSError as error:
            failure = messages.socket_failure(error, "CONNECTION_LOST", False)
            if tls is not None and failure.code == "CONNECTION_LOST":
                failure = RpcError(failure.code, f"{error} ({_REJECTION_HINT})")
            raise failure from error
        # The first eight bytes are the xid and the message type.
        header = messages.read_result(xdr.Reader(record[8:]), kv.read_kv_status_res).header
        if header.cluster == 0:
            raise RpcError("KV_UNAVAILABLE", "the server has not joined a cluster yet")
        self._endpoint.cluster.has_reached_server = True
        if self._endpoint.cluster.is_other(header.cluster):
            raise other_cluster_failure()
        return header

    def _fail(self, failure: RpcError) -> None:
        call_from_thread(self._loop, self._owner.on_failure, self, failure)

    def _restart_timer(self) -> None:
        """Runs before each round trip."""
        self._stop_timer()
        if self.steps > 0 and self._owner.is_overtaken(self):
            raise RpcError("CONNECT_FAILED", "another connection has responded first")
        self.steps += 1
        timeout = 2 + 2 * self._endpoint.rtt
        if self.steps > 1:
            self._timer = RoundTripTimer(timeout, self._fall_silent)
            call_from_thread(self._loop, self._owner.on_step, self)
        else:
            late = min(2 * self._endpoint.ping_after, timeout)
            self._timer = RoundTripTimer(late, lambda: self._be_late(timeout - late))

    def _be_late(self, time_left: float) -> None:
        self._timer = RoundTripTimer(time_left, self._fall_silent)
        call_from_thread(self._loop, self._owner.on_late, self)

    def _fall_silent(self) -> None:
        failure = RpcError("TIMEOUT", "the server hangs")
        self._timer = RoundTripTimer(_SLOW_CONNECT_TIMEOUT, lambda: self._fail(failure))
        call_from_thread(self._loop, self._owner.on_silence, self, failure)

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
