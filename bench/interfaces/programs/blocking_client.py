"""Does a ClientJob with one caller and the blocking client: blocking_client.py ADDRESS JSON."""

import itertools
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from client_job import (
    COUNTER_KEY,
    DATA_PREFIX,
    LOCK_NAME,
    SETTINGS_PREFIX,
    TIMEOUT_SECONDS,
    ClientJob,
    Settings,
    report,
)

import sundial
from sundial import Branch, Span, check, op

kv = sundial.Client([sys.argv[1]], timeout=TIMEOUT_SECONDS)
job = ClientJob(sys.argv[2])
codec: Any = sundial.codec.TEXT if job.decoding == "text" else sundial.codec.json()
reader: Any = kv.namespace("", codec=codec) if job.decoding else kv


def get() -> None:
    key = job.random_key()
    pair = reader.get(key)
    job.check(key, pair.value if pair else None)


def put() -> None:
    kv.put(*job.next_put())


def read_range() -> None:
    key = job.random_key()
    job.check_range(key, [pair.value for pair in reader.scan(Span.prefix(key[:-3]))])


def txn() -> None:
    pairs = job.txn_pairs(0)
    kv.txn(Branch(when=[check.equals(*pairs[0])], then=[op.put(*pair) for pair in pairs]))


def lock() -> None:
    with kv.lock(LOCK_NAME):
        pass


def follow_settings() -> Callable[[], None]:
    """Returns the operation that changes the settings."""
    kv.put(COUNTER_KEY, b"0")
    values = kv.config(SETTINGS_PREFIX, Settings).values()
    job.check_settings(next(values), 0)
    counters = itertools.count(1)

    def change() -> None:
        counter = next(counters)
        kv.put(COUNTER_KEY, b"%d" % counter)
        job.check_settings(next(values), counter)

    return change


def start_watcher(watcher: int) -> None:
    changes = reader.watch(Span.prefix(DATA_PREFIX))

    def follow() -> None:
        for change in changes:
            job.check(change.key, change.value)
            job.changes_seen[watcher] += 1

    threading.Thread(target=follow, daemon=True).start()


def main() -> None:
    operations = {"get": get, "put": put, "watch": put, "range": read_range, "txn": txn, "lock": lock}
    operate = follow_settings() if job.kind == "settings" else operations[job.kind]
    for watcher in range(len(job.changes_seen)):
        start_watcher(watcher)
    print("ready", flush=True)
    for _ in sys.stdin:
        began = time.perf_counter()
        count = 0
        while count == 0 or time.perf_counter() < began + job.seconds:
            operate()
            count += 1
        while job.has_lagging_watcher(began):
            time.sleep(0.001)
        report(count, began)


main()
