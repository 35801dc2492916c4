"""Sundial's asyncio client and aetcd behind one interface."""

import importlib
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager
from typing import Any, Protocol

from client_job import (
    CONVERSIONS,
    COUNTER_KEY,
    DATA_PREFIX,
    LOCK_NAME,
    SETTINGS_PREFIX,
    TIMEOUT_SECONDS,
    Pairs,
    Settings,
)

import sundial
from sundial import Branch, Span, check, op


class Store(Protocol):
    async def get(self, key: bytes) -> object: ...

    async def put(self, key: bytes, value: bytes) -> None: ...

    async def values_under(self, prefix: bytes) -> list[object]: ...

    async def txn(self, pairs: Pairs) -> None:
        """Writes all pairs. Raises an error unless the first key already has its value."""

    def lock(self) -> AbstractAsyncContextManager[object]: ...

    async def watch(self) -> AsyncIterator[tuple[bytes, object]]:
        """Returns when the watch is established."""

    def settings(self) -> AsyncIterator[Settings]:
        """Yields the current settings, and then those after each change."""

    async def close(self) -> None: ...


class SundialStore:
    def __init__(self, address: str, decoding: str | None) -> None:
        self._kv = sundial.aio.Client([address], timeout=TIMEOUT_SECONDS)
        codec: Any = sundial.codec.TEXT if decoding == "text" else sundial.codec.json()
        self._reader: Any = self._kv.namespace("", codec=codec) if decoding else self._kv

    async def get(self, key: bytes) -> object:
        pair = await self._reader.get(key)
        return pair.value if pair else None

    async def put(self, key: bytes, value: bytes) -> None:
        await self._kv.put(key, value)

    async def values_under(self, prefix: bytes) -> list[object]:
        return [pair.value async for pair in self._reader.scan(Span.prefix(prefix))]

    async def txn(self, pairs: Pairs) -> None:
        await self._kv.txn(Branch(when=[check.equals(*pairs[0])], then=[op.put(*pair) for pair in pairs]))

    def lock(self) -> AbstractAsyncContextManager[object]:
        return self._kv.lock(LOCK_NAME)

    async def watch(self) -> AsyncIterator[tuple[bytes, object]]:
        changes = await self._reader.watch(Span.prefix(DATA_PREFIX))
        return ((change.key, change.value) async for change in changes)

    async def settings(self) -> AsyncIterator[Settings]:
        settings = await self._kv.config(SETTINGS_PREFIX, Settings)
        async for value in settings.values():
            yield value

    async def close(self) -> None:
        await self._kv.shutdown()


class EtcdStore:
    def __init__(self, address: str, decoding: str | None) -> None:
        host, port = address.split(":")
        # The type checker runs without the peers' packages.
        self._etcd: Any = importlib.import_module("aetcd").Client(host, int(port))
        self._decoding = decoding
        self._convert = CONVERSIONS[decoding]

    async def get(self, key: bytes) -> object:
        pair = await self._etcd.get(key)
        return self._convert(pair.value) if pair else None

    async def put(self, key: bytes, value: bytes) -> None:
        await self._etcd.put(key, value)

    async def values_under(self, prefix: bytes) -> list[object]:
        pairs = await self._etcd.get_prefix(prefix)
        return [self._convert(pair.value) for pair in pairs] if self._decoding else [pair.value for pair in pairs]

    async def txn(self, pairs: Pairs) -> None:
        build = self._etcd.transactions
        key, value = pairs[0]
        succeeded, _ = await self._etcd.transaction([build.value(key) == value], [build.put(*p) for p in pairs], [])
        if not succeeded:
            raise ValueError("the check of a transaction has failed")

    def lock(self) -> AbstractAsyncContextManager[object]:
        return _EtcdLock(self._etcd.lock(LOCK_NAME))

    async def watch(self) -> AsyncIterator[tuple[bytes, object]]:
        events = await self._etcd.watch_prefix(DATA_PREFIX)
        return ((event.kv.key, self._convert(event.kv.value)) async for event in events)

    async def settings(self) -> AsyncIterator[Settings]:
        """etcd has no live settings. A program would read the keys once, and apply the events of a watch."""
        pairs = await self._etcd.get_prefix(SETTINGS_PREFIX)
        events = await self._etcd.watch_prefix(SETTINGS_PREFIX, start_revision=pairs.header.revision + 1)
        stored = {pair.key: pair.value for pair in pairs}
        yield _parse_settings(stored)
        async for event in events:
            stored[event.kv.key] = event.kv.value
            yield _parse_settings(stored)

    async def close(self) -> None:
        await self._etcd.close()


def _parse_settings(stored: dict[bytes, bytes]) -> Settings:
    keys = {
        key.removeprefix(DATA_PREFIX).decode(): value.decode() for key, value in stored.items() if key != COUNTER_KEY
    }
    return Settings(int(stored[COUNTER_KEY]), keys)


class _EtcdLock:
    """Waits without a limit. aetcd's own context manager enters the block without the lock after ten seconds."""

    def __init__(self, lock: Any) -> None:  # noqa: ANN401
        self._lock = lock

    async def __aenter__(self) -> None:
        await self._lock.acquire(timeout=None)

    async def __aexit__(self, *_: object) -> None:
        await self._lock.release()
