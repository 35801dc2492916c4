from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from ._errors import refusal
from ._keys import Span, bounds
from ._lists import pages
from ._servers import Servers
from .gen import kv

# Short, because a server that hangs looks like one that waits.
_WAIT = 2
# Cluster, revision, and how many pairs of its state or of its changes were seen, unless all were.
_POSITION = re.compile(r"([0-9a-f]{1,14}):([0-9]{1,16})(?::([sc])([0-9]{1,15}))?")


@dataclass(slots=True)
class Change(kv.KvPair):
    """A change of one key, or a pair of the initial "state". A "delete" has only `key` and `mod_revision`."""

    kind: Literal["state", "put", "delete"]
    #: The position after this change. Save it once the change is processed, and pass it as `after` to resume.
    position: str


@dataclass(slots=True)
class Batch:
    """A group of changes from `watch_batches`. There are four kinds:

    - "state" contains some of the pairs that existed when the watch started.
    - "ready" is yielded once, when the initial state is complete. No later change will be missed.
    - "changes" contains all watched changes of one revision.
    - "progress" is yielded every few seconds, and means that no watched key changed up to this revision.
    """

    kind: Literal["state", "ready", "changes", "progress"]
    revision: int
    changes: list[Change]
    position: str


def _change(pair: kv.KvPair, kind: Literal["state", "put", "delete"], position: str) -> Change:
    return Change(pair.key, pair.value, pair.create_revision, pair.mod_revision, pair.key_version, kind, position)


class Watch:
    """A watch. It is established when it is created, before iteration starts."""

    def __init__(self, servers: Servers, span: Span, from_revision: int, after: str | None, with_state: bool) -> None:
        start, end = bounds(span)
        if end and start >= end:
            raise ValueError("the end of the span must come after its start")
        if from_revision and (after is not None or with_state):
            raise ValueError("from_revision cannot be combined with after or with_state")
        self._servers, self._span, self._next = servers, span, from_revision
        self._spans = [kv.KvSpan(start, start if start and end == start + b"\0" else end)]
        # Where an earlier watch has stopped.
        self._cluster, self._revision, self._part, self._count = 0, 0, "s" if with_state else "", 0
        if after is not None:
            if (match := _POSITION.fullmatch(after.strip())) is None:
                raise ValueError(f"after must be a position returned by a watch; got {after!r}")
            self._cluster, self._revision = int(match[1], 16), int(match[2])
            self._part, self._count = match[3] or "", int(match[4] or 0)
            self._next = self._revision + (self._part != "c")
        # It says which cluster answers, where "now" is, and whether the position is known.
        self._first = self._ask(0)

    def __iter__(self) -> Iterator[Batch]:
        answer = self._first
        if self._part == "s":
            yield from self._state()
            answer = kv.KvWatchOk([], self._next)
        yield self._empty("ready", (self._next or answer.next) - 1)
        while True:
            for revision, events in itertools.groupby(answer.events, lambda event: event.pair.mod_revision):
                yield self._changes(revision, list(events))
            self._next = answer.next
            answer = self._ask(_WAIT)
            if not answer.events:
                yield self._empty("progress", answer.next - 1)

    def _ask(self, wait: int) -> kv.KvWatchOk:
        args = kv.KvWatchArgs(self._cluster, self._next, self._spans, 0, wait * 1000, 0)
        res = self._servers.outlast(lambda: self._servers.call(kv.KvV1Client.watch, args, wait=wait))
        if res.result.ok is None:
            raise refusal(res.result)
        self._cluster = res.header.cluster
        return res.result.ok

    def _state(self) -> Iterator[Batch]:
        seen = 0
        for page in pages(self._servers, self._span, revision=self._revision, outlasts=True):
            at = f"{self._cluster:x}:{page.revision}"
            numbered = enumerate(page.pairs, seen + 1)
            changes = [_change(pair, "state", f"{at}:s{n}") for n, pair in numbered if n > self._count]
            seen, self._next = seen + len(page.pairs), page.revision + 1
            if changes:
                yield Batch("state", page.revision, changes, changes[-1].position)

    def _changes(self, revision: int, events: list[kv.KvEvent]) -> Batch:
        at = f"{self._cluster:x}:{revision}"
        changes = [
            _change(event.pair, "delete" if event.kind else "put", at if n == len(events) else f"{at}:c{n}")
            for n, event in enumerate(events, 1)
            if revision != self._revision or n > self._count
        ]
        return Batch("changes", revision, changes, at)

    def _empty(self, kind: Literal["ready", "progress"], revision: int) -> Batch:
        rest = f"{self._revision}:c{self._count}" if revision < self._revision else revision
        return Batch(kind, revision, [], f"{self._cluster:x}:{rest}")
