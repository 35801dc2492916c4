"""The account of the memory that a server's large calls and replies hold (ADR 64)."""

import sys
from typing import Protocol

from .free_memory import FreeMemory

LARGE_BYTES = 65536
#: The most that a large call reads before it asks for room again.
UPLOAD_READ_BYTES = 256 << 10
# A message up to this size may use a reserve beyond the limit. It gets one of so many parts of what is left there, so
# that slow peers never use it up.
_MODEST_BYTES_MAX = 4 << 20
_RESERVE_PARTS = 8
# The most free memory that is kept for that reserve, and again for the calls that finish.
_RESERVE_BYTES_MAX = 64 << 20
# The number of calls that may finish beyond the limit. With fewer, slow links would take turns.
_FINISHING_UPLOADS = 8


class Uploader(Protocol):
    """A connection, as the room sees it."""

    #: What has arrived of the connection's call.
    held_bytes: int
    #: How much of that counts towards the limit. It is 0 until the call has had room. Only the room changes it.
    counted_bytes: int

    def resume(self) -> None:
        """Called when the connection has got the room that it waited for."""


class MessageRoom:
    """Nothing waits below the limit while the process has memory to spare. Beyond that, there are two ways forward.

    A modest message uses a reserve, so that it does not wait for slow peers. And a few calls may finish, because a call
    in fragments does not announce its size, and parts could fill all the room.
    """

    def __init__(self, limit: int, process: FreeMemory) -> None:
        self._limit = limit
        self._process = process
        self._reserve = min(process.margin, _RESERVE_BYTES_MAX)
        self._call_bytes = 0
        #: The complete calls that wait for room for their replies.
        self._queued: dict[Uploader, int] = {}
        #: The uploads that may finish beyond the limit, each with its size at that point.
        self._finishing: dict[Uploader, int] = {}
        self._replies: dict[object, int] = {}
        self.reply_bytes = 0
        #: The most by which a reply can have exceeded the limit.
        self._largest_reply = 0
        #: The connections that wait to read more, oldest first.
        self.waiting: dict[Uploader, None] = {}

    @property
    def is_exceeded(self) -> bool:
        return self._call_bytes > self._limit

    @property
    def cause_of_waits(self) -> str:
        if self._call_bytes + self.reply_bytes >= self._limit:
            return "large messages hold all the memory that they may use; raise ServerLimits.buffered_bytes"
        free = self._process.spare() + self._process.margin
        return f"the process has only {free >> 20} of its {self._process.limit >> 20} MiB free; give it more memory"

    def grow(self, uploader: Uploader) -> bool:
        """Counts what has arrived of a call. Returns False if the connection must wait for `resume`."""
        if uploader.counted_bytes:
            self._count(uploader, uploader.held_bytes)
        if not self._may_grow(uploader, 0):
            self.waiting[uploader] = None
            return False
        self._count(uploader, uploader.held_bytes)
        return True

    def queue(self, uploader: Uploader, size: int) -> None:
        """Counts a complete call that cannot start yet, if it is large."""
        if uploader.counted_bytes:
            self._finishing.pop(uploader, None)
            self._queued[uploader] = size
            self._count(uploader, size)

    def release_call(self, uploader: Uploader) -> None:
        self._count(uploader, 0)
        self._queued.pop(uploader, None)
        self._finishing.pop(uploader, None)
        self.waiting.pop(uploader, None)
        self.resume_waiting()

    def has_room_for_reply(self, size: int) -> bool:
        """Whether a call may start whose procedure has returned up to `size` bytes before."""
        if not self.reply_bytes:
            return True
        # A reply can be in memory twice: as the handler's result, and encoded.
        is_ample = self.reply_bytes < self._process.margin or self._spare() > 2 * (self._reserve + size)
        return (self._held() < self._limit and is_ample) or size <= self._modest(0)

    def holds_reply_of(self, connection: object) -> bool:
        return connection in self._replies

    def hold_reply(self, connection: object, size: int) -> None:
        # One reply never fills the room, so that one slow reader does not stop all large replies.
        self._replies[connection] = share = min(size, self._limit * 3 // 4)
        self.reply_bytes += share
        self._largest_reply = max(self._largest_reply, share)

    def release_reply(self, connection: object) -> None:
        self.reply_bytes -= self._replies.pop(connection, 0)
        self.resume_waiting()

    def resume_waiting(self) -> None:
        promised = 0
        for uploader in list(self.waiting):
            if self._may_grow(uploader, promised):
                promised += UPLOAD_READ_BYTES
                del self.waiting[uploader]
                self._count(uploader, uploader.held_bytes)
                uploader.resume()

    def _count(self, uploader: Uploader, size: int) -> None:
        self._call_bytes += size - uploader.counted_bytes
        uploader.counted_bytes = size

    def _may_grow(self, uploader: Uploader, promised: int) -> bool:
        """`promised` stands for the next reads of the uploads that have just been resumed."""
        # The decoder copies each call once.
        is_ample = self._spare() - promised > 2 * self._reserve + uploader.held_bytes
        if self._held() + promised < self._limit and is_ample:
            return True
        return uploader.held_bytes < self._modest(promised) or self._may_finish(uploader)

    def _may_finish(self, uploader: Uploader) -> bool:
        """The upload that has gone furthest beyond the limit needs only free memory.

        It waits while queued calls fill the room, because those end without it.
        """
        finishing = self._finishing
        if uploader not in finishing and len(finishing) == _FINISHING_UPLOADS:
            return False
        queued = sum(self._queued.values())
        if queued >= self._limit:
            return False
        finishing.setdefault(uploader, uploader.held_bytes)
        beyond = {one: one.held_bytes - size for one, size in finishing.items()}
        furthest = max(beyond, key=beyond.__getitem__)
        if uploader is furthest:
            return self._spare() > uploader.held_bytes or queued + self.reply_bytes < self._process.margin
        has_room = sum(beyond.values()) - beyond[furthest] < min(self._limit // 4, self._reserve)
        return has_room and self._spare() > sum(one.held_bytes for one in finishing)

    def _modest(self, promised: int) -> int:
        """Returns the size up to which a message may use what is left of the reserve."""
        excess = max(0, self._held() + promised - min(self._largest_reply, self.reply_bytes) - self._limit)
        return min(_MODEST_BYTES_MAX, min(self._limit // 4 - excess, self._spare() - promised) // _RESERVE_PARTS)

    def _held(self) -> int:
        """Returns what counts towards the limit."""
        held = self._call_bytes + self.reply_bytes
        for uploader, size in self._finishing.items():
            held -= uploader.held_bytes - size
        return held

    def _spare(self) -> int:
        return sys.maxsize if self._call_bytes + self.reply_bytes < self._process.margin else self._process.spare()
