"""Decides when an update's callback runs again (rule 16.2)."""

from __future__ import annotations

import logging
import math
import random
import time
import weakref
from collections import deque

from .._core.cluster import checked_timeout
from .._core.engine import Engine, Operation
from .._errors import UnavailableError
from .update_attempt import Snapshot, UpdateAttempt

# How many attempts follow each other without a pause. More conflicts indicate a crowd of contenders.
_EAGER_ATTEMPTS = 32
# The longest pause after a later conflict, as a multiple of the attempt's duration.
_BACKOFF_FACTOR_MAX = 16
# The limit of every pause, in seconds.
_PAUSE_MAX = 2
# After a contended update, its client leaves the key to other clients for this multiple of the time that the update
# has spent losing, and for at most this multiple of a commit's duration.
_REST_FACTOR = 1.5
_REST_FACTOR_MAX = 8
# How many commits may each build on the previous commit's result. Other clients always lose against such a streak, so
# it ends with a pause. Each pause that no other client uses doubles the length.
_FIRST_STREAK_COMMITS = 4
_STREAK_COMMITS_MAX = 32
# The pause lasts this many commits, because a loser needs one to learn the values and one to win.
_STREAK_PAUSE_FACTOR = 2
# An update logs a warning when it has had this many conflicts and has taken this many seconds.
_WARNING_CONFLICTS = 10
_WARNING_DELAY = 10

_logger = logging.getLogger("sundial")
_random = random.SystemRandom()
#: For each client and contended key, the updates that take turns. The first one is running.
_queues: weakref.WeakKeyDictionary[Engine, dict[bytes, deque[Updater]]] = weakref.WeakKeyDictionary()
#: For each client and contended key, the time until which the key is left to other clients.
_rest_ends: weakref.WeakKeyDictionary[Engine, dict[bytes, float]] = weakref.WeakKeyDictionary()


class Updater:
    """A context manager around all attempts of one update. Only `commit` needs the event loop."""

    def __init__(self, engine: Engine, caller: object, timeout: float | None) -> None:
        self._engine = engine
        self._caller = caller
        self._timeout = None if timeout is None else checked_timeout(timeout)
        self._began = time.monotonic()
        self._deadline = self._began + (self._timeout or math.inf)
        self._conflicts = 0
        self._has_warned = False
        #: The pause between this update and the next update in its queue.
        self._handover_delay = 0.0
        self._attempt_began = 0.0
        #: When the update began to wait for other clients. Waiting for other updates of this client does not count.
        self._contest_began = self._began
        self._attempts = 0
        self._snapshot: Snapshot | None = None
        #: The snapshot of the previous update in the queue.
        self._inherited: Snapshot | None = None
        #: The key whose queue this update has joined, and the operation that waits there.
        self._turn: tuple[bytes, Operation] | None = None

    def __enter__(self) -> Updater:
        self._engine.updates[self] = self._caller
        return self

    def __exit__(self, *_: object) -> None:
        del self._engine.updates[self]
        if self._turn is not None:
            key, operation = self._turn
            loop = operation.engine.loop
            loop.call_soon_threadsafe(loop.call_later, self._handover_delay, self._leave_queue, operation.engine, key)

    def attempt(self) -> UpdateAttempt:
        self._attempts += 1
        self._attempt_began = time.monotonic()
        return UpdateAttempt(self._new_operation, self._snapshot)

    async def commit(self, attempt: UpdateAttempt) -> bool:
        """Returns True if the update is done. Otherwise, returns when the next attempt should start."""
        if not attempt.is_void and not attempt.writes:
            return True
        queues = _queues.setdefault(self._engine, {})
        contended = attempt.contended_keys() if self._turn is None else []
        queued = [key for key in contended if key in queues or self._rest_left(key) > 0]
        if attempt.is_void or queued:
            self._snapshot = None
        elif await self._commit(attempt):
            return True
        if contended:
            current = self._snapshot or Snapshot(attempt.revision or 0, attempt.reads)
            changed = [key for key in contended if current.keys.get(key) != attempt.reads.get(key)]
            await self._wait_for_turn((queued or changed or contended)[0], current.revision)
        else:
            await self._back_off()
        return False

    async def _commit(self, attempt: UpdateAttempt) -> bool:
        began = time.monotonic()
        base = self._snapshot or Snapshot(0, {})
        self._snapshot = None
        is_applied, self._snapshot = await attempt.commit()
        if not is_applied:
            self._note_conflict()
            return False
        duration = time.monotonic() - began
        rest = min(_REST_FACTOR * (self._attempt_began - self._contest_began), _REST_FACTOR_MAX * duration)
        if self._turn is not None and rest > duration:
            self._start_rest(self._turn[0], min(rest, _PAUSE_MAX))
        elif self._snapshot is not None:
            _extend_streak(base, self._snapshot)
            if self._snapshot.commits_left == 0:
                self._handover_delay = min(_STREAK_PAUSE_FACTOR * duration, _PAUSE_MAX)
        return True

    def _start_rest(self, key: bytes, duration: float) -> None:
        now = time.monotonic()
        rest_ends = {other: end for other, end in _rest_ends.get(self._engine, {}).items() if end > now}
        rest_ends[key] = now + duration
        _rest_ends[self._engine] = rest_ends

    def _rest_left(self, key: bytes) -> float:
        return max(_rest_ends.get(self._engine, {}).get(key, -math.inf) - time.monotonic(), 0)

    def _note_conflict(self) -> None:
        self._conflicts += 1
        is_starving = self._conflicts >= _WARNING_CONFLICTS and time.monotonic() - self._began >= _WARNING_DELAY
        if is_starving and not self._has_warned:
            self._has_warned = True
            _logger.warning(
                "an update has had %d conflicts, and keeps retrying; its keys change faster than its callback runs. "
                "Shorten the callback, or let all writers of these keys take a lock",
                self._conflicts,
            )

    async def _wait_for_turn(self, key: bytes, seen_revision: int) -> None:
        with self._new_operation(Operation) as operation:
            queue = _queues[operation.engine].setdefault(key, deque())
            is_behind_others = len(queue) > 0
            queue.append(self)
            self._turn = (key, operation)
            # The wait is limited, so that a callback that hangs does not block other updates.
            while queue[0] is not self and operation.time_left > 0:
                await operation.pause()
        # An older snapshot could lack writes that had completed before this update began.
        if self._inherited is not None and self._inherited.revision >= seen_revision:
            self._snapshot = self._inherited
        if is_behind_others:
            self._contest_began = time.monotonic()
        if (rest := self._rest_left(key)) > 0:
            self._snapshot = None
            with self._new_operation(Operation) as operation:
                # The rest must leave the update time to commit.
                await operation.pause(min(rest, (self._deadline - time.monotonic()) / 2))
            self._contest_began = time.monotonic()

    def _leave_queue(self, engine: Engine, key: bytes) -> None:
        queue = _queues[engine][key]
        queue.remove(self)
        if not queue:
            del _queues[engine][key]
        elif (turn := queue[0]._turn) is not None:
            queue[0]._inherited = self._snapshot
            turn[1].wake()

    async def _back_off(self) -> None:
        # Even in a crowd, every other attempt starts at once, because a pause makes the refetched keys useless.
        if self._attempts <= _EAGER_ATTEMPTS or (self._snapshot is not None and self._attempts % 2 == 1):
            return
        self._snapshot = None
        longest = min((time.monotonic() - self._attempt_began) * _BACKOFF_FACTOR_MAX, _PAUSE_MAX)
        with self._new_operation(Operation) as operation:
            await operation.pause(_random.uniform(0, longest))

    def _new_operation(self, kind: type[Operation]) -> Operation:
        left = self._deadline - time.monotonic()
        if left <= 0:
            raise UnavailableError(f"the update was not committed within {self._timeout:g} seconds")
        return kind(self._engine, "call", None if self._timeout is None else left)


def _extend_streak(base: Snapshot, result: Snapshot) -> None:
    """Counts a commit. If the base's streak has ended, no other client has used its pause, so the next is longer."""
    if base.commits_left > 0:
        result.streak_length = base.streak_length
        result.commits_left = base.commits_left - 1
    else:
        result.streak_length = min(max(2 * base.streak_length, _FIRST_STREAK_COMMITS), _STREAK_COMMITS_MAX)
        result.commits_left = result.streak_length - 1
