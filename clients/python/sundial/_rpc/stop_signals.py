"""Stops a server gracefully when its process is asked to end."""

import contextlib
import signal
import threading
import time
from collections.abc import Callable, Iterator
from types import FrameType

from .forks import in_forked_children

# In seconds. A wrapper such as npm forwards a signal that the whole process group has already received.
_REPEAT_WINDOW = 1.0


@contextlib.contextmanager
def stopping_on_signals(stop: Callable[[], None], abandon: Callable[[], None], timeout: float) -> Iterator[None]:
    """Calls `stop` for the first signal, and `abandon` after `timeout` seconds or for a later signal.

    Both run as signal handlers on the main thread. If the program has its own handler for the first signal, that
    handler runs at the end. A forked child gets the program's handlers back.
    """
    previous = {number: signal.getsignal(number) for number in _stop_signals()}
    first_signal = 0
    first_at = 0.0
    timer = threading.Timer(timeout, lambda: _signal_main_thread(first_signal))
    timer.daemon = True

    def on_signal(number: int, _frame: FrameType | None) -> None:
        nonlocal first_signal, first_at
        if not first_signal:
            first_signal = number
            first_at = time.monotonic()
            stop()
            timer.start()
        elif time.monotonic() - first_at >= min(_REPEAT_WINDOW, timeout):
            abandon()

    def restore_handlers() -> None:
        for number, handler in previous.items():
            if signal.getsignal(number) is on_signal:
                signal.signal(number, handler)

    with in_forked_children(restore_handlers):
        try:
            for number in previous:
                signal.signal(number, on_signal)
            yield
        finally:
            timer.cancel()
            if timer.is_alive():
                timer.join()
            restore_handlers()
    own_handler = previous.get(first_signal)
    if callable(own_handler) and own_handler is not signal.default_int_handler:
        own_handler(first_signal, None)


def _stop_signals() -> list[int]:
    """Leaves out the signals that are ignored, as under nohup, or that code outside Python handles."""
    numbers: list[int] = [signal.SIGINT, signal.SIGTERM]
    # A program's own handler for SIGHUP usually reloads its configuration.
    if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) == signal.SIG_DFL:
        numbers.append(signal.SIGHUP)
    return [number for number in numbers if signal.getsignal(number) not in (signal.SIG_IGN, None)]


def _signal_main_thread(number: int) -> None:
    main = threading.main_thread().ident
    if hasattr(signal, "pthread_kill") and main is not None:
        signal.pthread_kill(main, number)
    else:
        signal.raise_signal(number)
