"""The keyword arguments that several methods share."""

from datetime import datetime
from typing import TypedDict

from ._keys import Bytes
from ._lease_ids import LeaseLike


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
    #: Include the keys of lock holders and waiters.
    with_locks: bool
    #: Leave them out, which is the default.
    without_locks: bool


class LogOptions(ReadOptions, total=False):
    #: Report only the changes in this period, including both ends. The times must have a time zone.
    since: datetime | None
    until: datetime | None
    #: Report only this author's changes.
    user: str | None
    #: Report only the revisions after this one. `revision` is the newest revision to report.
    after: int
    #: Include the new and the previous value of each change.
    values: bool
    #: Include the changes of lock entries.
    with_locks: bool


class _CallOptions(TypedDict, total=False):
    timeout: float | None


class GetOptions(_CallOptions, total=False):
    revision: int
    serializable: bool


class AddOptions(_CallOptions, total=False):
    if_exists: bool
    ttl: float | None


class PutOptions(AddOptions, total=False):
    if_revision: int | None
    lease: LeaseLike | None
    keep_lease: bool


class WatchOptions(_CallOptions, total=False):
    from_revision: int
    after: str | None
    with_state: bool
    with_locks: bool
    without_locks: bool


class LockOptions(_CallOptions, total=False):
    ttl: float
    wait: float
    value: Bytes
    limit: int
