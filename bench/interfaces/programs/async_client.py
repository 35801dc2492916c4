"""Does a ClientJob with asyncio: async_client.py sundial|etcd ADDRESS JSON."""

import asyncio
import itertools
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable

from async_stores import EtcdStore, Store, SundialStore
from client_job import COUNTER_KEY, ClientJob, report

type Operation = Callable[[int], Awaitable[None]]


class Runner:
    def __init__(self, store: Store, job: ClientJob) -> None:
        self._store = store
        self._job = job
        self._holders = 0

    async def serve(self) -> None:
        operate = await self._operation()
        async with asyncio.TaskGroup() as group:
            watchers = [
                group.create_task(self._follow(watcher, await self._store.watch()))
                for watcher in range(len(self._job.changes_seen))
            ]
            print("ready", flush=True)
            while await asyncio.to_thread(sys.stdin.readline):
                await self._measure(operate)
            for task in watchers:
                task.cancel()

    async def _operation(self) -> Operation:
        if self._job.kind == "settings":
            return await self._follow_settings()
        operations: dict[str, Operation] = {
            "get": self._get,
            "put": self._put,
            "watch": self._put,
            "range": self._range,
            "txn": self._txn,
            "lock": self._lock,
        }
        return operations[self._job.kind]

    async def _measure(self, operate: Operation) -> None:
        began = time.perf_counter()
        end = began + self._job.seconds

        async def call(caller: int) -> int:
            count = 0
            while count == 0 or time.perf_counter() < end:
                await operate(caller)
                count += 1
            return count

        counts = await asyncio.gather(*map(call, range(self._job.callers)))
        while self._job.has_lagging_watcher(began):
            await asyncio.sleep(0.001)
        report(sum(counts), began)

    async def _get(self, _caller: int) -> None:
        key = self._job.random_key()
        self._job.check(key, await self._store.get(key))

    async def _put(self, _caller: int) -> None:
        await self._store.put(*self._job.next_put())

    async def _range(self, _caller: int) -> None:
        key = self._job.random_key()
        self._job.check_range(key, await self._store.values_under(key[:-3]))

    async def _txn(self, caller: int) -> None:
        await self._store.txn(self._job.txn_pairs(caller))

    async def _lock(self, _caller: int) -> None:
        async with self._store.lock():
            self._holders += 1
            await asyncio.sleep(0)
            if self._holders > 1:
                raise ValueError("two callers hold the lock")
            self._holders -= 1

    async def _follow(self, watcher: int, changes: AsyncIterator[tuple[bytes, object]]) -> None:
        async for key, value in changes:
            self._job.check(key, value)
            self._job.changes_seen[watcher] += 1

    async def _follow_settings(self) -> Operation:
        """Returns the operation that changes the settings."""
        await self._store.put(COUNTER_KEY, b"0")
        values = self._store.settings()
        self._job.check_settings(await anext(values), 0)
        counters = itertools.count(1)

        async def change(_caller: int) -> None:
            counter = next(counters)
            await self._store.put(COUNTER_KEY, b"%d" % counter)
            self._job.check_settings(await anext(values), counter)

        return change


async def main(name: str, address: str, text: str) -> None:
    job = ClientJob(text)
    store: Store = (EtcdStore if name == "etcd" else SundialStore)(address, job.decoding)
    await Runner(store, job).serve()
    await store.close()


asyncio.run(main(*sys.argv[1:]))
