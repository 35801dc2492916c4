"""Shares `ServerLimits.buffered_bytes` among a server's connections."""

from __future__ import annotations

from typing import Protocol

from .limits import ServerLimits


class Holder(Protocol):
    """A connection, as the budget sees it."""

    #: The connection's share. Only the budget changes it.
    counted_bytes: int

    def resume(self) -> None:
        """Called when the connection has got the memory that it waited for."""


class BufferBudget:
    """Lets a call grow only while the other connections leave room for the largest record.

    A call's size is unknown until its last fragment. With this rule, the call that grew last can always finish, so
    partly received calls cannot deadlock.
    """

    def __init__(self, limits: ServerLimits) -> None:
        self._limit = max(limits.buffered_bytes, 2 * limits.record_bytes)
        self._others_limit = self._limit - limits.record_bytes
        self._used = 0
        #: The share that each waiting connection wants, oldest first.
        self.waiting: dict[Holder, int] = {}

    def reserve(self, holder: Holder, size: int) -> bool:
        """Sets the share for a call. Returns False if the connection must wait for `resume`."""
        if size > holder.counted_bytes and not self._has_room(holder):
            self.waiting[holder] = size
            return False
        self.hold(holder, size)
        return True

    def hold(self, holder: Holder, size: int) -> bool:
        """Sets the share without waiting. Returns False if it has grown beyond the limit."""
        grown = size - holder.counted_bytes
        holder.counted_bytes = size
        self._used += grown
        if grown < 0:
            self._resume_waiting()
        return grown <= 0 or self._used <= self._limit

    def release(self, holder: Holder) -> None:
        self.waiting.pop(holder, None)
        self.hold(holder, 0)

    def _has_room(self, holder: Holder) -> bool:
        return self._used - holder.counted_bytes <= self._others_limit

    def _resume_waiting(self) -> None:
        for holder in list(self.waiting):
            if self._has_room(holder):
                self.hold(holder, self.waiting.pop(holder))
                holder.resume()
