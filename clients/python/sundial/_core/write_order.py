"""Runs the puts and deletes of one key one at a time, in the order of the calls (rule 10.2)."""

import math

from .._errors import UnavailableError
from . import direct
from .engine import Operation
from .key_backlog import KeyBacklog
from .loan import PATIENCE
from .stand_in import stand_in_for_suspended_borrower

# A write that was sent with less of its timeout left would probably become uncertain.
_SHARE_FOR_SENDING = 0.1


async def wait_for_turn(operation: Operation, key: bytes) -> None:
    """Returns when the earlier writes of `key` have ended. Later writes wait until `operation` ends."""
    engine = operation.engine
    operation.key = key
    if key not in engine.key_backlogs and _try_to_take(operation, key):
        return
    if (loan := operation.loan) is not None:
        await direct.move_to_loop()
        operation.loan = None
        loan.end()
    backlog = engine.key_backlogs.setdefault(key, KeyBacklog())
    queue = backlog.writes
    queue.append(operation)
    try:
        with engine.report_wait():
            while queue[0] is not operation or not _try_to_take(operation, key):
                await _pause(operation, key, is_first=queue[0] is operation)
            if not backlog.take_turn(operation.time_left):
                raise _too_late()
    finally:
        queue.remove(operation)
        if not queue:
            del engine.key_backlogs[key]
        engine.wake_next_writer(key)


def _try_to_take(operation: Operation, key: bytes) -> bool:
    # `setdefault` is one step, so a thread that has borrowed a connection can use it too.
    return operation.engine.key_writers.setdefault(key, operation) is operation


async def _pause(operation: Operation, key: bytes, *, is_first: bool) -> None:
    time_left = operation.time_left - operation.timeout * _SHARE_FOR_SENDING
    if time_left <= 0:
        raise _too_late()
    writer = operation.engine.key_writers.get(key)
    # A signal handler may have made this call, and suspended the earlier write on its thread.
    may_be_suspended = is_first and writer is not None and writer.loan is not None
    await operation.pause(min(time_left, PATIENCE if may_be_suspended else math.inf))
    if may_be_suspended:
        stand_in_for_suspended_borrower(operation.engine)


def _too_late() -> UnavailableError:
    return UnavailableError(
        "the write was not sent, because it waited too long behind earlier writes of its key; "
        "make fewer calls at a time, or allow a longer timeout"
    )
