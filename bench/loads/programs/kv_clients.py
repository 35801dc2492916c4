"""The store's clients in Python, each on a thread of its own. ../clients.ts describes the commands."""

import sys
from concurrent.futures import ThreadPoolExecutor

import sundial

KEYS = 16
servers, timeout_ms, _, certs = sys.argv[1:]
clients: list[sundial.Client] = []


def connect() -> sundial.Client:
    if timeout_ms == "0":
        return sundial.Client(servers.split(","), certs=certs or None)
    return sundial.Client(servers.split(","), certs=certs or None, timeout=int(timeout_ms) / 1000)


def repeat(count: int, calls: int, operation: str, size: int) -> None:
    def run(client: int) -> None:
        for number in range(client, calls * count, count):
            if operation == "put":
                clients[client].put(f"put/{size}/{number % KEYS}", data)
            elif (pair := clients[client].get(f"size/{size}/{number % KEYS}")) is None or len(pair.value) != size:
                raise ValueError("the value is wrong")

    data = bytes(size)
    clients.extend(connect() for _ in range(count - len(clients)))
    with ThreadPoolExecutor(max(count, 1)) as threads:
        list(threads.map(run, range(count)))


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
