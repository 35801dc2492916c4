"""The account of the memory that a server's large calls and replies hold."""

import sys
from typing import Protocol

from .free_memory import FreeMemory
from .room_rule import Case, RoomFigures, Upload, reply_case, upload_case

LARGE_BYTES = 65536
#: The most that a large call reads before it asks for room again.
UPLOAD_READ_BYTES = 256 << 10
# While messages hold less than one of so many parts of the margin, free memory is not measured.
_UNMEASURED_PARTS = 4
_PROCEEDING = (Case.WITHIN_LIMIT, Case.MODEST, Case.FINISHING)


class Uploader(Upload, Protocol):
    """A connection, as the room sees it."""

    #: How much of the call counts towards the limit. It is 0 until it has had room. Only the room changes it.
    counted_bytes: int

    def resume(self) -> None:
        """Called when the connection has got the room that it waited for."""


class MessageRoom:
    """Nothing waits below the limit while the process has memory to spare. Beyond that, there are two ways forward.

    A modest message uses a reserve, so that it does not wait for slow peers. And a few calls may finish, because a call
    in fragments does not announce its size, and parts could fill all the room. `room_rule` decides.
    """

    def __init__(self, limit: int, process: FreeMemory) -> None:
        self._limit = limit
        self._process = process
        self._call_bytes = 0
        #: The complete calls that wait for room for their replies.
        self._queued: dict[Uploader, int] = {}
        #: The uploads that may finish beyond the limit, each with its size at that point.
        self._finishing: dict[Upload, int] = {}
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
        return reply_case(self._figures(), size) is not Case.FULL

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
        found = upload_case(self._figures(), uploader, promised)
        if found is Case.FINISHING or found is Case.PAUSED:
            self._finishing.setdefault(uploader, uploader.held_bytes)
        return found in _PROCEEDING

    def _figures(self) -> RoomFigures:
        return RoomFigures(
            limit=self._limit,
            calls=self._call_bytes,
            queued=sum(self._queued.values()),
            finishing=self._finishing,
            replies=self.reply_bytes,
            largest_reply=self._largest_reply,
            margin=self._process.margin,
            spare=self._spare(),
        )

    def _spare(self) -> int:
        held = self._call_bytes + self.reply_bytes
        if held < self._process.margin // _UNMEASURED_PARTS:
            return sys.maxsize
        # Messages can always use the margin.
        left = self._process.margin - held
        return max(self._process.spare(), left) if left > 0 else self._process.spare()
