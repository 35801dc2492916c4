"""The live settings of the blocking client."""

import contextlib

from . import aio
from ._blocking import Cancellation, run, run_cleanup
from ._errors import ClosedError
from ._recipes.settings import SettingsHandle
from ._stream import JobStream, Stream


class LiveSettings[T](SettingsHandle[T]):
    """The document under a prefix, as one value that follows the store. It is thread-safe.

    `for` iterates over `values()`.
    """

    def __init__(self, inner: aio.LiveSettings[T]) -> None:
        super().__init__(inner._feed)
        self._inner = inner

    def _resume(self) -> None:
        with contextlib.suppress(ClosedError):
            run(self._inner._catch_up())

    def __enter__(self) -> LiveSettings[T]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Stream[T]:
        return self.values()

    def values(self, *, timeout: float | None = None, cancel: Cancellation | None = None) -> Stream[T]:
        """Yields the current value, and then the newest value after each valid change. A slow loop skips values.

        The loop ends after `cancel`, or when the settings or their client are closed.
        """
        self._resume_after_fork()
        return JobStream(self._inner.values(timeout=timeout), cancel)

    def close(self) -> None:
        """Stops following the store, and waits for a pending write of the fallback file. `value` stays readable."""
        run_cleanup(self._inner.close())
