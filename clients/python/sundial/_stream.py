from collections.abc import Iterator

from . import aio
from ._blocking import Cancellation, raise_if_cancelled, run, run_cleanup
from ._errors import CancelledError


class Stream[T](Iterator[T]):
    """An iterator over a watch or a listing.

    It makes requests only while a thread waits for it, so it need not be closed. After an exception, including
    KeyboardInterrupt, the next iteration continues at the same position.
    """

    def __init__(self, stream: aio.Stream[T], cancel: Cancellation | None) -> None:
        self._stream = stream
        self._cancel = cancel

    def __enter__(self) -> Stream[T]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __next__(self) -> T:
        if self._cancel is not None:
            raise_if_cancelled(self._cancel)
        # Taking items on this thread avoids a thread switch for each, and an interrupted wait cannot lose one.
        if not self._stream._items:
            run(self._stream._fill(), self._cancel)
        try:
            return self._stream._items.popleft()
        except IndexError:
            raise StopIteration from None

    def close(self) -> None:
        """Ends the stream. A loop over it in another thread ends normally."""
        run_cleanup(self._stream.aclose())


class JobStream[T](Stream[T]):
    """The notifications of a job. A cancellation ends the loop without an error, as it ends `lead` (rule 13.7)."""

    def __next__(self) -> T:
        try:
            return super().__next__()
        except CancelledError:
            raise StopIteration from None
