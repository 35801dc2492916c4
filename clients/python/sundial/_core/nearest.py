"""Implements `prefer_nearest`. A survey sends KV_STATUS to all servers at once, and times the responses."""

import asyncio
import math
import time
import weakref
from collections import deque
from collections.abc import Callable

from .._rpc_messages import RpcError, read_result
from ..gen import kv
from . import procedures
from .attempt import Attempt
from .endpoint import Endpoint
from .servers import Servers
from .tasks import call_later

_SURVEY_INTERVAL = 5
_SURVEY_TIMEOUT = 5


class NearestServer:
    def __init__(self, servers: Servers) -> None:
        self._servers = servers
        self._times = weakref.WeakKeyDictionary[Endpoint, deque[float]]()
        self._surveyed_at = -math.inf
        self._timeouts: dict[Endpoint, asyncio.TimerHandle] = {}
        self._healthy: list[Endpoint] = []
        #: False until the first survey has found a healthy server or has ended.
        self.has_chosen = False
        #: These are called when `has_chosen` becomes True.
        self.waiters: list[Callable[[], None]] = []

    @property
    def is_survey_due(self) -> bool:
        age = time.monotonic() - max(self._surveyed_at, self._servers.failed_over_at)
        return not self._timeouts and age >= _SURVEY_INTERVAL

    def survey_if_due(self) -> None:
        if not self.is_survey_due:
            return
        self._surveyed_at = time.monotonic()
        self._healthy = []
        for endpoint in self._servers.endpoints:
            self._measure(endpoint)

    def _measure(self, endpoint: Endpoint) -> None:
        connection = self._servers.connection(endpoint, "data")

        def finish() -> None:
            connection.withdraw(attempt)
            self._timeouts.pop(endpoint).cancel()
            if _is_healthy(attempt):
                self._times.setdefault(endpoint, deque(maxlen=3)).append(time.monotonic() - self._surveyed_at)
                self._healthy.append(endpoint)
            if not self._timeouts or (self._healthy and not self.has_chosen):
                self._choose()

        attempt = Attempt(procedures.STATUS, bytes, finish)
        self._timeouts[endpoint] = call_later(_SURVEY_TIMEOUT, finish)
        connection.submit(attempt, goes_first=True)

    def _choose(self) -> None:
        servers = self._servers
        if self._healthy and servers.failed_over_at < self._surveyed_at:
            distances = {endpoint: min(self._times[endpoint]) for endpoint in self._healthy}
            nearest = min(distances, key=distances.__getitem__)
            # The margin keeps the client from alternating between servers at a similar distance.
            if distances[nearest] < 0.8 * distances.get(servers.preferred, math.inf) - 0.002:
                servers.prefer(nearest)
        self.has_chosen = True
        while self.waiters:
            self.waiters.pop()()


def _is_healthy(attempt: Attempt) -> bool:
    try:
        status = read_result(attempt.reply(), kv.read_kv_status_res).status
    except RpcError:
        return False
    obstacles = kv.KV_ALARM_SNAPSHOT | kv.KV_ALARM_DISK_FULL | kv.KV_ALARM_OUT_OF_FILES
    return status.leader != 0 and not status.alarms & obstacles
