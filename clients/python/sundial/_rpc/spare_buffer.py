"""The memory in which a server receives one large call after another."""

import io

# The largest record whose memory is kept for the next.
_SPARE_BYTES_MAX = 5 << 20


class SpareBuffer:
    """One buffer that a server's connections use in turn.

    With a new buffer for each call, the C library would return the record and its arguments to the system, and each
    page of the next call would cost a page fault. It is safe to keep the result of `getvalue`, because BytesIO copies
    shared bytes before it writes.
    """

    def __init__(self) -> None:
        self._buffer = io.BytesIO()
        self._is_lent = False
        self._was_used = False

    def take(self) -> io.BytesIO:
        if self._is_lent:
            return io.BytesIO()
        self._is_lent = self._was_used = True
        self._buffer.seek(0)
        return self._buffer

    def give(self, buffer: io.BytesIO) -> None:
        if buffer is self._buffer:
            self._is_lent = False
            if buffer.tell() > _SPARE_BYTES_MAX:
                self._buffer = io.BytesIO()

    def release_if_idle(self) -> None:
        """Frees the memory if no record has taken it since the last call of this method."""
        if not self._was_used and not self._is_lent:
            self._buffer = io.BytesIO()
        self._was_used = False
