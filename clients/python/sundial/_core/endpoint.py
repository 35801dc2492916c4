"""Opens connections to one server (rule 2.1), and records how that server responds."""

import asyncio
import math
import socket
import time
from collections.abc import Callable

from .. import _rpc_messages as messages
from .._sockets import Target, parse_address, without_zone
from ..gen.kv import KV_PROGRAM, KV_V1
from .cluster import Cluster
from .host import Host
from .loop_delay import wait_for_round_trip
from .tasks import spawn
from .tls import Tls

_CONNECT_TIMEOUT = 2
# The head start of each address of a host over the next (RFC 8305 §5).
_NEXT_ADDRESS_DELAY = 0.25
# A longer sample comes from a pause or a queue, and not from the distance.
_RTT_MAX = 1


class Endpoint:
    def __init__(self, address: str, cluster: Cluster) -> None:
        self.address = address
        self.cluster = cluster
        #: The smoothed round-trip time in seconds, or 0 before the first measurement.
        self.rtt = 0.0
        #: When the last byte arrived, on any connection.
        self.received_at = -math.inf
        #: When the server last completed a call.
        self.completed_at = -math.inf
        self.host = Host(*parse_address(address))

    def record_rtt(self, sample: float) -> None:
        sample = min(sample, _RTT_MAX)
        self.rtt = (3 * self.rtt + sample) / 4 if 0 < self.rtt < sample else sample

    @property
    def ping_after(self) -> float:
        """How long a connection may be silent before a ping. After twice as long, it gets a spare."""
        return 0.25 + 2 * self.rtt

    async def connect(self, only: Target | None) -> tuple[socket.socket, Target]:
        """Returns a connected socket, and the address of the host that accepted it."""
        if only is not None:
            targets = [only]
        elif self.address.startswith("unix:"):
            targets = [(socket.AF_UNIX, self.address.removeprefix("unix:"))]
        else:
            targets = await self.host.targets()
        return await self._connect_to_any(targets)

    async def _connect_to_any(self, targets: list[Target]) -> tuple[socket.socket, Target]:
        attempts: dict[asyncio.Task[socket.socket], Target] = {}
        failure: BaseException | None = None
        try:
            while targets or attempts:
                if targets:
                    target = targets.pop(0)
                    attempts[spawn(self._connect_to(target))] = target
                timeout = _NEXT_ADDRESS_DELAY if targets else _CONNECT_TIMEOUT
                await wait_for_round_trip(attempts, timeout)
                done = [attempt for attempt in attempts if attempt.done()]
                for attempt in done:
                    target = attempts.pop(attempt)
                    if (failure := attempt.exception()) is None:
                        return attempt.result(), target
                if not done and not targets:
                    break
            raise failure or TimeoutError("connecting timed out")
        finally:
            for attempt in attempts:
                if not attempt.cancel() and not attempt.cancelled() and attempt.exception() is None:
                    attempt.result().close()

    async def _connect_to(self, target: Target) -> socket.socket:
        family, address = target
        sock = socket.socket(family)
        try:
            sock.setblocking(False)
            if family in (socket.AF_INET, socket.AF_INET6):
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            began = time.monotonic()
            try:
                await asyncio.get_running_loop().sock_connect(sock, address)
            except ConnectionRefusedError as error:
                # asyncio's own message says only that the call has failed.
                raise ConnectionRefusedError(error.errno, "connection refused") from None
            # The TCP handshake may end at a nearby proxy, so it serves only as the first estimate.
            if self.rtt == 0:
                self.record_rtt(time.monotonic() - began)
            return sock
        except BaseException:
            sock.close()
            raise

    async def secure(self, sock: socket.socket, on_step: Callable[[], None]) -> Tls | None:
        """Starts TLS if configured. Calls `on_step` before each round trip."""
        if self.cluster.certificates is None:
            return None
        on_step()
        offer_request = messages.encode_call(0, KV_PROGRAM, KV_V1, 0, b"", messages.AUTH_TLS)
        messages.require_tls_offer(*await self.exchange(sock, offer_request, None))
        tls = Tls(self.cluster.certificates.current(), without_zone(self.host.name))
        on_step()
        await tls.shake_hands(sock)
        return tls

    async def exchange(self, sock: socket.socket, call: bytes, tls: Tls | None) -> tuple[bytes, messages.RecordReader]:
        """Sends one call. Returns the reply, and a reader with any bytes that followed it."""
        loop = asyncio.get_running_loop()
        records = messages.RecordReader()
        began = time.monotonic()
        await loop.sock_sendall(sock, call if tls is None else tls.encrypt(call))
        while (record := records.take()) is None:
            data = await loop.sock_recv(sock, 4096)
            if not data:
                raise ConnectionError("the connection was closed")
            self.received_at = time.monotonic()
            records.feed(data if tls is None else tls.decrypt(data))
        self.record_rtt(time.monotonic() - began)
        return record, records
