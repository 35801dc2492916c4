"""Reports each call to the application's `on_call` hook and to the debug output (section 20)."""

import asyncio
import math
import os
import re
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase

from .._errors import Error
from .attempt import Attempt
from .rare_warnings import RareWarnings

_DEBUG_NAME = "sundial:client:calls"
#: The operation of a wait outside the call queue.
WAIT = "wait"


@dataclass(frozen=True, slots=True)
class Call:
    """One request to the cluster, with all of its attempts. A method such as `update` makes several calls."""

    #: The procedure's name in lower case and without KV_, such as "put" or "lease_renew". It is "wait" for a wait
    #: between such calls, as for an update's turn or for a lock that is not free.
    operation: str
    #: True for long polls, and for the calls that the client makes by itself, such as renewals.
    background: bool


@dataclass(frozen=True, slots=True)
class CallResult:
    """How a `Call` has ended."""

    #: "OK", another status of the response such as "NOT_FOUND", or the `code` of the client's error.
    outcome: str
    #: The address of the last attempt, or None if there was no attempt.
    server: str | None
    #: The number of attempts, including those that could not connect.
    attempts: int
    #: The seconds spent waiting behind other calls of this client.
    queued: float
    #: The total time in seconds.
    duration: float


#: Runs at the start of a call. It can return a function, which runs at the end.
OnCall = Callable[[Call], Callable[[CallResult], object] | None]


def hooks_for(on_call: OnCall | None) -> list[OnCall]:
    hooks = [] if on_call is None else [on_call]
    return [*hooks, _print_call] if _is_debug_enabled() else hooks


def _is_debug_enabled() -> bool:
    """Interprets DEBUG as the TypeScript client does."""
    patterns = re.split(r"[\s,]+", os.environ.get("DEBUG", ""))
    matching = [pattern for pattern in patterns if fnmatchcase(_DEBUG_NAME, pattern.removeprefix("-"))]
    return bool(matching) and not any(pattern.startswith("-") for pattern in matching)


def _print_call(call: Call) -> Callable[[CallResult], None]:
    def print_result(result: CallResult) -> None:
        sys.stderr.write(
            f"{_DEBUG_NAME} {call.operation} {result.outcome} server={result.server or '-'} attempts={result.attempts} "
            f"queued={result.queued * 1000:.1f}ms total={result.duration * 1000:.1f}ms"
            f"{' background' if call.background else ''}\n"
        )

    return print_result


def outcome_of(error: BaseException) -> str:
    return error.code if isinstance(error, Error) else "ABORTED"


class CallReport:
    """Reports the start of a call when it is created, and collects the fields of the result.

    As a context manager, it reports the end of its block.
    """

    def __init__(self, call: Call, hooks: Sequence[OnCall], warnings: RareWarnings) -> None:
        self._warnings = warnings
        self._is_wait = call.operation == WAIT
        self._server: str | None = None
        self._attempts = 0
        self._queued = 0.0
        self._end_hooks = [end for hook in hooks if (end := self._run(hook, call)) is not None]
        self._began = time.monotonic()

    def note_attempt(self, server: str) -> None:
        self._server = server
        self._attempts += 1

    def note_submitted(self, attempt: Attempt, server: str, queued_at: float) -> None:
        """Records an attempt that has ended. `queued_at` is infinite if its connection has never become ready."""
        self._queued += max(min(attempt.sent_at, time.monotonic()) - queued_at, 0)
        has_ended_in_queue = attempt.xid is None and attempt.outcome is None and queued_at < math.inf
        if not has_ended_in_queue:
            self.note_attempt(server)

    def end(self, outcome: str) -> None:
        """Reports the end, unless it has been reported already."""
        duration = time.monotonic() - self._began
        queued = duration if self._is_wait else self._queued
        result = CallResult(outcome, self._server, self._attempts, queued, duration)
        while self._end_hooks:
            self._run(self._end_hooks.pop(), result)

    def __enter__(self) -> CallReport:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self.end("OK" if error is None else outcome_of(error))

    def _run[T, R](self, hook: Callable[[T], R], argument: T) -> R | None:
        try:
            return hook(argument)
        except Exception, asyncio.CancelledError:
            self._warnings.log("the call hook (on_call) raised an exception, which is ignored", exc_info=True)
            return None
