"""The store's clients in Python, each on a thread of its own. ../clients.ts describes the commands."""

import asyncio
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import sundial
import sundial.aio
from sundial import codec

KEYS = 16
servers, timeout_ms, _, certs = sys.argv[1:]
clients: list[sundial.Client] = []


def connect() -> sundial.Client:
    if timeout_ms == "0":
        return sundial.Client(servers.split(","), certs=certs or None)
    return sundial.Client(servers.split(","), certs=certs or None, timeout=int(timeout_ms) / 1000)


def first_version(record: dict[str, int]) -> dict[str, int]:
    return {"visits": record["visits"]}


def update_newer_record(kv: sundial.Client, key: str, note: str) -> None:
    def visit(tx: sundial.Update[dict[str, int]]) -> None:
        record = tx.get(key)
        tx.put(key, {"visits": record.value["visits"] + 1 if record else 1})

    kv.put(key, json.dumps({"visits": 0, "note": note}))
    kv.namespace("", codec.json(first_version)).update(visit)


async def put_from_tasks(count: int, calls: int, data: bytes) -> None:
    async def run() -> None:
        for _ in range(calls):
            await kv.put("hot", data)

    async with sundial.aio.Client(servers.split(","), certs=certs or None) as kv:
        await asyncio.gather(*(run() for _ in range(count)))


def repeat(count: int, calls: int, operation: str, size: int) -> None:
    def run(client: int) -> None:
        for number in range(client, calls * count, count):
            if operation == "put":
                clients[client].put(f"put/{size}/{number % KEYS}", data)
            elif operation == "hot-put":
                clients[0].put("hot", data)
            elif operation == "shared-put":
                clients[0].put(f"task/{client}", data)
            elif operation == "update":
                update_newer_record(clients[0], f"record/{client}", "x" * size)
            elif (pair := clients[client].get(f"size/{size}/{number % KEYS}")) is None or len(pair.value) != size:
                raise ValueError("the value is wrong")

    data = bytes(size)
    clients.extend(connect() for _ in range(count - len(clients)))
    with ThreadPoolExecutor(max(count, 1)) as threads:
        list(threads.map(run, range(count)))
    if operation == "hot-put":
        asyncio.run(put_from_tasks(count, calls, data))


for line in sys.stdin:
    try:
        match line.split():
            case ["repeat", count, calls, operation, size]:
                repeat(int(count), int(calls), operation, int(size))
            case ["lock"]:
                lock = connect().lock("lock")
            case ["held"]:
                lock.check()
        print("ok", flush=True)
    except (sundial.Error, ValueError) as error:
        print(repr(error), flush=True)
