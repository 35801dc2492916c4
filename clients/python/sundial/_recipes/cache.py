"""A local copy of a key range (section 13)."""

import copy
import dataclasses
import itertools
import logging
import math
import threading
import weakref
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any

from .._core.engine import Engine, Operation
from .._core.holds import lease_clock
from .._core.lists import Listing
from .._core.own_locks import OwnLocks
from .._core.watch import poll
from .._errors import ClosedError, CompactedError, DecodeError, Error, LimitError, RefusedError, WaitTimeoutError
from .._keys import Bytes, Span, contains
from ..gen import kv
from .cache_changes import Backlog, Difference
from .scope import Scope
from .service import Service
from .typed import TypedPair

DEFAULT_MAX_BYTES = 64 << 20
_POLL_TIME = 2
#: A poll is overdue this long after the previous response (rule 13.6).
_OVERDUE_AFTER = _POLL_TIME + 3
_CATCH_UP_INTERVAL = 0.05
#: How long the first read after a fork waits for the changes that the inherited copy lacks.
_RESUME_WAIT = 2
#: A cache applies a backlog of this many bytes more than its own size, because a reload merges revisions.
_SLACK_BYTES = 4 << 20
_RESTORED = ("OTHER_CLUSTER", "FUTURE_REVISION")

#: None marks a key that is being deleted.
Pairs = dict[bytes, kv.KvPair | None]
#: The pairs whose values the codec rejects, with the reasons.
Invalid = list[tuple[kv.KvPair, DecodeError]]
OnError = Callable[[Error], object]

_logger = logging.getLogger("sundial")


def _size(pair: kv.KvPair | None) -> int:
    return 0 if pair is None else len(pair.key) + len(pair.value)


class _Lag:
    """Measures the backlog of changes that a cache had when it last learned the store's revision (rule 13.3)."""

    def __init__(self) -> None:
        #: True while the backlog needs more than one response.
        self.is_behind = False
        self._store_revision = 0
        #: The size of the changes that the cache has received without reaching that revision.
        self._bytes = 0

    def note(self, events: Sequence[kv.KvEvent], cache_revision: int, store_revision: int) -> None:
        """Call this after applying the events of a response."""
        if cache_revision < self._store_revision:
            # An empty response may come from a server that lags, which must not be polled in a tight loop.
            self.is_behind = len(events) > 0
            self._bytes += sum(_size(event.pair) for event in events)
        else:
            self.is_behind = self._bytes > 0 and cache_revision < store_revision
            self._store_revision = store_revision
            self._bytes = 0

    def is_worth_reloading(self, cache_bytes: int) -> bool:
        return self._bytes > cache_bytes + _SLACK_BYTES


class CacheFeed(Service):
    """Loads the pairs and keeps them up to date. Other threads read them without a mutex."""

    def __init__(
        self,
        engine: Engine,
        scope: Scope[Any],
        spans: Sequence[Span],
        max_bytes: int,
        on_error: OnError | None,
        *,
        with_locks: bool,
        follows_restores: bool = False,
    ) -> None:
        """The spans must not overlap."""
        if not max_bytes > 0:
            raise ValueError(f"max_bytes must be greater than 0; got {max_bytes}")
        if any(span.end and span.start >= span.end for span in spans):
            raise ValueError("the end of the span must come after its start")
        super().__init__(engine, f"the cache of {', '.join(map(repr, spans))}")
        self.pairs: Pairs = {}
        self.revision = 0
        #: Counts the loads and the revisions that have changed the pairs. It is 0 until the first load.
        self.state_count = 0
        #: The revision at which the cache has caught up. After a failure, it is infinite until a server responds.
        self.target_revision = math.inf
        self._response_due = lease_clock() + _OVERDUE_AFTER
        #: When an overdue response was last processed. Only a later poll can show that the cache is current.
        self._was_overdue_at = -math.inf
        self._backlogs: set[weakref.ref[Backlog[Any]]] = set()
        #: Keeps another thread from subscribing in the middle of a revision.
        self._revision_mutex = threading.Lock()
        self._scope = scope
        self._on_error = on_error
        self.spans = spans
        self._follows_restores = follows_restores
        #: True until the pairs are those of the cluster that the feed follows.
        self._needs_load = True
        self._with_locks = with_locks
        self._bytes = 0
        self._max_bytes = max_bytes
        self.lag = _Lag()
        self._is_hurrying = False
        self._wake_hurry: Callable[[], None] = lambda: None
        self._was_stopped_by_client = False
        #: True from a restore of the cluster until `close`. The feed has ended, but its pairs are still readable.
        self._is_frozen = False

    def require_readable(self) -> None:
        """A shutdown stops the feed, but the work that it waits for can still read the last revision (rule 13.5)."""
        is_finishing_work = self._was_stopped_by_client and "call" not in self.engine.stopped_kinds
        if not is_finishing_work and not self._is_frozen:
            self.require_running()
        if (denial := self.job.denial) is not None:
            raise copy.copy(denial)

    def end(self, error: Error) -> None:
        if self.is_running:
            self._was_stopped_by_client = isinstance(error, ClosedError) and "wait" in self.engine.stopped_kinds
            self._is_frozen = error.code in _RESTORED
        super().end(error)

    async def close(self) -> None:
        if self._is_frozen:
            self._is_frozen = False
            self.pairs = {}
        await super().close()

    def subscribe[V](self, scope: Scope[V]) -> Backlog[V]:
        """Returns a backlog that starts with the current state. Any thread may call this."""
        with self._revision_mutex:
            pairs = self.pairs
            backlog = Backlog(self, scope, self.revision, {key: (False, pairs[key]) for key in sorted(pairs)})
            self._backlogs.add(weakref.ref(backlog, self._backlogs.discard))
        return backlog

    async def load(self, operation: Operation, *, wait_for_cluster: bool) -> None:
        """Makes the first load."""
        self.job.waits_for_cluster = wait_for_cluster
        await self.job.retry(operation, lambda: self._load(operation))

    def resumed_on(self, engine: Engine) -> CacheFeed:
        """Returns a feed for a forked child, which continues at this feed's revision."""
        feed = CacheFeed(
            engine,
            self._scope,
            self.spans,
            self._max_bytes,
            self._on_error,
            with_locks=self._with_locks,
            follows_restores=self._follows_restores,
        )
        # The fork may have interrupted `_apply`. Applying that revision again does no harm.
        feed.pairs = {key: pair for key, pair in self.pairs.items() if pair is not None}
        feed._bytes = sum(map(_size, feed.pairs.values()))
        feed.revision = self.revision
        feed.state_count = self.state_count
        feed._needs_load = self._needs_load
        feed.job.denial = self.job.denial
        feed.start_following()
        return feed

    def start_following(self) -> None:
        """Without an earlier load, the feed begins with one."""
        self.job.has_succeeded = True
        self.start(self._follow)
        self.start(self._hurry)

    @property
    def is_current(self) -> bool:
        is_served = self.is_running and self.job.denial is None and lease_clock() <= self._response_due
        return is_served and self.revision >= self.target_revision and not self.lag.is_behind

    async def catch_up(self) -> None:
        """Gives a resumed feed a short time to become current."""
        with Operation(self.engine, "wait", _RESUME_WAIT) as operation, self.joined_by(operation):
            while not self.is_current and operation.time_left > 0:
                await operation.pause(_CATCH_UP_INTERVAL)

    async def wait_for(self, revision: int, timeout: float) -> None:
        with Operation(self.engine, "wait", timeout) as operation, self.joined_by(operation):
            while self.revision < revision:
                if operation.time_left <= 0:
                    raise WaitTimeoutError(f"the cache did not reach revision {revision} within {timeout:g} seconds")
                # While the cache is behind, its own polls return at once.
                if not self._is_hurrying and not self.lag.is_behind:
                    self._is_hurrying = True
                    self._wake_hurry()
                await operation.pause(_CATCH_UP_INTERVAL)

    async def _hurry(self, operation: Operation) -> None:
        """Polls for the waiters, because the long poll does not return for a revision that changed only other keys.

        This is a task of its own, so that a waiter's timeout does not abandon a response that is on its way.
        """
        self._wake_hurry = operation.wake
        while True:
            while not self._is_hurrying:
                await operation.pause()
            await self.job.retry(operation, lambda: self._poll(operation, 0))
            self._is_hurrying = False

    async def _follow(self, operation: Operation) -> None:
        await self._follow_until_restore(operation)
        while True:
            _logger.warning("the cluster was restored or replaced, so %s is loaded again", self.description)
            # The client's own engine stays bound to its cluster.
            engine = Engine(dataclasses.replace(self.engine.cluster, id=0), OwnLocks())
            try:
                with Operation(engine, "wait", math.inf) as unbound, self.joined_by(unbound):
                    unbound.is_background = True
                    await self._follow_until_restore(unbound)
            finally:
                await engine.close()

    async def _follow_until_restore(self, operation: Operation) -> None:
        def poll_once() -> Awaitable[bool]:
            return self._poll(operation, self._poll_time())

        operation.on_failure = self._fall_behind
        try:
            while True:
                if self._needs_load or not await self.job.retry(operation, poll_once):
                    self._fall_behind()
                    await self.job.retry(operation, lambda: self._load(operation))
        except Error as error:
            if not self._follows_restores or error.code not in _RESTORED:
                raise
        self._fall_behind()
        self._needs_load = True

    def _poll_time(self) -> float:
        # The rest of a backlog may change only other keys, for which a long poll would not return. After a failure or
        # a fork, only a response can show that the cache is current.
        return 0 if self.lag.is_behind or self.target_revision == math.inf else _POLL_TIME

    def _fall_behind(self) -> None:
        self.target_revision = math.inf

    async def _poll(self, operation: Operation, wait: float) -> bool:
        """Applies the next changes, and returns False if the cache must be reloaded. Polls may overlap."""
        sent_at = lease_clock()
        try:
            header, polled = await poll(operation, self.spans, self.revision + 1, wait, with_locks=self._with_locks)
        except RefusedError as error:
            # A gateway returns TOO_LARGE for a revision whose changes do not fit in one response.
            if error.code in ("COMPACTED", "TOO_LARGE"):
                return False
            raise
        operation.require_running()
        invalid: Invalid = []
        shown = (event for event in polled.events if self._scope.shows(event.pair))
        for revision, events in itertools.groupby(shown, lambda event: event.pair.mod_revision):
            if revision > self.revision:
                changed: Pairs = {event.pair.key: None if event.kind else event.pair for event in events}
                invalid += self._apply_valid(revision, changed, self._find_invalid(changed.values()))
        self._report_invalid(invalid)
        if polled.next - 1 > self.revision:
            self.revision = polled.next - 1
            self.notify()
        self._note_response(sent_at, header.revision)
        self.lag.note(polled.events, self.revision, header.revision)
        return not self.lag.is_worth_reloading(self._bytes)

    def _note_response(self, sent_at: float, store_revision: int) -> None:
        now = lease_clock()
        if now > self._response_due:
            # The response may have waited in the socket while the process was paused.
            self._was_overdue_at = now
            self._fall_behind()
        elif sent_at >= self._was_overdue_at:
            self.target_revision = min(self.target_revision, store_revision)
        self._response_due = now + _OVERDUE_AFTER

    async def _load(self, operation: Operation) -> None:
        while True:
            try:
                revision, loaded, invalid = await self._read_all(operation)
                break
            except CompactedError:
                continue
        operation.require_running()
        changed: Pairs = {key: None for key in self.pairs if key not in loaded}
        changed.update((key, pair) for key, pair in loaded.items() if pair != self.pairs.get(key))
        if revision > self.revision or self._needs_load:
            self._report_invalid(self._apply_valid(revision, changed, invalid))
        self._needs_load = False
        self.target_revision = revision
        self._response_due = lease_clock() + _OVERDUE_AFTER
        self.lag = _Lag()

    async def _read_all(self, operation: Operation) -> tuple[int, Pairs, Invalid]:
        """Reads all spans at the revision of the first page."""
        loaded: Pairs = {}
        invalid: Invalid = []
        size = revision = 0
        for span in self.spans:
            listing = Listing(span, kv.KvListWhat.KV_LIST_PAIRS, revision=revision, with_locks=self._with_locks)
            while not listing.is_done:
                [page] = await listing.fetch(operation)
                operation.restart_timeout()
                pairs = list(filter(self._scope.shows, page.pairs))
                size += sum(map(_size, pairs))
                self._require_room(size)
                loaded.update((pair.key, pair) for pair in pairs)
                invalid += self._find_invalid(pairs)
                revision = page.revision
            # The store is still empty. A further read at revision 0 would see later writes.
            if revision == 0:
                break
        return revision, loaded, invalid

    def _find_invalid(self, pairs: Iterable[kv.KvPair | None]) -> Invalid:
        return [(pair, error) for pair in pairs if pair and (error := self._scope.decode_error(pair))]

    def _apply_valid(self, revision: int, changed: Pairs, invalid: Invalid) -> Invalid:
        """Applies the changes that replace no valid value with an invalid one. Returns the new invalid values."""
        for pair, _ in invalid:
            cached = self.pairs.get(pair.key)
            if cached is not None and self._scope.decode_error(cached) is None:
                del changed[pair.key]
        new = [(pair, error) for pair, error in invalid if pair.mod_revision > self.revision]
        self._apply(revision, changed)
        return new

    def _report_invalid(self, invalid: Invalid) -> None:
        if self._on_error is not None:
            for _, error in invalid:
                self.engine.loop.call_soon(self._on_error, error)
        elif invalid:
            # The codec's message is left out, because it may quote a secret.
            _logger.warning(
                "a cache cannot decode the value of %r%s, and keeps the last valid value if it has one. "
                "Correct the value; on_error receives the reason",
                invalid[0][0].key,
                f" and of {len(invalid) - 1} more" if len(invalid) > 1 else "",
            )

    def _apply(self, revision: int, changed: Pairs) -> None:
        self._bytes += sum(_size(pair) - _size(self.pairs.get(key)) for key, pair in changed.items())
        self._require_room(self._bytes)
        difference: Difference = {key: (key in self.pairs, pair) for key, pair in changed.items()}
        with self._revision_mutex:
            # This one step is atomic, so no thread sees a part of the revision.
            self.pairs.update(changed)
            self.state_count += 1
            self.revision = revision
            for key, pair in changed.items():
                if pair is None:
                    del self.pairs[key]
            for reference in self._backlogs.copy():
                if (backlog := reference()) is not None:
                    backlog.add(revision, difference)
        self.notify()

    def _require_room(self, size: int) -> None:
        if size > self._max_bytes:
            raise LimitError(f"{self.description} exceeds {self._max_bytes} bytes; raise max_bytes or cache fewer keys")

    def _clean_up(self, error: Error) -> None:
        if not self._was_stopped_by_client and not self._is_frozen:
            self.pairs = {}
        if isinstance(error, ClosedError):
            return
        if self._on_error is not None:
            self.engine.loop.call_soon(self._on_error, error)
        else:
            _logger.warning("%s has stopped following the store: %s", self.description, error)


class CacheHandle[V](ABC):
    """The part of `Cache` that is the same in both clients.

    Once the cache has ended, reads raise the reason. After a restore of the cluster, they return the last values.
    """

    def __init__(self, feed: CacheFeed, scope: Scope[V]) -> None:
        self._latest_feed = feed
        self._scope = scope

    @property
    def _feed(self) -> CacheFeed:
        self._resume_after_fork()
        return self._latest_feed

    def _resume_after_fork(self) -> None:
        if self._latest_feed.was_running_at_fork:
            self._resume()

    @abstractmethod
    def _resume(self) -> None:
        """Replaces the feed that a forked child has inherited."""

    @property
    def revision(self) -> int:
        """The revision of the store that the cache shows. It never decreases."""
        return self._feed.revision

    @property
    def is_current(self) -> bool:
        """False until the cache has caught up after a failed or overdue poll or a large backlog, and at its end."""
        return self._feed.is_current

    def get(self, key: Bytes) -> TypedPair[V] | None:
        """Returns a pair without making a request, or None if the key does not exist.

        Raises ValueError if the key is outside the cached range.
        """
        stored_key = self._scope.key(key)
        feed = self._feed
        pair = feed.pairs.get(stored_key)
        feed.require_readable()
        if pair is None and not contains(feed.spans[0], stored_key):
            raise ValueError(
                f"the key {key!r} is outside the cached range; pass the whole key, including the cache's prefix"
            )
        return self._scope.optional_pair(pair)

    def entries(self) -> list[TypedPair[V]]:
        """Returns all pairs at one revision, in key order."""
        feed = self._feed
        pairs = feed.pairs.copy()
        feed.require_readable()
        return [self._scope.pair(pair) for key in sorted(pairs) if (pair := pairs[key]) is not None]

    def _subscribe(self) -> Backlog[V]:
        return self._feed.subscribe(self._scope)
