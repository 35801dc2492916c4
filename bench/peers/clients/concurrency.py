"""The loads of ../../python-asyncio.ts. Prints one line of JSON."""

import asyncio
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import sundial

WORKERS = 64
KEYS = 1000
VALUE = bytes(range(256))


def keys_of(worker: int, calls: int) -> list[str]:
    return [f"bench/{number % KEYS:08}" for number in range(worker, calls, WORKERS)]


def with_threads(address: str, operation: str, total: int) -> object:
    def call(key: str) -> int:
        if operation == "put":
            kv.put(key, VALUE)
            return len(VALUE)
        pair = kv.get(key)
        return len(pair.value) if pair else 0

    def run(calls: int) -> int:
        return sum(threads.map(lambda worker: sum(map(call, keys_of(worker, calls))), range(WORKERS)))

    with sundial.Client([address]) as kv, ThreadPoolExecutor(WORKERS) as threads:
        run(total // 5)
        began = time.perf_counter()
        return {"bytes": run(total), "seconds": time.perf_counter() - began}


async def with_tasks(address: str, operation: str, total: int) -> object:
    async def call(key: str) -> int:
        if operation == "put":
            await kv.put(key, VALUE)
            return len(VALUE)
        pair = await kv.get(key)
        return len(pair.value) if pair else 0

    async def work(worker: int, calls: int) -> int:
        return sum([await call(key) for key in keys_of(worker, calls)])

    async def run(calls: int) -> int:
        return sum(await asyncio.gather(*(work(worker, calls) for worker in range(WORKERS))))

    async with sundial.aio.Client([address]) as kv:
        await run(total // 5)
        began = time.perf_counter()
        return {"bytes": await run(total), "seconds": time.perf_counter() - began}


async def count_threads(address: str, watches: int) -> int:
    """Returns the most threads that the process has while the watches wait. Each watch must receive its change."""
    async with sundial.aio.Client([address]) as kv:
        keys = [f"watched/{number}" for number in range(watches)]
        streams = await asyncio.gather(*(kv.watch(sundial.Span.key(key)) for key in keys))
        changes = asyncio.gather(*map(anext, streams))
        threads = 0
        for key in keys:
            await kv.put(key, VALUE)
            threads = max(threads, len(os.listdir("/proc/self/task")))
        assert [change.key.decode() for change in await changes] == keys
        return threads


match sys.argv[1:]:
    case ["threads", operation, address, total]:
        print(json.dumps(with_threads(address, operation, int(total))))
    case ["tasks", operation, address, total]:
        print(json.dumps(asyncio.run(with_tasks(address, operation, int(total)))))
    case ["watches", address, watches]:
        print(json.dumps({"threads": asyncio.run(count_threads(address, int(watches)))}))
