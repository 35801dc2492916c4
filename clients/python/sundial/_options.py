"""The keyword arguments that several read methods share."""

from __future__ import annotations

from typing import TypedDict


class ReadOptions(TypedDict, total=False):
    #: Read the store as it was at this revision.
    revision: int
    #: Let one server respond from its own data, which may be stale.
    serializable: bool
    #: Return at most this many items.
    limit: int | None


class ListOptions(ReadOptions, total=False):
    #: Start with the last key.
    reverse: bool
    #: Leave out the keys of lock holders and waiters.
    without_locks: bool
