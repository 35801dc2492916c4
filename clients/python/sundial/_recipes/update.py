"""Decides when an update's callback runs again (rule 16.2)."""

import asyncio
import math
import random
import time
import weakref

from .._core.cluster import checked_timeout
from .._core.engine import Engine, Operation
from .._core.tasks import call_from_thread, call_later
from .._errors import UnavailableError, UncertainError
from .update_attempt import Snapshot, UpdateAttempt
from .update_queues import Turn, UpdateQueues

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
# An update logs a warning when it has had this many conflicts and has taken this many seconds outside a queue.
_WARNING_CONFLICTS = 10
_WARNING_DELAY = 10

_random = random.SystemRandom()
_queues: weakref.WeakKeyDictionary[Engine, UpdateQueues] = weakref.WeakKeyDictionary()


class Updater:
    """A context manager around all attempts of one update. Only `commit` needs the event loop."""

    def __init__(self, engine: Engine, caller: object, timeout: float | None) -> None:
        self._engine = engine
        self._queues = _queues.get(engine) or _queues.setdefault(engine, UpdateQueues(engine.cluster))
        self._caller = caller
        self._timeout = None if timeout is None else checked_timeout(timeout)
        self._began = time.monotonic()
        self._deadline = self._began + (self._timeout or math.inf)
        self._has_begun = False
        self._conflicts = 0
        self._has_warned = False
        self._time_queued = 0.0
        self._attempt_began = 0.0
        #: When the update began to wait for other clients. Waiting for other updates of this client does not count.
        self._contest_began = self._began
        self._attempts = 0
        self._snapshot: Snapshot | None = None
        self._turn: Turn | None = None
        #: Whether a conflict has moved the update to another queue.
        self._has_moved = False
        self._was_dismissed = False

    def __enter__(self) -> Updater:
        self._engine.updates[self] = self._caller
        return self

    def __exit__(self, _kind: object, error: object, _traceback: object) -> None:
        del self._engine.updates[self]
        if self._turn is None:
            return
        if isinstance(error, (UnavailableError, UncertainError)) and time.monotonic() < self._deadline:
            call_from_thread(self._engine.loop, self._queues.note_outage, self._turn)
        call_from_thread(self._engine.loop, self._leave_queue)

    def attempt(self) -> UpdateAttempt:
        self._attempts += 1
        self._attempt_began = time.monotonic()
        attempt = UpdateAttempt(self._new_operation, self._snapshot)
        if (turn := self._turn) is not None:
            turn.attempt = attempt
        return attempt

    async def commit(self, attempt: UpdateAttempt) -> bool:
        """Returns True if the update is done. Otherwise, returns when the next attempt should start."""
        if not attempt.is_void and not attempt.writes:
            return True
        contended = attempt.contended_keys()
        if contended and self._turn is None:
            key = self._queues.busiest(contended)
            if self._queues.must_wait(key):
                self._queues.note_return(key, self._attempt_began)
                await self._wait_for_first_turn(key, contended, attempt.revision or 0)
                return False
            self._join_queue(key)
        if attempt.is_void:
            self._snapshot = None
        elif await self._commit(attempt):
            return True
        await self._prepare_retry(attempt, contended)
        return False

    async def _wait_for_first_turn(self, key: bytes, contended: list[bytes], seen_revision: int) -> None:
        """By the end of the wait, the client's other updates may have revealed that another key is the busier one."""
        await self._wait_for_turn(key, seen_revision)
        if self._turn is not None and (busiest := self._queues.busiest([key, *contended])) != key:
            await self._wait_for_turn(busiest, seen_revision)

    async def _prepare_retry(self, attempt: UpdateAttempt, contended: list[bytes]) -> None:
        """Moves to the queue of a key that has caused the conflict, or stays (rule 16.7)."""
        if (turn := self._turn) is None:
            await self._back_off()
            return
        current = self._snapshot or Snapshot(attempt.revision or 0, attempt.reads)
        changed = [key for key in contended if current.keys.get(key) != attempt.reads.get(key)]
        # A further move needs a longer queue. Otherwise, an update could alternate between two busy keys for ever.
        may_stay = self._has_moved or not changed or turn.key in changed
        key = self._queues.busiest([turn.key, *changed] if may_stay else changed)
        if key == turn.key and turn.state == "holding":
            await self._back_off()
        else:
            self._has_moved |= key != turn.key
            await self._wait_for_turn(key, current.revision)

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
        handover_delay = 0.0
        if self._turn is not None and rest > duration:
            self._queues.start_rest(self._turn.key, min(rest, _PAUSE_MAX))
        elif self._snapshot is not None:
            _extend_streak(base, self._snapshot)
            if self._snapshot.commits_left == 0:
                handover_delay = min(_STREAK_PAUSE_FACTOR * duration, _PAUSE_MAX)
        self._leave_queue(handover_delay)
        return True

    def _note_conflict(self) -> None:
        self._conflicts += 1
        elapsed = time.monotonic() - self._began - self._time_queued
        if self._conflicts >= _WARNING_CONFLICTS and elapsed >= _WARNING_DELAY and not self._has_warned:
            self._has_warned = True
            self._engine.cluster.warnings.log(
                "an update has had %d conflicts, and keeps retrying; its keys change faster than its callback runs. "
                "Shorten the callback, or let all writers of these keys take a lock",
                self._conflicts,
            )

    def _join_queue(self, key: bytes) -> Turn:
        self._leave_queue()
        turn = self._turn = Turn(key, self._timeout or math.inf, self._deadline, was_dismissed=self._was_dismissed)
        self._queues.join(turn)
        return turn

    def _leave_queue(self, delay: float = 0) -> None:
        if (turn := self._turn) is None:
            return
        self._turn = None
        if delay > 0:
            call_later(delay, self._queues.leave, turn, self._snapshot)
        else:
            self._queues.leave(turn, self._snapshot)

    async def _wait_for_turn(self, key: bytes, seen_revision: int) -> None:
        turn = self._join_queue(key)
        if turn.state == "holding" and self._queues.rest_left(key) == 0:
            return
        with self._engine.report_wait():
            if turn.state == "waiting":
                await self._wait_in_queue(turn)
                # An older snapshot could lack writes that had completed before this update began.
                is_usable = turn.inherited is not None and turn.inherited.revision >= seen_revision
                self._snapshot = turn.inherited if is_usable else None
            if turn.state == "dismissed":
                self._was_dismissed = True
                self._turn = None
            elif (rest := self._queues.rest_left(key)) > 0:
                await self._rest(rest)

    async def _rest(self, duration: float) -> None:
        self._snapshot = None
        # The rest must leave the update time to commit.
        with Operation(self._engine, "call", (self._deadline - time.monotonic()) / 2) as operation:
            await operation.pause(duration)
        self._contest_began = time.monotonic()

    async def _wait_in_queue(self, turn: Turn) -> None:
        began = time.monotonic()
        try:
            with Operation(self._engine, "call", self._deadline - began) as operation:
                turn.wake = operation.wake
                while turn.state == "waiting" and operation.time_left > 0:
                    await operation.pause()
            if turn.state in ("waiting", "too late"):
                raise self._timed_out()
        except Exception, asyncio.CancelledError:
            # The turn may have been granted together with the cancellation.
            self._snapshot = turn.inherited
            self._leave_queue()
            raise
        self._contest_began = time.monotonic()
        self._time_queued += self._contest_began - began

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
            with self._engine.report_wait():
                raise self._timed_out()
        operation = kind(self._engine, "call", None if self._timeout is None else left)
        operation.outlasts_queue = self._timeout is None
        operation.is_continuation = self._has_begun
        self._has_begun = True
        return operation

    def _timed_out(self) -> UnavailableError:
        return UnavailableError(f"the update was not committed within {self._timeout:g} seconds")


def _extend_streak(base: Snapshot, result: Snapshot) -> None:
    """Counts a commit. If the base's streak has ended, no other client has used its pause, so the next is longer."""
    if base.commits_left > 0:
        result.streak_length = base.streak_length
        result.commits_left = base.commits_left - 1
    else:
        result.streak_length = min(max(2 * base.streak_length, _FIRST_STREAK_COMMITS), _STREAK_COMMITS_MAX)
        result.commits_left = result.streak_length - 1
