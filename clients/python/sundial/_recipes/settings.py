"""Live settings: the document under a prefix as one value that follows the store (section 21)."""

import logging
import re
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass

from .._core.engine import Engine, Operation
from .._core.source import Source
from .._errors import DecodeError, Error, is_outage
from .._keys import Span
from ..gen.kv import KV_SPANS_MAX
from .cache import CacheFeed, OnError
from .document import DocumentError, Documents, Node
from .fallback_file import FallbackFile, State, part_under
from .scope import WHOLE_STORE
from .setting_problems import Mismatch
from .setting_types import filler_for
from .spellings import merged_spellings

_END_OF_NAME = re.compile(r"[/\[]|\Z")

_logger = logging.getLogger("sundial")


@dataclass(frozen=True)
class _Valid[T]:
    value: T
    state: State


@dataclass(frozen=True)
class _Invalid:
    error: DecodeError
    #: The reason without the messages of the application's validation, which may quote a secret.
    summary: str


def _text(key: bytes) -> str:
    return key.decode(errors="backslashreplace")


def _spans_of(prefixes: Sequence[bytes]) -> list[Span]:
    """Leaves out each prefix whose keys are also under another."""
    if not 1 <= len(prefixes) <= KV_SPANS_MAX:
        raise ValueError(f"a document must have between 1 and {KV_SPANS_MAX} prefixes; got {len(prefixes)}")
    outermost: list[bytes] = []
    for prefix in sorted(prefixes):
        if not prefix.endswith(b"/"):
            raise ValueError(f"the prefix of settings must end with a slash, as in 'shop/'; got {prefix!r}")
        if not outermost or not prefix.startswith(outermost[-1]):
            outermost.append(prefix)
    return [Span.prefix(prefix) for prefix in outermost]


class SettingsFeed[T]:
    """Examines each state of a cache, and keeps the last valid one. Other threads read it without a mutex."""

    accepted: _Valid[T]

    def __init__(
        self,
        engine: Engine,
        prefixes: Sequence[bytes],
        schema: type[T],
        file: FallbackFile | None,
        max_bytes: int,
        on_error: OnError | None,
    ) -> None:
        spans = _spans_of(prefixes)
        self.cache = CacheFeed(engine, WHOLE_STORE, spans, max_bytes, on_error, with_locks=False, follows_restores=True)
        self._prefixes = prefixes
        self._layers = [Documents(prefix) for prefix in prefixes]
        self._fill = filler_for(schema)
        self._file = file
        self._on_error = on_error
        #: The store's latest state that was examined, and the cache's `state_count` at that time.
        self._examined: State | None = None
        self._examined_count = 0
        #: The latest `state_count` at which the cache had the accepted state.
        self._valid_count: int | None = None
        #: The latest state that was read from the file, or that the client has tried to write to it.
        self._saved: State | None = None

    @property
    def is_current(self) -> bool:
        return self.cache.is_current and self._valid_count == self.cache.state_count

    async def open(self, operation: Operation, *, wait_for_cluster: bool) -> None:
        saved = None if self._file is None else await self._file.read()
        try:
            await self.cache.load(operation, wait_for_cluster=wait_for_cluster and saved is None)
        except Error as error:
            if saved is None or not is_outage(error):
                raise
            if self._start_from(saved, str(error)):
                self._start_tasks()
                return
            if not wait_for_cluster:
                raise
            saved = None
            operation.restart_timeout()
            await self.cache.load(operation, wait_for_cluster=True)
        self._examined = self._take_state()
        reading = self._read(self._examined)
        if isinstance(reading, _Valid):
            self.accepted = reading
            self._valid_count = self._examined_count
            await self._save()
        elif saved is not None and self._start_from(saved, "the stored settings are invalid"):
            self._report(reading)
        else:
            raise reading.error
        self._start_tasks()

    def resume_on(self, engine: Engine) -> None:
        """Continues in a forked child."""
        self.cache = self.cache.resumed_on(engine)
        # The fork may have interrupted an examination.
        self._layers = [Documents(prefix) for prefix in self._prefixes]
        self._examined = None
        self._examined_count = 0
        self.cache.start(self._examine_changes)
        self.cache.start(self._save_changes)

    def _start_from(self, saved: State, reason: str) -> bool:
        """Returns False if the state of the fallback file is invalid."""
        assert self._file is not None
        reading = self._read(saved)
        if isinstance(reading, _Invalid):
            self._file.warn(f"is not used: {reading.summary}")
            return False
        self._file.warn(f"is used for now, because {reason}")
        self.accepted = reading
        self._saved = saved
        return True

    def _start_tasks(self) -> None:
        self.cache.start_following()
        self.cache.start(self._examine_changes)
        self.cache.start(self._save_changes)

    async def _examine_changes(self, operation: Operation) -> None:
        while True:
            # A cache that has ended has dropped its pairs.
            operation.require_running()
            if self._examined_count != self.cache.state_count:
                self._examine(self._take_state())
            await operation.pause()

    def _take_state(self) -> State:
        self._examined_count = self.cache.state_count
        pairs = self.cache.pairs
        return {key: pair.value for key in sorted(pairs) if (pair := pairs[key]) is not None}

    def _examine(self, state: State) -> None:
        if state == self.accepted.state:
            self._valid_count = self._examined_count
        elif state != self._examined:
            reading = self._read(state)
            if isinstance(reading, _Invalid):
                self._report(reading)
            else:
                self.accepted = reading
                self._valid_count = self._examined_count
                self.cache.notify()
        self._examined = state

    def _read(self, state: State) -> _Valid[T] | _Invalid:
        try:
            return _Valid(self._fill(self._document_of(state)), state)
        except Mismatch as mismatch:
            summary = mismatch.describe(lambda path: self._key_of(path, state), with_details=False)
            reason = mismatch.describe(lambda path: self._key_of(path, state), with_details=True)
        except DocumentError as error:
            summary = reason = str(error)
        except RecursionError:
            summary = reason = "a value is nested too deeply"
        prefixes = ", ".join(repr(_text(prefix)) for prefix in self._prefixes)
        return _Invalid(DecodeError(f"the settings under {prefixes} are invalid: {reason}"), summary)

    def _document_of(self, state: State) -> dict[str, Node]:
        if len(self._layers) == 1:
            return self._layers[0].of(state)
        layers = zip(self._prefixes, self._layers, strict=True)
        return merged_spellings(layer.of(part_under(prefix, state)) for prefix, layer in layers)

    def _key_of(self, path: str, state: State) -> str:
        """Puts a path under the last prefix that has a value for it, or else under the last prefix."""
        ends = [match.start() for match in _END_OF_NAME.finditer(path)]
        for prefix in reversed(self._prefixes):
            # An empty map supplies no value.
            if any(state.get(prefix + path[:end].encode(errors="replace"), b"{}") != b"{}" for end in ends):
                return _text(prefix) + path
        return _text(self._prefixes[-1]) + path

    def _report(self, invalid: _Invalid) -> None:
        if self._on_error is not None:
            self.cache.engine.loop.call_soon(self._on_error, invalid.error)
        else:
            _logger.warning("the settings are invalid, and keep their last valid value: %s", invalid.summary)

    async def _save_changes(self, operation: Operation) -> None:
        while True:
            await self._save()
            await operation.pause()

    async def _save(self) -> None:
        while self._file is not None and self._saved is not self.accepted.state:
            self._saved = self.accepted.state
            await self._file.save(self._saved)


class Values[T](Source[T]):
    """The position of one loop over the settings (rule 21.4)."""

    waits = True

    def __init__(self, feed: SettingsFeed[T]) -> None:
        self._feed = feed
        self._delivered: _Valid[T] | None = None

    async def fetch(self, operation: Operation) -> list[T]:
        with self._feed.cache.joined_by(operation):
            while self._delivered is self._feed.accepted:
                if operation.time_left <= 0:
                    return []
                await operation.pause()
        self._delivered = self._feed.accepted
        return [self._delivered.value]


class SettingsHandle[T](ABC):
    """The part of `LiveSettings` that is the same in both clients."""

    def __init__(self, feed: SettingsFeed[T]) -> None:
        self._feed = feed

    def _resume_after_fork(self) -> None:
        if self._feed.cache.was_running_at_fork:
            self._resume()

    @abstractmethod
    def _resume(self) -> None:
        """Replaces the cache that a forked child has inherited."""

    @property
    def value(self) -> T:
        """The last valid value. Reading it makes no request, and never fails. A change replaces the whole object."""
        self._resume_after_fork()
        return self._feed.accepted.value

    @property
    def is_current(self) -> bool:
        """False while `value` may be outdated: in an outage or a denial, after an invalid change, and at the end."""
        self._resume_after_fork()
        return self._feed.is_current
