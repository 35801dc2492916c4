"""Observes who holds a lock (rule 6.7)."""

from __future__ import annotations

import contextlib
import copy

from .. import check
from .._errors import CompactedError, UnavailableError, UncertainError, refused
from .._keys import Span
from ..gen import kv
from .engine import Operation
from .lists import TICKET_SUFFIX, Entries, Listing
from .source import Source
from .transactions import Branch, transact
from .watch import Watch


class Holders(Source[kv.KvPair | None]):
    waits = True

    def __init__(self, name: bytes) -> None:
        self._name = name
        self._queue = Span.prefix(name + b"/00")
        self._holder: kv.KvPair | None = None
        self._has_reported = False
        #: Watches for the next change of the holder. It is None while the queue has to be read.
        self._watch: Watch | None = None

    async def fetch(self, operation: Operation) -> list[kv.KvPair | None]:
        try:
            if self._watch is None:
                return await self._read_holder(operation)
            if any(batch.changes for batch in await self._watch.fetch(operation)):
                self._watch = None
        except CompactedError:
            # No history is needed, because the next read finds the current holder.
            self._watch = None
        return []

    async def _read_holder(self, operation: Operation) -> list[kv.KvPair | None]:
        listing = Listing(self._queue, kv.KvListWhat.KV_LIST_PAIRS, limit=1)
        while not listing.is_done:
            [page] = await listing.fetch(operation)
        holder = page.pairs[0] if page.pairs else None
        if holder is not None and not await self._is_queue_entry(operation, holder.key, page.revision):
            raise refused(kv.KvStatus.KV_INVALID, f"{holder.key!r} is not an entry in a lock's queue")
        is_new = not self._has_reported or holder != self._holder
        self._has_reported = True
        self._holder = copy.copy(holder)
        self._watch = Watch(self._queue if holder is None else Span.key(holder.key), page.revision + 1)
        return [holder] if is_new else []

    async def _is_queue_entry(self, operation: Operation, key: bytes, revision: int) -> bool:
        if TICKET_SUFFIX.match(key[len(self._name) :]) is None:
            return False
        # A numbered key has the same form, but cannot be added behind an entry of a lock.
        if self._holder is not None:
            return True
        try:
            entries = await Entries(Span.key(key), values=False, separator=b"", revision=revision).fetch(operation)
            return all(entry.is_lock for entry in entries)
        except UnavailableError as error:
            if not error.is_unsupported:
                raise
        # Release 0.2.0 lacks KV_ENTRIES.
        is_permanent = Branch(when=[check.exists(key), check.has_lease(key, None)])
        while True:
            # This transaction changes nothing, so it is safe to repeat.
            with contextlib.suppress(UncertainError):
                return (await transact(operation, is_permanent, Branch())).branch == 1
