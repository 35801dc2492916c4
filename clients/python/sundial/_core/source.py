from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable

from .engine import Operation


class Source[T](ABC):
    """Produces the items of a `Stream`. Unlike a generator, it can continue after an error or a cancellation."""

    #: True if the source waits for changes, and keeps retrying during outages.
    waits = False
    is_done = False

    @abstractmethod
    async def fetch(self, operation: Operation) -> list[T]:
        """Returns the next items, which may be none. If it raises an exception, no item is lost."""


class Flattened[T, Part](Source[Part]):
    """Produces the parts of another source's items, such as the pairs of each page."""

    def __init__(self, source: Source[T], parts_of: Callable[[T], Iterable[Part]]) -> None:
        self._source = source
        self._parts_of = parts_of
        self.waits = source.waits
        self.is_done = source.is_done

    async def fetch(self, operation: Operation) -> list[Part]:
        items = await self._source.fetch(operation)
        self.is_done = self._source.is_done
        parts: list[Part] = []
        for item in items:
            parts += self._parts_of(item)
        return parts
