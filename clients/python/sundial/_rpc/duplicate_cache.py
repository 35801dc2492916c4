"""Keeps a retransmitted UDP call from running twice."""

import time
from collections import OrderedDict

#: The host and port of a caller.
Source = tuple[str, int]

# Each of the two generations has half of the cache's 65,536 replies and 8 MiB.
_GENERATION_ENTRIES = 32_768
_GENERATION_BYTES = 4 << 20
# In seconds, after the reply was last sent.
_LIFETIME = 120

# Clients that count from 1 all use the xids below this, and the kernel soon reuses their ports.
_SMALL_XIDS = 1 << 16
_FIRST_UNPRIVILEGED_PORT = 1024
# The largest step between two xids of one client. Pings and lost calls leave gaps.
_XID_STEP_MAX = 16
# How many xids of a port's current client can be replayed. Each adds to the chance that a new client hits one.
_XIDS_LIMIT = 64
_PORTS_LIMIT = 4096
_XID_RANGE = 1 << 32


def key_of(call: bytes, source: Source) -> int:
    """Identifies a call by its xid, and a hash of its source and all its bytes. One integer takes the least memory."""
    return hash((source, call)) * _XID_RANGE + int.from_bytes(call[:4])


def needs_guess(key: int, source: Source) -> bool:
    """Whether a copy of this call that arrives after its reply may come from a new client."""
    return source[1] < _FIRST_UNPRIVILEGED_PORT or key % _XID_RANGE < _SMALL_XIDS


class DuplicateCache:
    """The replies to recent calls. When the newer half of the cache is full, the older half is discarded."""

    def __init__(self) -> None:
        self._newer: dict[int, tuple[bytes, float]] = {}
        self._older: dict[int, tuple[bytes, float]] = {}
        self._newer_bytes = 0
        self._privileged_ports = _PrivilegedPorts()

    def find(self, key: int, source: Source) -> bytes | None:
        """Returns None for a new call. The reply to a one-way call is empty."""
        xid = key % _XID_RANGE
        if source[1] < _FIRST_UNPRIVILEGED_PORT and not self._privileged_ports.may_repeat(source, xid):
            return None
        found = self._newer.get(key) or self._older.get(key)
        if found is None or xid < _SMALL_XIDS:
            return None
        reply, sent_at = found
        return reply if time.monotonic() - sent_at <= _LIFETIME else None

    def keep(self, key: int, reply: bytes) -> None:
        """Stores a reply, or renews it when it is sent again."""
        if key in self._newer:
            self._newer_bytes -= len(self._newer.pop(key)[0])
        if len(self._newer) >= _GENERATION_ENTRIES or self._newer_bytes + len(reply) > _GENERATION_BYTES:
            self._older = self._newer
            self._newer = {}
            self._newer_bytes = 0
        self._newer[key] = (reply, time.monotonic())
        self._newer_bytes += len(reply)


class _PrivilegedPorts:
    """Tells the clients of each privileged source port apart.

    A libtirpc program that runs as root uses the same port for each new client, and its first xid has only 20 random
    bits. A new call could therefore equal a cached call of an earlier client, get its reply and never run. A client
    counts its xids upwards, so a jump marks a new client, and only the calls since the jump can be retransmissions.
    The Linux kernel counts in the machine's byte order, so each port has a run of xids for either order.
    """

    def __init__(self) -> None:
        self._runs: OrderedDict[Source, tuple[_XidRun, _XidRun]] = OrderedDict()

    def may_repeat(self, source: Source, xid: int) -> bool:
        """Records a call, and returns whether the port's current client may have sent it before."""
        big, little = self._runs[source] = self._runs.get(source) or (_XidRun(), _XidRun())
        self._runs.move_to_end(source)
        if len(self._runs) > _PORTS_LIMIT:
            self._runs.popitem(last=False)
        swapped = int.from_bytes(xid.to_bytes(4), "little")
        if (big.latest - xid) % _XID_RANGE < big.count or (little.latest - swapped) % _XID_RANGE < little.count:
            return True
        big.add(xid)
        little.add(swapped)
        return False


class _XidRun:
    """The xids that a port's current client has used: `count` consecutive numbers that end with `latest`."""

    __slots__ = ("count", "latest")

    def __init__(self) -> None:
        self.latest = 0
        self.count = 0

    def add(self, xid: int) -> None:
        step = (xid - self.latest) % _XID_RANGE
        self.count = min(self.count + step, _XIDS_LIMIT) if self.count and step <= _XID_STEP_MAX else 1
        self.latest = xid
