"""The driver of the client in Python; see ../driver.ts."""

import math
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import sundial
from sundial import Branch, Span, check, op

servers, timeout_ms, try_timeout_ms, certs = sys.argv[1:]
kv = sundial.Client(
    servers.split(","), certs=certs or None, timeout=int(timeout_ms) / 1000, try_timeout=int(try_timeout_ms) / 1000
)
batches: Iterator[sundial.Batch]
holders: Iterator[sundial.Pair | None]
lease: sundial.Lease
lock: sundial.Lock


def number(words: list[str]) -> int | None:
    return int(words[0]) if words else None


def value_of(pair: sundial.Pair | None) -> str | None:
    return None if pair is None else pair.value.decode()


def do(words: list[str]) -> object:
    global batches, holders, lease, lock
    match words:
        case ["put", key, value, *revision]:
            return kv.put(key, value, if_revision=number(revision))
        case ["expiring", key, ttl_ms, *revision]:
            return kv.put(key, "", ttl=int(ttl_ms) / 1000, if_revision=number(revision))
        case ["get", key, *revision]:
            return value_of(kv.get(key, revision=number(revision) or 0))
        case ["delete", key, *revision]:
            return kv.delete(key, if_revision=number(revision))
        case ["add", key]:
            return kv.add(key, 1)
        case ["race", key, count]:
            with ThreadPoolExecutor(16) as threads:
                return len(set(threads.map(lambda _: kv.add(key, 1), range(int(count)))))
        case ["scan", prefix, limit, *reverse]:
            pairs = kv.scan(Span.prefix(prefix), limit=int(limit), reverse=bool(reverse))
            return " ".join(f"{pair.key.decode()}={value_of(pair)}" for pair in pairs)
        case ["levels", prefix]:
            return b" ".join(kv.keys(Span.prefix(prefix), separator="/")).decode()
        case ["count", prefix]:
            return kv.count(Span.prefix(prefix))
        case ["clear", prefix]:
            return kv.delete_span(Span.prefix(prefix))
        case ["reserve", key, value]:
            done = kv.txn(Branch(when=[check.missing(key)], then=[op.put(key, value)]), Branch(then=[op.get(key)]))
            return "reserved" if done.branch == 0 else value_of(done.results[0].pairs[0])
        case ["watch", prefix, *after]:

            def begun() -> Iterator[sundial.Batch]:
                yield from kv.watch_batches(Span.prefix(prefix), with_state=True, after=after[0] if after else None)

            batches = begun()
        case ["next"]:
            batch = next(one for one in batches if one.kind != "progress")
            changes = (f" {one.kind},{one.key.decode()},{value_of(one)}@{one.position}" for one in batch.changes)
            return f"{batch.kind}@{batch.position}{''.join(changes)}"
        case ["lease", ttl_ms]:
            lease = kv.lease(int(ttl_ms) / 1000)
        case ["leased", key, *revision]:
            return kv.put(key, "", lease=lease, if_revision=number(revision))
        case ["end"]:
            lease.release()
        case ["lock", name, ttl_ms, value, *no_wait]:
            lock = kv.lock(name, ttl=int(ttl_ms) / 1000, value=value, wait=0 if no_wait else math.inf)
            return lock.ticket
        case ["held"]:
            return lock.held
        case ["lost"]:
            lock.wait_lost()
        case ["fenced", key]:
            return kv.txn(Branch(when=[check.exists(lock.place)], then=[op.put(key, "")])).revision
        case ["release"]:
            lock.release()
        case ["observe", name]:
            holders = kv.holders(name)
        case ["holder"]:
            return value_of(next(holders))
        case ["close"]:
            kv.close()
        case _:
            raise ValueError(words)
    return None


for line in sys.stdin:
    try:
        answer = do(line.split())
    except sundial.Error as error:
        print(error, file=sys.stderr)
        answer = f"error {error.code}"
    print("-" if answer is None else str(answer).lower() if isinstance(answer, bool) else answer, flush=True)
