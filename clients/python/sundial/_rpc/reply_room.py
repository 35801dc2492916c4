"""Counts the large replies that a server's clients have not read yet (ADR 64)."""

from __future__ import annotations

LARGE_REPLY_BYTES = 65536
# The part of a call that has its program, version and procedure.
_PROCEDURE = slice(12, 24)


class ReplyRoom:
    """While large replies fill this room, a call waits if its procedure has returned a large reply before."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._used = 0
        self._shares: dict[object, int] = {}
        self._large_repliers: set[bytes] = set()
        self.is_full = False

    def note_large_reply(self, call: bytes) -> None:
        self._large_repliers.add(call[_PROCEDURE])

    def may_have_large_reply(self, call: bytes) -> bool:
        return call[_PROCEDURE] in self._large_repliers

    def is_held_by(self, connection: object) -> bool:
        return connection in self._shares

    def hold(self, connection: object, size: int) -> None:
        # One reply never fills the room, so that one slow reader does not stop all large replies.
        self._shares[connection] = share = min(size, self._limit * 3 // 4)
        self._add(share)

    def release(self, connection: object) -> None:
        self._add(-self._shares.pop(connection, 0))

    def _add(self, size: int) -> None:
        self._used += size
        self.is_full = self._used >= self._limit
