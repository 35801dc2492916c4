"""The driver's commands for caches, registrations, leaders, updates and codecs."""

import asyncio
import contextlib
import itertools
import time
from collections.abc import Callable, Coroutine

from either_client import IS_BLOCKING, Dynamic, all_of, call, next_of, value_of

import sundial
from sundial import Span


def callback(work: Callable[[Dynamic], Coroutine[None, None, object]]) -> Dynamic:
    """For the blocking client, returns a function that waits while `work` runs on the driver's event loop."""
    loop = asyncio.get_running_loop()
    return (lambda argument: asyncio.run_coroutine_threadsafe(work(argument), loop).result()) if IS_BLOCKING else work


async def uncancelled(method: Dynamic, *args: object) -> Dynamic:
    """Like `call`, but does not pass the command's cancellation."""
    return await (asyncio.to_thread(method, *args) if IS_BLOCKING else method(*args))


def listed(pairs: Dynamic) -> list[str]:
    return [f"{pair.key.decode()}={value_of(pair)}" for pair in pairs]


def value_or_code(pair: Dynamic) -> object:
    try:
        return pair.value
    except sundial.Error as error:
        return error.code


async def typed_keys(typed: Dynamic, first: int) -> str:
    pairs = await all_of(typed.scan())
    pairs += [pair for page in await all_of(typed.pages()) for pair in page.pairs]
    pairs.append(await next_of(typed.watch(from_revision=first)))
    batches = typed.watch_batches(from_revision=first)
    while (batch := await next_of(batches)).kind != "changes":
        pass
    return " ".join(pair.key_text for pair in [*pairs, *batch.changes])


class RecipeCommands:
    def __init__(self) -> None:
        self.losses: list[sundial.Error] = []
        self.wait_for_cluster = False
        self.shared = False
        self.cache_codec: sundial.codec.Codec[bytes] | None = None
        self.cache_errors: list[sundial.Error] = []
        self.runs = 0
        self.resumed = asyncio.Event()
        self.resumed.set()

    async def run(self, kv: Dynamic, words: list[str]) -> object:
        match words:
            case ["wait-for-cluster"]:
                self.wait_for_cluster = True
            case ["shared"]:
                self.shared = True
            case ["cache", prefix, *limit]:
                options = {"max_bytes": int(limit[0])} if limit else {}
                self.cache_errors = []
                self.cache = await call(
                    (kv if self.cache_codec is None else kv.namespace("", self.cache_codec)).cache,
                    Span.prefix(prefix),
                    wait_for_cluster=self.wait_for_cluster,
                    on_error=self.cache_errors.append,
                    **options,
                )
                self.changes = self.cache.changes()
                await next_of(self.changes)
            case ["digits-only"]:
                self.cache_codec = sundial.codec.Codec(bytes, lambda stored: b"%d" % int(stored))
            case ["cache-subscribe"]:
                self.changes = self.cache.changes()
            case ["cache-errors"]:
                return " ".join(error.code for error in self.cache_errors)
            case ["cache-close"]:
                await call(self.cache.close)
            case ["cached", key]:
                try:
                    return value_of(self.cache.get(key))
                except sundial.Error:
                    raise
                except ValueError:
                    return "error INVALID"
            case ["cache-entries"]:
                return " ".join(listed(self.cache.entries()))
            case ["cache-current"]:
                return self.cache.is_current
            case ["cache-state", key]:
                return f"{str(self.cache.is_current).lower()} {value_of(self.cache.get(key)) or '-'}"
            case ["cache-wait", revision]:
                await call(self.cache.wait_for, int(revision))
            case ["cache-wait-briefly", revision]:
                try:
                    await call(self.cache.wait_for, int(revision), timeout=0.05)
                except sundial.WaitTimeoutError:
                    return False
                return True
            case ["cache-follow"]:
                self.runs = 0
                await self.follow_cache()
            case ["cache-next"]:
                batch = await next_of(self.changes)
                changes = [b"delete," + key for key in batch.deleted] + [b"put," + pair.key for pair in batch.updated]
                return b" ".join(sorted(changes)).decode()
            case ["typed-keys", prefix, first]:
                return await typed_keys(kv.namespace(prefix, sundial.codec.json()), int(first))
            case ["numbers", prefix]:
                numbers = await call(kv.namespace(prefix, sundial.codec.json()).cache)
                return " ".join(f"{pair.key.decode()}={value_or_code(pair)}" for pair in numbers.entries())
            case ["register", key, value, ttl_ms]:
                ttl = int(ttl_ms) / 1000
                self.registration = await call(
                    kv.register,
                    key,
                    value,
                    ttl=ttl,
                    on_loss=self.losses.append,
                    shared=self.shared,
                    wait_for_cluster=self.wait_for_cluster,
                )
            case ["set-registered", value]:
                await call(self.registration.set_value, value)
            case ["registered"]:
                return self.registration.is_registered
            case ["losses"]:
                return len(self.losses)
            case ["deregister"]:
                await call(self.registration.close)
            case _:
                return await self.run_with_callback(kv, words)
        return None

    async def run_with_callback(self, kv: Dynamic, words: list[str]) -> object:
        match words:
            case ["runs"]:
                return self.runs
            case ["paused"]:
                return not self.resumed.is_set()
            case ["resume"]:
                self.resumed.set()
            case ["lead", name, ttl_ms]:
                self.runs = 0
                # A cancelled task always ends with this exception.
                with contextlib.suppress(asyncio.CancelledError):
                    await call(kv.lead, name, callback(self.serve), ttl=int(ttl_ms) / 1000)
            case ["section", name, ttl_ms]:
                self.runs = 0
                await self.run_section(kv, name, int(ttl_ms) / 1000)
            case ["lead-add", name, key]:
                return await call(kv.lead, name, lambda _: kv.add(key, 1))
            case ["steps", *steps]:
                self.runs = 0
                return await call(kv.update, callback(lambda tx: self.run_steps(tx, steps)))
            case ["stuck", key, count]:
                await asyncio.gather(*(hang_in_second_run(kv, key) for _ in range(int(count))))
            case ["contend", key, count]:
                return len(set(await asyncio.gather(*(increment(kv, key) for _ in range(int(count))))))
            case ["backlog", key, count, milliseconds]:
                self.runs = 0
                updates = (self.increment_slowly(kv, key, int(milliseconds) / 1000) for _ in range(int(count)))
                ends = await asyncio.gather(*updates)
                return f"{sum(is_committed for is_committed, _ in ends)} {max(runs for _, runs in ends)}"
            case ["crowd", name, count, ttl_ms]:
                return len(await asyncio.gather(*(pass_lock(kv, name, int(ttl_ms) / 1000) for _ in range(int(count)))))
            case ["nested", key]:
                await increment_nested(kv, key)
            case _:
                raise ValueError(words)
        return None

    async def follow_cache(self) -> None:
        def follow(cancel: sundial.Cancellation) -> None:
            for _ in self.cache.changes(cancel=cancel):
                self.runs += 1

        if IS_BLOCKING:
            await call(follow)
            return
        # A cancelled task always ends with this exception, as in the command "lead".
        with contextlib.suppress(asyncio.CancelledError):
            async for _ in self.cache.changes():
                self.runs += 1

    async def pause(self) -> None:
        self.resumed.clear()
        await self.resumed.wait()

    async def serve(self, lock: Dynamic) -> None:
        self.runs += 1
        try:
            await uncancelled(lock.wait_lost)
        finally:
            # After a loss, the asyncio client cancels this wait too.
            with contextlib.suppress(asyncio.CancelledError):
                await self.pause()
            await self.resumed.wait()

    async def run_section(self, kv: Dynamic, name: str, ttl: float) -> None:
        if not IS_BLOCKING:
            async with kv.lock(name, ttl=ttl) as lock:
                await self.serve(lock)
            return
        work = callback(self.serve)

        def block() -> None:
            with kv.lock(name, ttl=ttl) as lock:
                work(lock)

        await asyncio.to_thread(block)

    async def increment_slowly(self, kv: Dynamic, key: str, seconds: float) -> tuple[bool, int]:
        """Returns whether the update was committed, and how often its callback ran."""
        runs = 0

        def count_run() -> None:
            nonlocal runs
            runs += 1
            self.runs += 1

        def blocking_work(tx: Dynamic) -> None:
            count_run()
            put_sum(tx, key, tx.get(key))
            time.sleep(seconds)

        async def work(tx: Dynamic) -> None:
            count_run()
            put_sum(tx, key, await tx.get(key))
            await asyncio.sleep(seconds)

        try:
            await call(kv.update, blocking_work if IS_BLOCKING else work)
        except sundial.Error:
            return False, runs
        return True, runs

    async def run_steps(self, tx: Dynamic, steps: list[str]) -> str:
        self.runs += 1
        read = []
        for step in steps:
            match step.split(","):
                case ["get", key]:
                    read.append(value_of(await uncancelled(tx.get, key)) or "-")
                case ["range", prefix]:
                    read += listed(await uncancelled(tx.scan, Span.prefix(prefix)))
                case ["put", key, value]:
                    tx.put(key, value)
                case ["delete", key]:
                    tx.delete(key)
                case ["pause"] if self.runs == 1:
                    await self.pause()
                case ["fail"]:
                    raise sundial.LimitError("the callback has failed")
        return " ".join(read)


async def pass_lock(kv: Dynamic, name: str, ttl: float) -> None:
    lock = await call(kv.lock, name, ttl=ttl)
    await call(lock.release)


async def add_to_each(kv: Dynamic, keys: list[str], timeout: float | None) -> int:
    """Adds 1 to each key in one update, and returns how often its callback ran."""
    runs = itertools.count()

    def blocking_work(tx: Dynamic) -> None:
        next(runs)
        for key in keys:
            put_sum(tx, key, tx.get(key))

    async def work(tx: Dynamic) -> None:
        next(runs)
        for key in keys:
            put_sum(tx, key, await tx.get(key))

    await call(kv.update, blocking_work if IS_BLOCKING else work, timeout=timeout)
    return next(runs)


def put_sum(tx: Dynamic, key: str, pair: Dynamic) -> int:
    total = int(value_of(pair) or 0) + 1
    tx.put(key, str(total))
    return total


async def increment_nested(kv: Dynamic, key: str) -> None:
    runs = itertools.count(1)

    async def work(tx: Dynamic) -> None:
        pair = await uncancelled(tx.get, key)
        if next(runs) <= 2:
            await increment(kv, key)
        put_sum(tx, key, pair)

    await call(kv.update, callback(work))


async def hang_in_second_run(kv: Dynamic, key: str) -> None:
    runs = itertools.count(1)

    async def work(tx: Dynamic) -> None:
        put_sum(tx, key, await uncancelled(tx.get, key))
        if next(runs) == 2:
            await asyncio.Event().wait()

    await call(kv.update, callback(work))


async def increment(kv: Dynamic, key: str) -> object:
    async def work(tx: Dynamic) -> int:
        return put_sum(tx, key, await tx.get(key))

    return await call(kv.update, (lambda tx: put_sum(tx, key, tx.get(key))) if IS_BLOCKING else work)
