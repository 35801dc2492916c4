"""The log of a key range: its revisions, newest first (rule 18.1)."""

from dataclasses import dataclass
from datetime import datetime

from .._errors import LimitError, refusal
from .._keys import Span, bounds
from ..gen import kv
from . import procedures
from .delivery import call
from .engine import Operation
from .lists import Paged, Version, consistency, pair_fields
from .stamps import milliseconds, stamp_of


@dataclass(slots=True)
class LogChange(Version):
    """The change of one key in a revision. `value` is empty unless values were requested."""

    #: The pair that the change replaced, if values were requested. It is None if the key is new, or if the pair did
    #: not fit in the response. In that case, read it at the previous revision.
    previous: kv.KvPair | None


@dataclass(slots=True)
class LogEntry[C]:
    """One revision, with the fields of its `Stamp` and its changes in the requested range."""

    revision: int
    time: datetime | None
    author: str | None
    is_expiry: bool
    changes: list[C]


@dataclass(slots=True)
class LogPage[C]:
    """The revisions of one response. It can be empty even if more pages follow."""

    entries: list[LogEntry[C]]
    #: The `revision` at which the log continues, or None at its end.
    next: int | None
    #: True on the last page if older matching changes may have been compacted, or have no stamp.
    is_cut_off: bool


class Log(Paged[LogPage[LogChange]]):
    def __init__(
        self,
        span: Span,
        *,
        since: datetime | None = None,
        until: datetime | None = None,
        user: str | None = None,
        after: int = 0,
        values: bool = False,
        with_locks: bool = False,
        limit: int | None = None,
        revision: int = 0,
        serializable: bool = False,
    ) -> None:
        start, end = bounds(span)
        if user is not None and not 0 < len(user.encode()) <= kv.KV_USER_MAX:
            raise LimitError(f"user must have between 1 and {kv.KV_USER_MAX} bytes; got {user!r}")
        # On the wire, equal bounds would select one key instead of none.
        super().__init__(0 if end and start == end else limit)
        self._args = kv.KvLogArgs(
            spans=[kv.KvSpan(start, end)],
            flags=(kv.KV_LOG_VALUES if values else 0) | (kv.KV_LOG_LOCKS if with_locks else 0),
            limit=0,
            revision=revision,
            after=after,
            since_ms=None if since is None else milliseconds("since", since),
            until_ms=None if until is None else milliseconds("until", until),
            user=user or "",
            consistency=consistency(serializable),
        )

    async def fetch(self, operation: Operation) -> list[LogPage[LogChange]]:
        self._args.limit = self._page_limit
        result = (await call(operation, procedures.LOG, self._args)).result
        if (page := result.ok) is None:
            raise refusal(result)
        self._args.revision = page.next
        self._count_page(len(page.entries), has_more=page.next != 0)
        return [LogPage(list(map(_entry, page.entries)), page.next or None, page.cut_off)]


def _entry(entry: kv.KvLogEntry) -> LogEntry[LogChange]:
    stamp = stamp_of(entry.stamp)
    changes = [
        LogChange(*pair_fields(event.pair), "delete" if event.kind else "put", event.previous) for event in entry.events
    ]
    return LogEntry(entry.revision, stamp.time, stamp.author, stamp.is_expiry, changes)
