"""The writes that were sent and then given up, so that a copy of them may still arrive (rule 10.1).

Such a write is barred once the servers have recorded its sequence number, or a higher one, for another write.
"""

import asyncio
import time
from collections import OrderedDict
from dataclasses import dataclass, field

from .._errors import Error
from ..gen import kv
from .sessions import Session

#: Stands for the keys of a range deletion. No real key is empty.
ANY_KEY = b""
_READS = (kv.KvOpKind.KV_OP_GET, kv.KvOpKind.KV_OP_RANGE)


@dataclass(slots=True)
class Abandoned:
    """The abandoned writes of one session."""

    session: Session
    #: The sequence of the latest one. Barring it bars the others too.
    sequence: int
    keys: set[bytes]
    at: float = field(default_factory=time.monotonic)
    #: The latest request to bar them, which all writes share while it runs, and the reason why it has failed.
    barring: asyncio.Task[None] | None = None
    failure: Error | None = None


class AbandonedWrites:
    """Only the event loop's thread may call the methods."""

    def __init__(self) -> None:
        #: By session id, with the oldest first.
        self.by_session: OrderedDict[bytes, Abandoned] = OrderedDict()
        self._by_key: dict[bytes, set[bytes]] = {}

    def add(self, session: Session, sequence: int, keys: list[bytes]) -> None:
        if not keys:
            return
        self._forget_old()
        earlier = self.by_session.pop(session.id, None)
        latest = self.by_session[session.id] = Abandoned(session, sequence, earlier.keys if earlier else set())
        latest.keys.update(keys)
        for key in keys:
            self._by_key.setdefault(key, set()).add(session.id)

    def note_barred(self, session_id: bytes, sequence: int) -> None:
        """Forgets the session's writes up to `sequence`, which can no longer be applied."""
        abandoned = self.by_session.get(session_id)
        if abandoned is None or abandoned.sequence > sequence:
            return
        del self.by_session[session_id]
        for key in abandoned.keys:
            self._by_key[key].remove(session_id)
            if not self._by_key[key]:
                del self._by_key[key]

    def sessions_of(self, keys: list[bytes]) -> set[bytes]:
        """Returns the ids of the sessions with an abandoned write of one of the keys."""
        self._forget_old()
        if ANY_KEY in keys:
            return set(self.by_session)
        return {session_id for key in [ANY_KEY, *keys] for session_id in self._by_key.get(key, ())} if keys else set()

    def _forget_old(self) -> None:
        while oldest := next(iter(self.by_session.values()), None):
            if time.monotonic() - oldest.at < kv.KV_SESSION_MIN_MS / 1000:
                return
            self.note_barred(oldest.session.id, oldest.sequence)


def written_keys(args: object) -> list[bytes]:
    """Returns the keys that a write with these arguments may change. It leaves out a lock request's entry."""
    if isinstance(args, kv.KvTxnArgs):
        writes = [op for branch in args.branches for op in branch.ops if op.kind not in _READS]
        return [ANY_KEY if op.kind == kv.KvOpKind.KV_OP_DELETE_SPAN else op.key for op in writes]
    return [args.key] if isinstance(args, kv.KvPutArgs | kv.KvPutSeriesArgs | kv.KvDeleteArgs) else []
