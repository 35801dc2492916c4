"""The application's `on_outage` and `on_loss` callbacks."""

import inspect
import threading
from collections.abc import Callable

from ._background import hidden_loop


def require_plain_function(name: str, callback: object) -> None:
    if callback is not None and (not callable(callback) or inspect.iscoroutinefunction(callback)):
        raise TypeError(f"{name} must be a function that is not async; got {callback!r}")


def in_thread[T](name: str, callback: Callable[[T], object] | None) -> Callable[[T], object] | None:
    """Wraps a callback of the blocking client, so that it can block and use the client without stopping renewals."""
    require_plain_function(name, callback)
    return None if callback is None else _ThreadedCallback(callback)


class _ThreadedCallback[T]:
    """Runs each call in a short-lived thread, after the previous call has ended."""

    def __init__(self, callback: Callable[[T], object]) -> None:
        self._callback = callback
        self._last: threading.Thread | None = None

    def __reduce__(self) -> tuple[object, ...]:
        return _ThreadedCallback, (self._callback,)

    def __call__(self, argument: T) -> None:
        thread = threading.Thread(target=self._run, args=(self._last, argument), name="sundial callback", daemon=True)
        with hidden_loop():
            thread.start()
        self._last = thread

    def _run(self, previous: threading.Thread | None, argument: T) -> None:
        if previous is not None:
            previous.join()
        self._callback(argument)
