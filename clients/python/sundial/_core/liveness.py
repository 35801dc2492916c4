"""Detects a hung server or a dead connection by its silence (rules 2.3 to 2.5)."""

import asyncio
import time
from collections.abc import Callable
from typing import Protocol

from .._rpc_messages import RpcError
from .endpoint import Endpoint
from .loop_delay import LoopDelay, wait_for_round_trip
from .tasks import spawn

_SLOWEST_BYTES_PER_SECOND = 64 << 10
_UNCONFIRMED_BYTES_MAX = 2 << 20
_SPARE_PING_INTERVAL = 1
# How long a ping may take on a fast network before the other servers are asked.
_INQUIRY_DELAY = 0.075
# On a narrow link, each round trip of a spare waits in the same network queue as the client's own upload.
_QUEUE_DELAY_MAX = 3
# A busy server may stop reading a connection with this many calls, until some of them time out.
_BACKLOG_CALLS = 64
_BACKLOG_TIME = 3


class Monitored(Protocol):
    @property
    def has_calls(self) -> bool: ...
    @property
    def unconfirmed_bytes(self) -> int: ...
    @property
    def load(self) -> int: ...
    def ping(self) -> None: ...
    def ping_spare(self, on_life: Callable[[], object]) -> None: ...
    def close_spare(self) -> None: ...
    def inquire(self) -> None: ...
    def close(self, failure: RpcError) -> None: ...


class Liveness:
    """Monitors one connection. A busy connection costs one timer, and an idle connection costs nothing."""

    def __init__(self, connection: Monitored, endpoint: Endpoint, loop_delay: LoopDelay) -> None:
        self._loop_delay = loop_delay
        self._connection = connection
        self._endpoint = endpoint
        self._silent_since = 0.0
        self._awaits_bytes = False
        self._has_pinged = False
        self._timer: asyncio.TimerHandle | None = None
        self._inquiry_timer: asyncio.TimerHandle | None = None
        #: Runs from the opening of a spare until a byte arrives or the connection is closed.
        self.racing: asyncio.Task[None] | None = None

    def note_sent(self, sent_at: float) -> None:
        if not self._is_waiting:
            self._silent_since = sent_at
        self._awaits_bytes = True
        if self._timer is None:
            self._timer = self._loop_delay.call_later(sent_at + self._interval - time.monotonic(), self._check)

    def received(self) -> None:
        self._silent_since = time.monotonic()
        self._awaits_bytes = False
        self._has_pinged = False
        if self.racing is not None:
            self.racing.cancel()
            self.racing = None
            self._connection.close_spare()

    def stop(self) -> None:
        for pending in (self._timer, self._inquiry_timer, self.racing):
            if pending is not None:
                pending.cancel()

    @property
    def _is_waiting(self) -> bool:
        return self._awaits_bytes or self._connection.has_calls

    @property
    def _interval(self) -> float:
        return self._endpoint.ping_after

    @property
    def _upload_time(self) -> float:
        return min(self._connection.unconfirmed_bytes, _UNCONFIRMED_BYTES_MAX) / _SLOWEST_BYTES_PER_SECOND

    def _check(self) -> None:
        if not self._is_waiting:
            self._timer = None
            return
        left = self._silent_since + self._interval - time.monotonic()
        self._timer = self._loop_delay.call_later(left if left > 0 else self._interval, self._check)
        if left > 0 or self.racing is not None:
            return
        if self._has_pinged:
            self.racing = spawn(self._race_spare())
        else:
            self._has_pinged = True
            self._connection.ping()
            delay = _INQUIRY_DELAY + 2 * self._endpoint.rtt
            self._inquiry_timer = self._loop_delay.call_later(delay, self._inquire_if_silent, time.monotonic())

    def _inquire_if_silent(self, pinged_at: float) -> None:
        if self._endpoint.received_at < pinged_at:
            self._connection.inquire()

    async def _race_spare(self) -> None:
        while not await self._server_hangs():
            backlog = _BACKLOG_TIME if self._connection.load >= _BACKLOG_CALLS else 0
            left = self._silent_since + 2 + 4 * self._endpoint.rtt + self._upload_time + backlog - time.monotonic()
            await asyncio.sleep(min(left, _SPARE_PING_INTERVAL))
            if left <= _SPARE_PING_INTERVAL:
                self._connection.close(RpcError("CONNECTION_LOST", "the connection has stopped delivering data"))
                return
        self._connection.close(RpcError("TIMEOUT", "the server hangs"))

    async def _server_hangs(self) -> bool:
        began = time.monotonic()
        life = asyncio.get_running_loop().create_future()
        self._connection.ping_spare(life.cancel)
        await wait_for_round_trip([life], 1 + 8 * self._endpoint.rtt + min(self._upload_time, _QUEUE_DELAY_MAX))
        return not life.done() and self._endpoint.received_at < began
