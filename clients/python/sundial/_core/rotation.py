"""Moves open connections to a renewed certificate (rule 9.5)."""

import asyncio
import math
import time
from typing import Protocol

from .certificates import Certificates
from .connection import Connection
from .tasks import call_later

_CHECK_INTERVAL = 5
_RETRY_PAUSE_MAX = 60


class Pool(Protocol):
    """What a rotation needs from `Servers`."""

    def open_connections(self) -> list[Connection]: ...
    def replace_connections_without(self, chain: bytes) -> bool: ...


class Rotation:
    """Reads the certificate's file periodically, for as long as any connection is open."""

    def __init__(self, certificates: Certificates, pool: Pool) -> None:
        self._certificates = certificates
        self._pool = pool
        self._timer: asyncio.TimerHandle | None = None
        self._chain = b""
        self._retry_at = -math.inf
        self._retry_pause = _CHECK_INTERVAL

    def start(self) -> None:
        self._timer = self._timer or call_later(_CHECK_INTERVAL, self._check)

    def _check(self) -> None:
        self._timer = None
        if not self._pool.open_connections():
            return
        now = time.monotonic()
        self.start()
        if (chain := self._certificates.latest_chain()) != self._chain:
            self._chain = chain
            self._retry_at = now
            self._retry_pause = _CHECK_INTERVAL
        if now >= self._retry_at and self._pool.replace_connections_without(chain):
            self._retry_at = now + self._retry_pause
            self._retry_pause = min(2 * self._retry_pause, _RETRY_PAUSE_MAX)
