"""Decides when a server reads more of a large call (ADR 64). Until then, TCP holds back the call's data."""

from __future__ import annotations

from typing import Protocol


class Uploader(Protocol):
    """A connection, as the room sees it."""

    #: The room that the connection's call has. Only the room changes it.
    reserved_bytes: int

    def resume(self) -> None:
        """Called when the connection has got the room that it waited for."""


class UploadRoom:
    """The memory for large calls.

    A call in fragments does not announce its size, so calls reserve their room in steps, and can fill it before any of
    them is complete. The largest upload therefore needs no room. It waits only while complete calls fill the room,
    because those end without it. The others may use more of the room the older they are, so that they can outgrow a
    slow one.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        #: The room that each incomplete call wants, oldest first.
        self._wanted: dict[Uploader, int] = {}
        self._complete_bytes = 0
        #: The connections that wait for room.
        self.waiting: set[Uploader] = set()

    def reserve(self, uploader: Uploader, size: int) -> bool:
        """Raises a call's room. Returns False if the connection must wait for `resume`."""
        self._wanted[uploader] = size
        self._grant()
        if uploader.reserved_bytes < size:
            self.waiting.add(uploader)
        return uploader not in self.waiting

    def complete(self, uploader: Uploader, size: int) -> None:
        """Replaces an upload's reservation with the size of its call, which cannot start yet."""
        if self._wanted.pop(uploader, None) is not None:
            uploader.reserved_bytes = size
            self._complete_bytes += size
            self._grant()

    def release(self, uploader: Uploader) -> None:
        if self._wanted.pop(uploader, None) is None:
            self._complete_bytes -= uploader.reserved_bytes
        uploader.reserved_bytes = 0
        self.waiting.discard(uploader)
        self._grant()

    def _grant(self) -> None:
        """Gives the free room to the uploads that want more."""
        if not self._wanted:
            return
        largest = max(self._wanted, key=lambda one: one.reserved_bytes)
        others = [one for one in self._wanted if one is not largest]
        if self._complete_bytes <= self._limit:
            self._give(largest)
        used = self._complete_bytes + sum(one.reserved_bytes for one in others)
        for rank, uploader in enumerate(others, start=1):
            growth = self._wanted[uploader] - uploader.reserved_bytes
            # The first may fill the room, and the youngest little more than half of it.
            if used + growth <= (1 + 1 / rank) / 2 * self._limit:
                used += growth
                self._give(uploader)

    def _give(self, uploader: Uploader) -> None:
        uploader.reserved_bytes = self._wanted[uploader]
        if uploader in self.waiting:
            self.waiting.remove(uploader)
            uploader.resume()
