"""Sessions, which make a write safe to resend (rules 4.2 and 4.3)."""

import os
import time
from dataclasses import dataclass

from ..gen.kv import KV_SESSION_MIN_MS, KV_SESSION_SIZE


@dataclass(slots=True)
class Session:
    id: bytes
    sequence: int = 0
    #: When the current write began. This is the time of day, which also advances while the machine is suspended.
    used_at: float = 0

    @property
    def may_have_expired(self) -> bool:
        return time.time() - self.used_at >= KV_SESSION_MIN_MS / 1000

    def write_into(self, args: bytearray) -> None:
        args[: KV_SESSION_SIZE + 8] = self.id + self.sequence.to_bytes(8, "big")


class SessionPool:
    """Thread-safe, because each access to the list is one step."""

    def __init__(self) -> None:
        self._idle: list[Session] = []

    def take(self) -> Session:
        """Returns a session that no other write is using, with its next sequence number."""
        try:
            while (session := self._idle.pop()).may_have_expired:
                pass
        except IndexError:
            session = Session(os.urandom(KV_SESSION_SIZE))
        session.sequence += 1
        session.used_at = time.time()
        return session

    def give_back(self, session: Session) -> None:
        self._idle.append(session)
