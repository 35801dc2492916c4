"""Shares `ServerLimits.buffered_bytes` among a server's connections."""

from __future__ import annotations

from typing import Protocol

from .limits import ServerLimits

# Several calls may exceed the limit at a time, so that a slow one does not delay the rest.
_OVERDRAFTS_MAX = 8


class Holder(Protocol):
    """A connection, as the budget sees it."""

    #: The connection's share. Only the budget changes it.
    counted_bytes: int

    def resume(self) -> None:
        """Called when the connection has got the memory that it waited for."""

    def abort(self, reason: object) -> None:
        """Closes the connection, which releases its share."""


class BufferBudget:
    """Decides when a call may grow, and when a handler may start.

    A call's size is unknown until its last fragment, so partly received calls can fill the buffers. A few of them then
    get an overdraft, which may grow while the other overdrafts total at most a quarter of the limit. The overdraft that
    grew last can always grow again, so calls cannot deadlock.
    """

    def __init__(self, limits: ServerLimits) -> None:
        self._limit = max(limits.buffered_bytes, 2 * limits.record_bytes)
        self._used = 0
        self._overdrafts: dict[Holder, int] = {}
        #: The shares that are unsent replies, oldest first.
        self._replies: dict[Holder, int] = {}
        #: The share that each waiting connection wants, oldest first.
        self.waiting: dict[Holder, int] = {}

    def is_full(self) -> bool:
        return self._used > self._limit or bool(self.waiting)

    def is_full_of_replies(self) -> bool:
        """Whether handlers must wait. Calls alone never cause that, because only handlers free their memory."""
        return self._used > self._limit and sum(self._replies.values()) > self._limit // 2

    def newest_reply(self) -> Holder:
        return next(reversed(self._replies))

    def reserve(self, holder: Holder, size: int) -> bool:
        """Raises the share for a call. Returns False if the connection must wait for `resume`."""
        if size <= holder.counted_bytes or self._grant(holder, size):
            return True
        self.waiting[holder] = size
        return False

    def hold_reply(self, holder: Holder, size: int) -> None:
        """Counts a reply in place of its call."""
        if holder not in self._replies:
            self._replies[holder] = size
            self._settle(holder, size)

    def release(self, holder: Holder) -> None:
        self.waiting.pop(holder, None)
        self._replies.pop(holder, None)
        self._settle(holder, 0)

    def _settle(self, holder: Holder, size: int) -> None:
        """Ends a connection's overdraft, and offers the free room to the waiting calls."""
        self._overdrafts.pop(holder, None)
        self._set_share(holder, size)
        for waiter, wanted in list(self.waiting.items()):
            if self._grant(waiter, wanted):
                del self.waiting[waiter]
                waiter.resume()

    def _grant(self, holder: Holder, size: int) -> bool:
        growth = size - holder.counted_bytes
        if self._used + growth > self._limit:
            own = self._overdrafts.get(holder, 0)
            if not own and len(self._overdrafts) >= _OVERDRAFTS_MAX:
                return False
            if sum(self._overdrafts.values()) - own > self._limit // 4:
                return False
            self._overdrafts[holder] = own + growth
        self._set_share(holder, size)
        return True

    def _set_share(self, holder: Holder, size: int) -> None:
        self._used += size - holder.counted_bytes
        holder.counted_bytes = size
