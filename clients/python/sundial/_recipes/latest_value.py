"""The value that a registration puts (rule 14.4)."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass


@dataclass(eq=False)
class _Entry:
    value: bytes


class LatestValue:
    """The newest value whose change has succeeded or is under way."""

    def __init__(self, value: bytes) -> None:
        #: The newest accepted value, followed by the values of later changes that are under way.
        self._entries = [_Entry(value)]

    @property
    def current(self) -> bytes:
        return self._entries[-1].value

    @contextlib.contextmanager
    def change(self, value: bytes) -> Iterator[None]:
        """Makes `value` the current value, and withdraws it if the block fails."""
        entry = _Entry(value)
        self._entries.append(entry)
        try:
            yield
        except BaseException:
            self._entries = [other for other in self._entries if other is not entry]
            raise
        # The entry is gone if a later change has already succeeded.
        if entry in self._entries:
            del self._entries[: self._entries.index(entry)]
