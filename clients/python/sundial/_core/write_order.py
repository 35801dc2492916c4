"""Runs the puts and deletes of one key one at a time, in the order of the calls (rule 10.2)."""

from .._errors import UnavailableError
from .engine import Operation
from .key_backlog import KeyBacklog

# A write that was sent with less of its timeout left would probably become uncertain.
_SHARE_FOR_SENDING = 0.1


async def wait_for_turn(operation: Operation, key: bytes) -> None:
    """Returns when the earlier writes of `key` have ended. Later writes wait until `operation` ends."""
    engine = operation.engine
    operation.key = key
    if key not in engine.key_backlogs and _try_to_take(operation, key):
        return
    backlog = engine.key_backlogs.setdefault(key, KeyBacklog())
    queue = backlog.writes
    queue.append(operation)
    try:
        with engine.report_wait():
            while queue[0] is not operation or not _try_to_take(operation, key):
                await _pause(operation)
            if not backlog.take_turn(operation.time_left):
                raise _too_late()
    finally:
        queue.remove(operation)
        if not queue:
            del engine.key_backlogs[key]
        engine.wake_next_writer(key)


def _try_to_take(operation: Operation, key: bytes) -> bool:
    return operation.engine.key_writers.setdefault(key, operation) is operation


async def _pause(operation: Operation) -> None:
    time_left = operation.time_left - operation.timeout * _SHARE_FOR_SENDING
    if time_left <= 0:
        raise _too_late()
    await operation.pause(time_left)


def _too_late() -> UnavailableError:
    return UnavailableError(
        "the write was not sent, because it waited too long behind earlier writes of its key; "
        "make fewer calls at a time, or allow a longer timeout"
    )
