"""These tests cover what only the Python clients have. ../installed.test.ts starts their server."""

import os
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

ADDRESS = os.environ["SUNDIAL_SERVERS"]
#: A TTL that does not end during a test, so that only the client can have removed a lock or lease.
LONG = 600


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.01)


def succeeds_in_child(work: Callable[[], object]) -> bool:
    if (child := os.fork()) == 0:
        try:
            work()
            os._exit(0)
        finally:
            os._exit(1)
    return os.waitpid(child, 0)[1] == 0


@contextmanager
def interrupted_by(error: BaseException) -> Iterator[None]:
    """Makes a signal handler raise `error` inside a block that would otherwise wait for ever."""

    def handle(*_: object) -> None:
        raise error

    previous = signal.signal(signal.SIGALRM, handle)
    signal.setitimer(signal.ITIMER_REAL, 0.2)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)
