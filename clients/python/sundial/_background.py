"""The event loop on which all blocking clients of a process run."""

import asyncio
import os
import selectors
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

# A forked child starts its own loop. It keeps the parent's loop here, so that no finalizer touches shared sockets.
_loops: dict[int, asyncio.AbstractEventLoop] = {}
_thread_ids: dict[asyncio.AbstractEventLoop, int] = {}

# Unlike epoll and kqueue, these have no state in the kernel that a forked child would share with its parent.
if sys.platform == "win32" or not hasattr(selectors, "PollSelector"):
    from selectors import SelectSelector as _BaseSelector
else:
    from selectors import PollSelector as _BaseSelector  # type: ignore[assignment]


@contextmanager
def hidden_loop() -> Iterator[None]:
    """Wraps a call during which gevent runs other greenlets. Django refuses to work if they see a running loop."""
    loop = asyncio.get_running_loop()
    asyncio._set_running_loop(None)
    try:
        yield
    finally:
        asyncio._set_running_loop(loop)


class _Selector(_BaseSelector):
    """Keeps the loop isolated under gevent, where its "thread" is a greenlet in the application's thread."""

    def __init__(self) -> None:
        super().__init__()
        self._pid = os.getpid()

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        with hidden_loop():
            ready = super().select(timeout)
            if os.getpid() != self._pid:
                # Unlike a thread, a greenlet survives fork(). It must not read the parent's replies or renew its locks.
                threading.Event().wait()
        return ready


def new_loop() -> asyncio.AbstractEventLoop:
    return asyncio.SelectorEventLoop(_Selector())


def background_loop() -> asyncio.AbstractEventLoop:
    pid = os.getpid()
    if pid not in _loops:
        # Racing threads each start a loop, and all but one stop it again. A mutex would not be safe across fork().
        loop = new_loop()
        try:
            threading.Thread(target=_run, args=(loop,), name="sundial", daemon=True).start()
        except RuntimeError:
            loop.close()
            raise
        if _loops.setdefault(pid, loop) is not loop:
            loop.call_soon_threadsafe(loop.stop)
    return _loops[pid]


def is_inside(loop: asyncio.AbstractEventLoop) -> bool:
    """Whether `loop` is running the caller. Under gevent, greenlets share the running loop but not the thread id."""
    return _thread_ids.get(loop) == threading.get_ident()


def _run(loop: asyncio.AbstractEventLoop) -> None:
    _thread_ids[loop] = threading.get_ident()
    loop.run_forever()
    loop.close()
