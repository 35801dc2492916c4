"""Tells the key of a crashed predecessor from the key of a live owner (rule 14.1)."""

from dataclasses import dataclass

from .._core import procedures
from .._core.delivery import call
from .._core.engine import Operation
from .._errors import refusal
from ..gen import kv

# A smaller decrease could come from reading a renewed lease at a slightly later point of its cycle.
_PROGRESS_MIN_MS = 1000


@dataclass(frozen=True)
class KeyExpiry:
    """The time until a key expires, according to the leader of one Raft term. It is 0 for a key without a lease."""

    left_ms: int
    term: int
    has_lease: bool = True
    value: bytes = b""
    #: The revision of the store at which the key was read.
    revision: int = 0

    @property
    def most_left_ms(self) -> int:
        """The most time that the key may have left. An etcd gateway rounds that time down to whole seconds."""
        return self.left_ms + 1000 if self.left_ms % 1000 == 0 else self.left_ms


async def read_expiry(operation: Operation, key: bytes) -> KeyExpiry | None:
    """Returns None if the key does not exist."""
    args = kv.KvEntriesArgs(kv.KvSpan(key, key), kv.KV_WITH_VALUES, 0, 1, 0, kv.KvConsistency.KV_LINEARIZABLE, b"")
    response = await call(operation, procedures.ENTRIES, args)
    if (page := response.result.ok) is None:
        raise refusal(response.result)
    if not page.entries:
        return None
    [entry] = page.entries
    return KeyExpiry(entry.left_ms, response.header.term, entry.ttl_ms > 0, entry.pair.value, page.revision)


def may_be_expiring(before: KeyExpiry, after: KeyExpiry) -> bool:
    """Times of different terms are not comparable, because an election can restart a TTL."""
    return after.term != before.term or after.left_ms <= before.left_ms - _PROGRESS_MIN_MS
