"""Makes the puts and deletes of one key take effect in the order of the calls (rule 10.2).

One call is in flight for each key. Consecutive unconditional puts that have waited share a call, which is a series.
"""

import asyncio
import math
import time
from dataclasses import dataclass
from functools import partial

from .._errors import ClosedError, Error, RefusedError, UnavailableError
from ..gen.kv import KV_SERIES_MAX, KV_VALUE_MAX
from . import writes
from .delivery import uncertain
from .engine import Engine, Operation, Write
from .key_backlog import KeyBacklog

# A write that was sent with less of its timeout left would probably become uncertain.
_SHARE_FOR_SENDING = 0.1
# The memory for all waiting writes, and what each counts beside its key and value.
_WAITING_BYTES_MAX = 256 << 20
_WRITE_BYTES = 2048
# After a server has lacked the procedure, the client tries again after this time, because the cluster may be upgraded.
_SERIES_RETRY = 60
# The deadlines of calls that were made together differ by less than this.
_SAME_DEADLINE = 0.02


@dataclass(eq=False, slots=True)
class WaitingWrite:
    operation: Operation
    #: The default timeout starts again whenever an earlier write gets its result.
    has_own_timeout: bool
    value: bytes = b""
    #: For a put that can be part of a series, the expiry that it gives the key.
    expiry: writes.Expiry | None = None
    #: The series in flight that has this write, and then the revision or the error that it has brought.
    series: _Series | None = None
    outcome: int | Error | None = None

    def wake(self) -> None:
        self.operation.wake()

    def wait_left(self, backlog: KeyBacklog[WaitingWrite]) -> float:
        if not self.has_own_timeout:
            self.operation.restart_timeout_at(backlog.progress_at)
        return self.operation.time_left - self.operation.timeout * _SHARE_FOR_SENDING

    def may_be_sent(self, backlog: KeyBacklog[WaitingWrite]) -> bool:
        needed = backlog.ample_time if self.has_own_timeout else 0
        return self.wait_left(backlog) > 0 and self.operation.time_left >= needed and not self.operation.is_ending


@dataclass(slots=True)
class _Series:
    operation: Write
    members: list[WaitingWrite]
    #: How many members still wait for the result.
    remaining: int


def take_turn(operation: Operation, key: bytes) -> bool:
    """Returns whether the write can be sent at once. Later writes of the key then wait until `operation` ends."""
    engine = operation.engine
    if key in engine.key_writers or key in engine.key_backlogs:
        return False
    operation.key = key
    engine.key_writers.add(key)
    return True


async def wait_for_turn(key: bytes, write: WaitingWrite) -> int | None:
    """Returns None when the caller has the turn, or the revision of a put that was sent in a series."""
    engine = write.operation.engine
    size = _WRITE_BYTES + len(key) + len(write.value)
    if engine.waiting_bytes + size > _WAITING_BYTES_MAX:
        raise UnavailableError(
            f"the write was not sent, because {_WAITING_BYTES_MAX >> 20} MiB of writes already wait behind earlier "
            "writes of their keys; await some of them first"
        )
    backlog = engine.key_backlogs.setdefault(key, KeyBacklog())
    backlog.writes[write] = None
    engine.waiting_bytes += size
    try:
        with engine.report_wait():
            return await _wait(key, write, backlog)
    except asyncio.CancelledError as cancelled:
        if write.series is not None:
            cancelled.__cause__ = uncertain("the call was cancelled")
        raise
    except ClosedError as closed:
        if write.series is not None and write.outcome is None:
            raise uncertain("the client was closed") from closed
        raise
    finally:
        if write.series is not None:
            _leave_series(write, write.series)
        engine.waiting_bytes -= size
        backlog.writes.pop(write, None)
        engine.wake_next_writer(key)


async def _wait(key: bytes, write: WaitingWrite, backlog: KeyBacklog[WaitingWrite]) -> int | None:
    operation = write.operation
    engine = operation.engine
    while write.outcome is None:
        if write.series is not None:
            await _wait_for_series(operation, write.series)
        elif key in engine.key_writers or next(iter(backlog.writes)) is not write:
            if (wait_left := write.wait_left(backlog)) <= 0:
                raise _too_late()
            await operation.pause(wait_left)
        else:
            operation.require_running()
            if not write.may_be_sent(backlog):
                raise _too_late()
            engine.key_writers.add(key)
            backlog.note_sent()
            if len(members := _members_of_series(key, write, backlog)) < 2:
                operation.key = key
                return None
            _start_series(engine, key, members, backlog)
    if isinstance(write.outcome, Error):
        raise write.outcome.with_traceback(None)
    return write.outcome


def _members_of_series(key: bytes, first: WaitingWrite, backlog: KeyBacklog[WaitingWrite]) -> list[WaitingWrite]:
    # No series follows a failure. In an outage, its writes would have to end as uncertain one by one.
    if (
        first.expiry is None
        or not backlog.allows_series
        or time.monotonic() < first.operation.engine.series_paused_until
    ):
        return []
    members: list[WaitingWrite] = []
    size = 0
    for write in backlog.writes:
        if write is not first and not write.may_be_sent(backlog):
            continue
        size += len(key) + len(write.value)
        if write.expiry != first.expiry or size > KV_VALUE_MAX or len(members) == KV_SERIES_MAX:
            break
        members.append(write)
    return members


def _start_series(engine: Engine, key: bytes, members: list[WaitingWrite], backlog: KeyBacklog[WaitingWrite]) -> None:
    operation = Write(engine, "call", max(member.operation.time_left for member in members))
    operation.key = key
    # A release that waits for a member must also wait if that is cancelled while the series is in flight.
    operation.releases = tuple({release for member in members for release in member.operation.releases})
    operation.__enter__()
    series = _Series(operation, members, len(members))
    for member in members:
        member.series = series
        del backlog.writes[member]
    task = engine.start(operation, partial(_send_series, key, series, backlog), for_caller=True)
    task.add_done_callback(lambda _: _end_if_cancelled(series))


def _end_if_cancelled(series: _Series) -> None:
    """An application can cancel all tasks, even one that has not started."""
    series.operation.__exit__(asyncio.CancelledError, None, None)
    for member in series.members:
        if member.series is series and member.outcome is None:
            member.outcome = uncertain("the call was cancelled")
            member.wake()


async def _send_series(key: bytes, series: _Series, backlog: KeyBacklog[WaitingWrite], operation: Operation) -> None:
    members = series.members
    expiry = members[0].expiry
    assert expiry is not None
    try:
        first = await writes.put_series(operation, key, [member.value for member in members], expiry)
    except Error as error:
        lacks_series = isinstance(error, UnavailableError) and error._lacks_procedure
        if lacks_series:
            operation.engine.series_paused_until = time.monotonic() + _SERIES_RETRY
        if lacks_series or isinstance(error, RefusedError):
            _requeue_alone(members, backlog)
            return
        for member in members:
            member.outcome = error
            member.wake()
        raise
    for offset, member in enumerate(members):
        member.outcome = first + offset
        member.wake()
    # Let the callers add their next writes first. Otherwise, they would miss every second series.
    await asyncio.sleep(0)


def _requeue_alone(members: list[WaitingWrite], backlog: KeyBacklog[WaitingWrite]) -> None:
    """The servers may accept some or all puts of a series that they have refused."""
    for member in reversed(members):
        if member.series is not None:
            member.series = member.expiry = None
            backlog.writes[member] = None
            backlog.writes.move_to_end(member, last=False)


async def _wait_for_series(operation: Operation, series: _Series) -> None:
    deadline = operation.deadline
    # A member that can wait as long as the series gets its error, which tells whether anything was sent.
    if deadline >= series.operation.deadline - _SAME_DEADLINE:
        operation.deadline = math.inf
    try:
        if operation.time_left <= 0:
            raise uncertain("no response in time")
        await operation.pause()
    finally:
        operation.deadline = deadline


def _leave_series(write: WaitingWrite, series: _Series) -> None:
    """The series goes on for as long as any of its members waits for it."""
    write.series = None
    series.remaining -= 1
    if series.remaining == 0:
        series.operation.stop()


def _too_late() -> UnavailableError:
    return UnavailableError(
        "the write was not sent, because it waited too long behind earlier writes of its key; "
        "make fewer calls at a time, or allow a longer timeout"
    )
