"""Campaigns for a lock, and decides which outcomes end a leader (section 15)."""

import logging
import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

from .._core.engine import Engine, Operation
from .._core.job import REJECTED_PAUSE_MAX, Job
from .._errors import CancelledError, ClosedError, Error, LostError, is_outage, is_rejection
from .._handles import LockHandle, was_raised_after_loss

# The pause before another campaign, so that a callback that keeps failing does not cause a busy loop.
_PAUSE = 0.2

_logger = logging.getLogger("sundial")


class Candidate[L: LockHandle]:
    def __init__(
        self,
        engine: Callable[[], Engine],
        acquire: Callable[[Job], Awaitable[L]],
        delete: Callable[[bytes], Awaitable[object]],
    ) -> None:
        self._engine = engine
        self._acquire = acquire
        self._delete = delete
        self._job = Job(wait_for_cluster=True)
        self._previous_place: bytes | None = None
        #: The pause before the next attempt to join the queue.
        self._pause = 0.0

    async def campaign(self) -> L | None:
        """Waits for the lock, also during an outage or in a full store. Returns None once the client is closed."""
        has_warned = False
        while True:
            try:
                await self._prepare()
                lock = await self._acquire(self._job)
            except ClosedError:
                return None
            except Error as error:
                if error.code == "NO_SPACE":
                    if not has_warned:
                        _logger.warning("a candidate cannot join the lock's queue, and keeps retrying: %s", error)
                    has_warned = True
                elif not is_outage(error):
                    raise
            else:
                lock._hold.is_for_leader = True
                self._previous_place = lock.place
                return lock

    async def _prepare(self) -> None:
        pause, self._pause = self._pause, _PAUSE
        with Operation(self._engine(), "wait", math.inf) as operation:
            if pause > 0:
                await operation.pause(pause)
            # On a gateway, a lost entry can outlast an outage by its whole TTL, and would block every candidate.
            if (place := self._previous_place) is not None:
                await self._job.retry(operation, lambda: self._delete(place))

    @contextmanager
    def term(self, lock: LockHandle) -> Iterator[None]:
        """Surrounds a leader's `with lock` block, and suppresses the errors of a disruption or a request to stop."""
        try:
            yield
        except Exception as error:
            hold = lock._hold
            was_lost = not hold.is_given_up
            was_stopped = hold.is_interrupted and any(_match_causes(error, _is_stop))
            if not was_lost and not was_stopped and not any(_match_causes(error, _is_disruption)):
                raise
            if any(_match_causes(error, is_rejection)):
                self._pause = REJECTED_PAUSE_MAX
            was_signalled = was_lost or hold.is_interrupted
            if not was_signalled or not all(_match_causes(error, _is_reaction)):
                _logger.warning(
                    "the leader with %s failed during a loss, an outage, a denial or a shutdown",
                    hold.description,
                    exc_info=True,
                )


def _is_disruption(error: BaseException) -> bool:
    """Whether the error reports an outage, a denial, or the loss of any lock or lease."""
    if was_raised_after_loss(error) or is_rejection(error):
        return True
    if isinstance(error, LostError):
        return not error._is_deliberate
    return isinstance(error, Error) and (is_outage(error) or error.code == "GONE")


def _is_reaction(error: BaseException) -> bool:
    """Whether a callback raises this error by obeying its signal."""
    return isinstance(error, (LostError, CancelledError))


def _is_stop(error: BaseException) -> bool:
    return _is_reaction(error) or isinstance(error, ClosedError)


def _match_causes(
    error: BaseException, test: Callable[[BaseException], bool], wrappers: tuple[BaseException, ...] = ()
) -> list[bool]:
    """Returns, for each chain of causes that starts at `error`, whether it has an error that passes `test`."""
    if test(error):
        return [True]
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    causes = [*members, error.__cause__]
    matches = []
    for cause in causes:
        if isinstance(cause, BaseException) and cause not in wrappers:
            matches += _match_causes(cause, test, (*wrappers, error))
    return matches or [False]
