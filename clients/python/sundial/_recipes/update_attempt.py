"""One run of an update's callback: its reads, its writes and its commit (rule 16.1)."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, overload

from .. import check, op
from .._core import reads
from .._core.engine import Operation, Write
from .._core.lists import Entries, Entry
from .._core.transactions import Branch, transact
from .._errors import CompactedError, ConflictError, RefusedError, UncertainError
from .._keys import Bytes, Span, contains
from ..codec import Codec
from ..gen import kv
from .scope import Scope
from .typed import KeyValue
from .update_fields import keeping_fields, with_moved_fields

#: A key's value and `mod_revision`.
State = tuple[bytes | None, int]
_MISSING: State = (None, 0)

# After this many repetitions, a failed commit counts as a conflict, so that the update pauses and eventually warns.
_RECHECKS_MAX = 8


@dataclass
class Snapshot:
    """The state of some keys at one revision."""

    revision: int
    keys: dict[bytes, State]
    #: If the snapshot is the result of a successful commit, the length of that commit's streak.
    streak_length: int = 0
    #: How many more commits of the streak may follow without a pause.
    commits_left: int = 0


def _state_of(pair: kv.KvPair | None) -> State:
    return _MISSING if pair is None else (pair.value, pair.mod_revision)


def _mod_revisions(entries: list[Entry]) -> dict[bytes, int]:
    return {entry.key: entry.mod_revision for entry in entries}


class UpdateAttempt:
    """A context manager around the callback. `known` has keys that need not be read again."""

    def __init__(self, new_operation: Callable[[type[Operation]], Operation], known: Snapshot | None) -> None:
        #: The revision of all reads, or None before the first response.
        self.revision = None if known is None else known.revision
        self.reads: dict[bytes, State] = {}
        #: The stored values that the callback has read.
        self.stored_values: dict[bytes, bytes | None] = {}
        #: The last value of each key that the callback has read and deleted.
        self.deleted_values: dict[bytes, bytes] = {}
        #: The new values. A deletion is None.
        self.writes: dict[bytes, bytes | None] = {}
        #: Whether the revision could not be read. The callback must then run again, even if it has caught the error.
        self.is_void = False
        self._new_operation = new_operation
        self._known = {} if known is None else known.keys
        #: The ranges that were read, each with the `mod_revision` of its keys.
        self._ranges: list[tuple[Span, dict[bytes, int]]] = []
        #: The keys that were deleted at any point. They lose their leases, even if they were then put again.
        self._deleted: set[bytes] = set()
        self._pending_reads = 0
        self._first_read = asyncio.Lock()
        self._has_ended = False

    def __enter__(self) -> UpdateAttempt:
        return self

    def __exit__(self, _kind: object, error: object, _traceback: object) -> bool:
        self._has_ended = True
        if error is None and self._pending_reads > 0 and not self.is_void:
            raise RuntimeError("the update's callback ended during a read; finish all work that uses tx inside it")
        return self.is_void and isinstance(error, Exception)

    @property
    def is_in_application(self) -> bool:
        """Whether the callback is running, and waits for none of its reads."""
        return not self._has_ended and self._pending_reads == 0

    def write(self, key: bytes, value: bytes | None) -> None:
        self._require_running()
        if value is None:
            self._deleted.add(key)
            if (stored := self.stored_values.get(key)) is not None:
                self.deleted_values.setdefault(key, self.writes.get(key) or stored)
        else:
            self.deleted_values.pop(key, None)
        self.writes[key] = value

    def complete_moves(self, codec: Codec[Any]) -> None:
        """Call this when the callback has ended, because the put and the deletion of a move come in either order."""
        if not self.deleted_values:
            return
        stored = self.stored_values
        if created := {key: new for key, new in self.writes.items() if new is not None and stored.get(key) is None}:
            self.writes |= with_moved_fields(codec, self.deleted_values.values(), created)

    async def get(self, key: bytes) -> bytes | None:
        self._require_running()
        if key in self.writes:
            return self.writes[key]
        state = self.reads.get(key) or self._known.get(key) or await self._fetch(key)
        self._require_running()
        self.reads[key] = state
        self.stored_values[key] = state[0]
        return state[0]

    async def scan(self, span: Span) -> list[tuple[bytes, bytes]]:
        async with self._reading():
            entries, self.revision = await self._list(span, self.revision, values=True)
        self._require_running()
        self._ranges.append((span, _mod_revisions(entries)))
        values: dict[bytes, bytes | None] = {entry.key: entry.value for entry in entries}
        self.stored_values.update(values)
        values.update((key, value) for key, value in self.writes.items() if contains(span, key))
        return sorted((key, value) for key, value in values.items() if value is not None)

    def contended_keys(self) -> list[bytes]:
        """Returns the keys, and the starts of the ranges, that were both read and written."""
        starts = [span.start for span, _ in self._ranges if any(contains(span, key) for key in self.writes)]
        return starts + [key for key in self.writes if key in self.reads]

    async def commit(self) -> tuple[bool, Snapshot | None]:
        """Returns whether the writes were applied, and the state of the keys afterwards if it is known.

        Repeats a commit that failed because of changes that the callback cannot see, such as lock entries (rule 16.2).
        """
        is_applied, latest = await self._commit_once()
        for _ in range(_RECHECKS_MAX):
            if is_applied or not self._may_be_range_conflict(latest) or not await self._confirm_ranges():
                break
            is_applied, latest = await self._commit_once()
        return is_applied, latest

    def _may_be_range_conflict(self, latest: Snapshot | None) -> bool:
        return bool(self._ranges) and (latest is None or latest.keys == self.reads)

    async def _confirm_ranges(self) -> bool:
        """Moves the attempt to the latest revision, if its ranges have the same contents there."""
        revision = None
        for span, mod_revisions in self._ranges:
            try:
                entries, revision = await self._list(span, revision, values=False)
            except RefusedError as error:
                if error.code in reads.UNREADABLE_REVISION:
                    return False
                raise
            if _mod_revisions(entries) != mod_revisions:
                return False
        self.revision = revision
        return True

    async def _commit_once(self, *, refetches: bool = True) -> tuple[bool, Snapshot | None]:
        # Reading the keys again in a failed commit saves the next attempt a round trip.
        otherwise = [Branch(then=[op.get(key) for key in self.reads])] if refetches and self.reads else []
        try:
            with self._new_operation(Write) as operation:
                done = await transact(operation, self._guarded_writes(), *otherwise)
        except ConflictError:
            return False, None
        except CompactedError as error:
            if operation.requests_sent > 1:
                raise UncertainError(
                    "the update may or may not have been applied (its history was compacted)"
                ) from error
            return False, None
        except RefusedError as error:
            if otherwise and error.code in ("TOO_LARGE", "INVALID"):
                return await self._commit_once(refetches=False)
            raise
        if done.branch == 0:
            written = {key: _MISSING if value is None else (value, done.revision) for key, value in self.writes.items()}
            return True, Snapshot(done.revision, self.reads | written)
        states = [_state_of(result.pairs[0] if result.pairs else None) for result in done.results]
        return False, Snapshot(done.revision, dict(zip(self.reads, states, strict=True)))

    def _guarded_writes(self) -> Branch:
        checks = [check.has_revision(key, mod_revision) for key, (_, mod_revision) in self.reads.items()]
        checks += [check.unchanged_since(span, self.revision or 0) for span, _ in self._ranges]
        steps = [
            op.delete(key) if value is None else op.put(key, value, keep_lease=key not in self._deleted)
            for key, value in self.writes.items()
        ]
        return Branch(when=checks, then=steps)

    async def _list(self, span: Span, revision: int | None, *, values: bool) -> tuple[list[Entry], int | None]:
        """Returns a range without its lock entries, and its revision. None selects the latest revision."""
        entries: list[Entry] = []
        listing = Entries(span, values=values, separator=b"", revision=revision or 0, with_locks=True)
        while not listing.is_done and revision != reads.EMPTY_STORE:
            with self._new_operation(Operation) as operation:
                entries += [entry for entry in await listing.fetch(operation) if not entry.is_lock]
            revision = listing.revision
        return entries, revision

    async def _fetch(self, key: bytes) -> State:
        async with self._reading():
            if self.revision == reads.EMPTY_STORE:
                return _MISSING
            with self._new_operation(Operation) as operation:
                pair, self.revision = await reads.get(operation, key, self.revision or 0)
            return _state_of(pair)

    @asynccontextmanager
    async def _reading(self) -> AsyncIterator[None]:
        """The first read selects the revision, so it runs alone. Later reads can overlap."""
        self._pending_reads += 1
        try:
            async with self._first_read:
                if self.revision is None:
                    yield
                    return
            yield
        except RefusedError as error:
            self.is_void |= error.code in reads.UNREADABLE_REVISION
            raise
        finally:
            self._pending_reads -= 1

    def _require_running(self) -> None:
        if self._has_ended:
            raise RuntimeError("the update's callback has already ended; finish all work that uses tx inside it")


class UpdateHandle[V]:
    """The part of `Update` that is the same in both clients."""

    def __init__(self, attempt: UpdateAttempt, scope: Scope[V]) -> None:
        self._attempt = attempt
        self._scope = scope

    @overload
    def put(self: UpdateHandle[bytes], key: Bytes, value: Bytes) -> None: ...
    @overload
    def put(self, key: Bytes, value: V) -> None: ...
    def put(self, key: Bytes, value: Any) -> None:
        """Sets a key to a value when the update commits. The key keeps its expiry, unless the update has deleted it.

        If the update has read the key, it also keeps the stored fields that the codec does not know. Raises DecodeError
        if they have no place in the value, as in a list that the update has changed.
        """
        key = self._scope.key(key)
        data = self._scope.encode(value)
        if (stored := self._attempt.stored_values.get(key)) is not None:
            data = keeping_fields(self._scope.codec, key, stored, data)
        self._attempt.write(key, data)

    def delete(self, key: Bytes) -> None:
        """Deletes a key when the update commits. Its unknown fields move to a new key that gets the same value."""
        self._attempt.write(self._scope.key(key), None)

    async def _get(self, key: Bytes) -> KeyValue[V] | None:
        key = self._scope.key(key)
        value = await self._attempt.get(key)
        return None if value is None else self._key_value(key, value)

    async def _scan(self, span: Span) -> list[KeyValue[V]]:
        return [self._key_value(key, value) for key, value in await self._attempt.scan(self._scope.span(span))]

    def _key_value(self, key: bytes, value: bytes) -> KeyValue[V]:
        return KeyValue(self._scope.codec, self._scope.relative(key), value)
