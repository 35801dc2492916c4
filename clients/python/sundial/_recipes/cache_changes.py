"""The notifications of a cache for one consumer (rule 13.2)."""

from collections import deque
from dataclasses import dataclass

from .._core.engine import Operation
from .._core.source import Source
from ..gen import kv
from .scope import Scope
from .service import Service
from .typed import TypedPair, text_of_key

#: For each changed key: whether it existed before, and its new pair, or None if it was deleted.
Difference = dict[bytes, tuple[bool, kv.KvPair | None]]

# Later revisions are merged, so that a slow consumer costs bounded memory.
_SEPARATE_REVISIONS_MAX = 16


@dataclass
class CacheChanges[V]:
    """The changes that brought a cache to `revision`."""

    revision: int
    #: The pairs that were created or changed.
    updated: list[TypedPair[V]]
    deleted: list[bytes]

    @property
    def deleted_text(self) -> list[str]:
        """The deleted keys as strings, like a pair's `key_text`."""
        return list(map(text_of_key, self.deleted))


class Backlog[V](Source[CacheChanges[V]]):
    waits = True

    def __init__(self, cache: Service, scope: Scope[V], revision: int, state: Difference) -> None:
        self._cache = cache
        self._scope = scope
        self._revisions: deque[tuple[int, Difference]] = deque()
        #: The first batch. It is delivered even if it is empty, and nothing is merged into it.
        self._state: tuple[int, Difference] | None = (revision, state)

    def add(self, revision: int, difference: Difference) -> None:
        merged = self._revisions.pop()[1] if len(self._revisions) == _SEPARATE_REVISIONS_MAX else {}
        for key, change in difference.items():
            existed, _ = merged.pop(key, change)
            _, pair = change
            if existed or pair is not None:
                merged[key] = (existed, pair)
        if merged:
            self._revisions.append((revision, merged))

    async def fetch(self, operation: Operation) -> list[CacheChanges[V]]:
        with self._cache.joined_by(operation):
            while self._state is None and not self._revisions and operation.time_left > 0:
                await operation.pause()
        if self._state is None and not self._revisions:
            return []
        revision, difference = self._state or self._revisions.popleft()
        self._state = None
        updated = [self._scope.pair(pair) for _, pair in difference.values() if pair is not None]
        deleted = [self._scope.relative(key) for key, (_, pair) in difference.items() if pair is None]
        return [CacheChanges(revision, updated, deleted)]
