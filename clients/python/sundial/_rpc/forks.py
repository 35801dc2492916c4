"""Keeps a server out of the child processes that are forked while it runs, as by multiprocessing."""

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator

_cleanups: list[Callable[[], None]] = []
# Has the attribute `mask` while this thread forks with blocked signals.
_forking = threading.local()


@contextlib.contextmanager
def in_forked_children(cleanup: Callable[[], None]) -> Iterator[None]:
    """Runs `cleanup` at the start of each child that any thread forks within the block."""
    _cleanups.append(cleanup)
    try:
        yield
    finally:
        # A child has already emptied the list.
        with contextlib.suppress(ValueError):
            _cleanups.remove(cleanup)


def _block_signals() -> None:
    """Defers the stop signals until the child has its own handlers. Python discards those that arrive earlier."""
    if _cleanups:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGTERM, signal.SIGHUP))


def _unblock_signals() -> None:
    mask = vars(_forking).pop("mask", None)
    if mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _clean_child() -> None:
    try:
        while _cleanups:
            _cleanups.pop()()
    finally:
        _unblock_signals()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_block_signals, after_in_parent=_unblock_signals, after_in_child=_clean_child)
