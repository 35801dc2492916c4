"""The driver of both Python clients; see ../driver.ts. An additional first argument is "blocking" or "asyncio"."""

import asyncio
import math
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import unquote

from call_recorder import CallRecorder, label
from either_client import IS_BLOCKING, Dynamic, all_of, call, call_and_end, cancellation, next_of, number, value_of
from log_commands import run_on_log
from recipe_commands import RecipeCommands, add_to_each
from settings_commands import SettingsCommands
from value_commands import get_text, put_invalid_text, visit

import sundial
from sundial import Branch, Span, check, op

servers, timeout_ms, try_timeout_ms, certs = sys.argv[2:]


def new_client(addresses: str = servers, **options: Dynamic) -> Dynamic:
    return (sundial.Client if IS_BLOCKING else sundial.aio.Client)(
        addresses.split(","),
        certs=certs or None,
        timeout=int(timeout_ms) / 1000,
        try_timeout=int(try_timeout_ms) / 1000 or None,
        **options,
    )


async def block_each_turn(seconds: float) -> None:
    while True:
        time.sleep(seconds)
        await asyncio.sleep(0)


async def add_until_error(kv: Dynamic, key: str) -> tuple[int, str]:
    """Returns the number of successes, and the error's code."""
    successes = 0
    try:
        while True:
            await call(kv.add, key, 1)
            successes += 1
    except sundial.Error as error:
        return successes, error.code


class Driver:
    batches: Dynamic
    holders: Dynamic
    lease: Dynamic
    lock: Dynamic
    watched: tuple[Span, str | None]
    watch_cancellation: sundial.Cancellation

    def __init__(self) -> None:
        self.kv = new_client()
        self.namespace: Dynamic = None
        self.recipes = RecipeCommands()
        self.settings = SettingsCommands()
        self.calls = CallRecorder()
        self.outages: list[str] = []
        self.range_options: dict[str, bool] = {}

    async def run(self, words: list[str]) -> object:
        match words:
            case ["within", milliseconds, *command]:
                return await self.run_on_keys(command, int(milliseconds) / 1000)
            case ["start", *command]:
                self.cancellation = self.watch_cancellation if command == ["next"] else sundial.Cancellation()
                self.started = asyncio.create_task(self.run_in_background(command))
            case ["cancel"]:
                (self.cancellation if IS_BLOCKING else self.started).cancel()
            case ["result"]:
                return await self.started
            case ["servers", addresses]:
                await call(self.kv.close)
                self.kv = new_client(addresses=addresses)
            case ["setenv", name, *value]:
                os.environ[name] = unquote("".join(value))
            case ["from-environment", *directory]:
                return await self.from_environment(unquote("".join(directory)))
            case ["key-texts", prefix]:
                return await self.key_texts(prefix)
            case ["nearest"]:
                self.kv = new_client(prefer_nearest=True)
            case ["discover"]:
                self.kv = new_client(discover_members=True)
            case ["report-outages"]:
                self.kv = new_client(on_outage=lambda error: self.outages.append("down" if error else "up"))
            case ["report-outages-and-fail"]:
                self.kv = new_client(on_outage=self.record_outage_and_fail)
            case ["outages"]:
                return " ".join(self.outages)
            case ["report-calls"]:
                self.kv = new_client(on_call=self.calls.record)
            case ["report-calls-and-lock-waits"]:
                self.kv = new_client(on_call=self.calls.record, report_lock_waits=True)
            case ["report-calls-and-fail"]:
                self.kv = new_client(on_call=self.calls.record_and_fail)
            case ["traced", name, *command]:
                token = label.set(name)
                try:
                    return await self.run(command)
                finally:
                    label.reset(token)
            case ["waits-begun"]:
                return self.calls.waits_begun
            case ["calls"]:
                return self.calls.take()
            case ["busy", milliseconds]:
                if not IS_BLOCKING:
                    self.load = asyncio.create_task(block_each_turn(int(milliseconds) / 1000))
            case [name, *_] if name.startswith("setting"):
                return await self.settings.run(self.kv, words, wait_for_cluster=self.recipes.wait_for_cluster)
            case ["namespace", prefix]:
                self.namespace = (self.namespace or self.kv).namespace(prefix)
            case ["close"]:
                await call(self.kv.close)
            case ["shutdown"]:
                await call(self.kv.shutdown)
            case ["leave"]:
                await call(self.kv.__exit__ if IS_BLOCKING else self.kv.__aexit__, None, None, None)
            case ["shutdown-soon"]:
                self.shutting_down = asyncio.create_task(call(self.kv.shutdown))
            case ["shutdown-within", milliseconds]:
                await call(self.kv.shutdown, timeout=int(milliseconds) / 1000)
            case _:
                return await self.run_on_keys(words, None)
        return None

    def record_outage_and_fail(self, error: object) -> None:
        self.outages.append("down" if error else "up")
        raise RuntimeError("a bug in the callback")

    async def run_in_background(self, words: list[str]) -> object:
        cancellation.set(self.cancellation)
        try:
            return await self.run(words)
        except sundial.UncertainError as error:
            if self.cancellation.cancelled:
                raise sundial.CancelledError from error
            raise

    async def run_on_keys(self, words: list[str], timeout: float | None) -> object:
        kv = self.namespace or self.kv
        match words:
            case ["put", key, value, *revision]:
                return await call(kv.put, key, value, if_revision=number(revision), timeout=timeout)
            case ["expiring", key, ttl_ms, *revision]:
                return await call(kv.put, key, "", ttl=int(ttl_ms) / 1000, if_revision=number(revision))
            case ["get", key, *revision]:
                return value_of(await call(kv.get, key, revision=number(revision) or 0, timeout=timeout))
            case ["get-many", *keys]:
                return " ".join(value_of(pair) or "-" for pair in await call(kv.get_many, keys))
            case ["txn-keeping", flag, first, second]:
                flagged = Branch(when=[check.exists(flag)], then=[op.put(first, "first", keep_lease=True)])
                return (await call(kv.txn, flagged, Branch(then=[op.put(second, "second", keep_lease=True)]))).branch
            case ["put-keeping", key, value]:
                return await call(kv.put, key, value, keep_lease=True)
            case ["add-expiring", key, ttl_ms]:
                return await call(kv.add, key, 1, ttl=int(ttl_ms) / 1000)
            case ["put-invalid-text", key]:
                return await put_invalid_text(kv, key)
            case ["get-text", key]:
                return await get_text(kv, key)
            case ["visit", key, *options]:
                return await visit(kv, key, options)
            case ["size", key]:
                return len((await call(kv.get, key)).value)
            case ["delete", key, *revision]:
                return await call(kv.delete, key, if_revision=number(revision))
            case ["update", key, value]:
                return await call(kv.put, key, value, if_exists=True)
            case ["misuse", key]:
                misuses: list[tuple[Dynamic, list[object], dict[str, object]]] = [
                    (kv.put, [key, ""], {"lease": "0123456789abcdef", "ttl": 60}),
                    (kv.put, [key, ""], {"if_exists": True, "if_revision": 1}),
                    (kv.count, [Span.prefix(key)], {"separator": "/"}),
                    (kv.get, [key], {"limit": 1}),
                ]
                rejected = 0
                for method, args, keywords in misuses:
                    try:
                        await call(method, *args, **keywords)
                    except TypeError, ValueError:
                        rejected += 1
                return rejected
            case ["add-existing", key]:
                return await call(kv.add, key, 1, if_exists=True)
            case ["add", key]:
                return await call(kv.add, key, 1, timeout=timeout)
            case ["race", key, count]:
                return len(set(await asyncio.gather(*(call(kv.add, key, 1) for _ in range(int(count))))))
            case ["burst", *lists]:
                return sum(await asyncio.gather(*(add_to_each(kv, keys.split(","), timeout) for keys in lists)))
            case ["writers", key, count]:
                ends = await asyncio.gather(*(add_until_error(kv, key) for _ in range(int(count))))
                return f"{sum(successes for successes, _ in ends)} {','.join(sorted({code for _, code in ends}))}"
            case ["bulk", prefix, count, size]:
                puts = (call(kv.put, f"{prefix}{index}", bytes(int(size))) for index in range(int(count)))
                return len(await asyncio.gather(*puts))
            case ["reserve", key, value]:
                reserve = Branch(when=[check.missing(key)], then=[op.put(key, value)])
                done = await call(kv.txn, reserve, Branch(then=[op.get(key)]))
                return "reserved" if done.branch == 0 else value_of(done.results[0].pairs[0])
            case ["reuse", prefix]:
                return await self.reuse_buffer(prefix)
            case ["lock", name, ttl_ms, value, *no_wait]:
                wait = 0 if no_wait else timeout or math.inf
                self.lock = await call_and_end(kv.lock, name, ttl=int(ttl_ms) / 1000, value=value, wait=wait)
                return self.lock.ticket
            case ["lock-with-limit", name, limit, *no_wait]:
                self.lock = await call(kv.lock, name, ttl=600, limit=int(limit), wait=0 if no_wait else math.inf)
                return self.lock.ticket
        return await self.run_on_ranges(words)

    async def run_on_ranges(self, words: list[str]) -> object:
        kv = self.namespace or self.kv
        match words:
            case ["scan", prefix, limit, *reverse]:
                pairs = await all_of(
                    kv.scan(Span.prefix(prefix), limit=int(limit), reverse=bool(reverse), **self.range_options)
                )
                return " ".join(f"{pair.key.decode()}={value_of(pair)}" for pair in pairs)
            case ["levels", prefix]:
                return b" ".join(
                    await all_of(kv.keys(Span.prefix(prefix), separator="/", **self.range_options))
                ).decode()
            case ["entries", prefix]:
                entries = await all_of(kv.entries(Span.prefix(prefix), **self.range_options))
                return " ".join(f"{entry.key.decode()}={entry.size}" for entry in entries)
            case ["history", key]:
                return " ".join(f"{change.kind},{value_of(change)}" for change in await all_of(kv.history(key)))
            case ["log" | "log-cut-off" | "stamps" | "revision-at", *_]:
                return await run_on_log(kv, words)
            case ["count", prefix]:
                return await call(kv.count, Span.prefix(prefix), **self.range_options)
            case ["clear", prefix]:
                return await call(kv.delete_span, Span.prefix(prefix), **self.range_options)
            case ["replace", prefix]:
                key = f"{prefix}new"
                steps = [op.delete_span(Span.prefix(prefix), **self.range_options), op.put(key, "new"), op.get(key)]
                deleted, _, read = (await call(kv.txn, Branch(then=steps))).results
                return f"{deleted.number} {value_of(read.pairs[0])}"
            case ["spare-and-add", prefix, key]:
                steps = [op.delete_span(Span.prefix(prefix)), op.add(key, 1)]
                await call(kv.txn, Branch(then=steps))
                return None
            case ["with-locks"]:
                self.range_options = {"with_locks": True}
                return None
            case ["lock-entries", prefix]:
                entries = await all_of(kv.entries(Span.prefix(prefix), with_locks=True))
                return " ".join(entry.key.decode() for entry in entries if entry.is_lock)
            case ["watch", prefix, *after]:
                self.watched = (Span.prefix(prefix), after[0] if after else None)
                self.watch_cancellation = sundial.Cancellation()
                self.batches = None
                return None
            case ["next"]:
                return await self.next_batch()
        return await self.run_on_leases(words)

    async def run_on_leases(self, words: list[str]) -> object:
        kv = self.namespace or self.kv
        match words:
            case ["lease", ttl_ms]:
                self.lease = await call(kv.lease, int(ttl_ms) / 1000)
            case ["keep", lease_id]:
                self.lease = await call(kv.keep_lease, lease_id)
            case ["leased", key, *revision]:
                return await call(kv.put, key, "", lease=self.lease, if_revision=number(revision))
            case ["lease-held"]:
                return self.lease.held
            case ["end"]:
                await call(self.lease.release)
            case ["held"]:
                return self.lock.held
            case ["stopping"]:
                return self.lock.stopping
            case ["lost"]:
                await call(self.lock.wait_lost)
            case ["guarded", name, ttl_ms] if IS_BLOCKING:
                with await call(kv.lock, name, ttl=int(ttl_ms) / 1000) as lock:
                    await call(lock.wait_lost)
            case ["guarded", name, ttl_ms]:
                async with kv.lock(name, ttl=int(ttl_ms) / 1000) as lock:
                    await lock.wait_lost()
            case ["resign", name, how] if IS_BLOCKING:
                with await call(kv.lock, name) as lock:
                    return await self.resign(lock, how)
            case ["resign", name, how]:
                async with kv.lock(name) as lock:
                    return await self.resign(lock, how)
            case ["scoped", name, deleter] if IS_BLOCKING:
                with new_client() as other, await call(kv.lock, name, ttl=600) as lock:
                    if deleter != "nobody":
                        await call((kv if deleter == "holder" else other).delete, lock.place)
            case ["scoped", name, deleter]:
                async with new_client() as other, kv.lock(name, ttl=600) as lock:
                    if deleter != "nobody":
                        await (kv if deleter == "holder" else other).delete(lock.place)
            case ["fenced", key]:
                fenced = Branch(when=[check.exists(self.lock.place)], then=[op.put(key, "")])
                return (await call(kv.txn, fenced)).revision
            case ["release"]:
                await call(self.lock.release)
            case ["observe", name]:
                self.holders = kv.holders(name)
            case ["holder"]:
                return value_of(await next_of(self.holders))
            case _:
                return await self.recipes.run(kv, words)
        return None

    async def resign(self, lock: Dynamic, how: str) -> object:
        if how == "delete":
            await call(self.kv.delete, lock.place)
        else:
            condition = check.exists if how == "txn" else check.missing
            await call(self.kv.txn, Branch(when=[condition(lock.place)], then=[op.delete(lock.place)]), Branch())
        return lock.held

    async def reuse_buffer(self, prefix: str) -> str:
        buffer = bytearray(1)
        puts = []
        for letter in "abc":
            buffer[0] = ord(letter)
            puts.append(op.put(prefix + letter, buffer))
        await call(self.kv.txn, Branch(then=puts))
        return b"".join([(await call(self.kv.get, prefix + letter)).value for letter in "abc"]).decode()

    async def from_environment(self, directory: str) -> str | None:
        await call(self.kv.close)
        client_class = sundial.Client if IS_BLOCKING else sundial.aio.Client
        try:
            self.kv = client_class(certs=directory) if directory else client_class()
        except ValueError as error:
            return f"names {re.findall(r'SUNDIAL_\w+', str(error))[0]}"
        return None

    async def key_texts(self, prefix: str) -> str:
        page = await next_of(self.kv.namespace(prefix).pages())
        texts = [pair.key_text for pair in page.pairs]
        return " ".join([*(text if text.isprintable() else "binary" for text in texts), str(len(set(texts)))])

    async def next_batch(self) -> str:
        if self.batches is None:
            span, after = self.watched
            options = {"cancel": self.watch_cancellation} if IS_BLOCKING else {}
            self.batches = await call(
                (self.namespace or self.kv).watch_batches,
                span,
                with_state=True,
                after=after,
                **options,
                **self.range_options,
            )
        while (batch := await next_of(self.batches)).kind == "progress":
            pass
        changes = (f" {one.kind},{one.key.decode()},{value_of(one)}@{one.position}" for one in batch.changes)
        return f"{batch.kind}@{batch.position}{''.join(changes)}"


async def main() -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(250))
    driver = Driver()
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            answer = await driver.run(line.rstrip().split(" "))
        except asyncio.CancelledError:
            answer = "error ABORTED"
        except sundial.Error as error:
            print(error, file=sys.stderr)
            answer = f"error {error.code}"
        print("-" if answer is None else str(answer).lower() if isinstance(answer, bool) else answer, flush=True)
    await call(driver.kv.close)


asyncio.run(main())
