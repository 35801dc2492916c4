"""The queues in which one client's updates of a key take turns (rules 16.5 and 16.6)."""

import asyncio
import math
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from .._core.cluster import Cluster
from .._core.tasks import call_later
from .update_attempt import Snapshot, UpdateAttempt

# While others wait, an update is skipped if it has less time left than this many turns, and this share of its timeout.
_TURNS_NEEDED = 2
_LAST_TIMEOUT_SHARE = 0.1


@dataclass(eq=False)
class Turn:
    """One update's entry in the queue of a key."""

    key: bytes
    #: The update's own time limit and its end, which may be infinite.
    timeout: float
    deadline: float
    #: A "displaced" update has held the turn for too long. A "dismissed" update must start again outside the queue.
    state: Literal["waiting", "holding", "displaced", "dismissed", "too late"] = "waiting"
    #: Called when the wait ends.
    wake: Callable[[], None] = lambda: None
    granted_at: float = math.inf
    #: The snapshot of the previous holder.
    inherited: Snapshot | None = None
    #: The latest run of the callback that began in this turn.
    attempt: UpdateAttempt | None = None
    #: Whether the update was dismissed from an earlier wait.
    was_dismissed: bool = False


@dataclass
class _Queue:
    holder: Turn
    waiters: OrderedDict[Turn, None] = field(default_factory=OrderedDict)
    #: Limits the holder's turn. The waiters have no timers, because a long queue that advances is not a failure.
    timer: asyncio.TimerHandle | None = None
    #: The latest time at which `note_return` has restarted the limit of a turn.
    progress_at: float = -math.inf

    def dismiss(self, turns: list[Turn]) -> None:
        for turn in turns:
            del self.waiters[turn]
            turn.state = "dismissed"
            turn.wake()


class UpdateQueues:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._queues: dict[bytes, _Queue] = {}
        #: For each contended key, the time until which it is left to other clients. The latest rest is last.
        self._rest_ends: OrderedDict[bytes, float] = OrderedDict()

    def must_wait(self, key: bytes) -> bool:
        return self._length_of(key) > 0

    def busiest(self, keys: list[bytes]) -> bytes:
        """Returns the first of the keys with the longest queue."""
        return max(keys, key=self._length_of)

    def _length_of(self, key: bytes) -> int:
        """Includes the holder. A rest without a queue counts as one update."""
        if (queue := self._queues.get(key)) is not None:
            return len(queue.waiters) + 1
        return 1 if self.rest_left(key) > 0 else 0

    def rest_left(self, key: bytes) -> float:
        return max(self._rest_ends.get(key, -math.inf) - time.monotonic(), 0)

    def start_rest(self, key: bytes, duration: float) -> None:
        while self._rest_ends and self.rest_left(next(iter(self._rest_ends))) == 0:
            self._rest_ends.popitem(last=False)
        self._rest_ends[key] = time.monotonic() + duration
        self._rest_ends.move_to_end(key)

    def join(self, turn: Turn) -> None:
        if (queue := self._queues.get(turn.key)) is None:
            self._queues[turn.key] = _Queue(turn)
            _grant(turn, None)
        else:
            queue.waiters[turn] = None
            self._limit_turn(queue)

    def leave(self, turn: Turn, snapshot: Snapshot | None) -> None:
        if (queue := self._queues.get(turn.key)) is None:
            return
        if queue.holder is turn:
            self._pass_on(queue, snapshot)
        else:
            queue.waiters.pop(turn, None)

    def note_return(self, key: bytes, run_began: float) -> None:
        """Restarts the turn's time limit if a callback from before the turn has returned.

        The holder may be waiting behind such callbacks, for example in a database pool. Later callbacks do not count,
        because they could arrive for ever.
        """
        if (queue := self._queues.get(key)) is not None and run_began <= queue.holder.granted_at:
            queue.progress_at = time.monotonic()

    def note_outage(self, failed: Turn) -> None:
        """Dismisses the waiters, which would otherwise fail one after another, each after a whole timeout."""
        queue = self._queues.get(failed.key)
        if queue is not None and time.monotonic() - failed.granted_at >= self._cluster.timeout / 2:
            queue.dismiss(list(queue.waiters))

    def _pass_on(self, queue: _Queue, snapshot: Snapshot | None) -> None:
        now = time.monotonic()
        needed = _TURNS_NEEDED * (now - queue.holder.granted_at)
        while queue.waiters:
            turn, _ = queue.waiters.popitem(last=False)
            if not queue.waiters or turn.deadline - now >= min(needed, turn.timeout * _LAST_TIMEOUT_SHARE):
                queue.holder = turn
                _grant(turn, snapshot)
                return
            turn.state = "too late"
            turn.wake()
        del self._queues[queue.holder.key]
        if queue.timer is not None:
            queue.timer.cancel()

    def _limit_turn(self, queue: _Queue) -> None:
        if queue.timer is None and queue.waiters:
            since = max(queue.holder.granted_at, queue.progress_at)
            left = since + self._cluster.timeout - time.monotonic()
            queue.timer = call_later(left, self._displace, queue, queue.holder, since)

    def _displace(self, queue: _Queue, turn: Turn, since: float) -> None:
        queue.timer = None
        if queue.holder is turn and queue.waiters and queue.progress_at <= since:
            turn.state = "displaced"
            # The waiters' callbacks may get stuck too, so they all run now. If the store is slow instead, their
            # reads would only add to its backlog.
            if turn.attempt is not None and turn.attempt.is_in_application:
                # Each is dismissed only once, because the extra runs may have caused the delay.
                queue.dismiss([waiter for waiter in queue.waiters if not waiter.was_dismissed])
            self._pass_on(queue, None)
            self._cluster.warnings.log(
                "an update has kept other updates of its key waiting for the client's timeout, so the next update "
                "starts; its callback may be stuck, or wait for another update of that key, or no server responds"
            )
        self._limit_turn(queue)


def _grant(turn: Turn, snapshot: Snapshot | None) -> None:
    turn.state = "holding"
    turn.granted_at = time.monotonic()
    turn.inherited = snapshot
    turn.wake()
