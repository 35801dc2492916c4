"""The writes that wait for one key in asyncio (rule 10.2)."""

import asyncio
import unittest
from collections.abc import Awaitable, Callable
from dataclasses import replace
from unittest import mock

from support import ADDRESS, LONG

import sundial
from sundial._core import procedures, write_order, writes


class WriteOrder(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.calls: list[str] = []
        self.kv = sundial.aio.Client([ADDRESS], timeout=60, on_call=lambda call: self.calls.append(call.operation))
        self.addAsyncCleanup(self.kv.close)
        self.key = f"order/{self._testMethodName}"

    def start_puts(
        self,
        count: int,
        *,
        ttl: float | None = None,
        lease: sundial.aio.Lease | None = None,
        timeout: float | None = None,
    ) -> list[asyncio.Task[int]]:
        return [
            asyncio.create_task(self.kv.put(self.key, str(number), ttl=ttl, lease=lease, timeout=timeout))
            for number in range(count)
        ]

    async def history(self) -> list[tuple[int, bytes]]:
        return [(version.mod_revision, version.value) async for version in self.kv.history(self.key)][::-1]

    def hold_calls(self, name: str) -> tuple[asyncio.Event, asyncio.Event]:
        """Returns an event that is set when `writes.name` is called, and one that lets the call go on."""
        has_begun, may_go_on = asyncio.Event(), asyncio.Event()
        send: Callable[..., Awaitable[object]] = getattr(writes, name)

        async def held(*args: object) -> object:
            has_begun.set()
            await may_go_on.wait()
            return await send(*args)

        self.enterContext(mock.patch.object(writes, name, held))
        return has_begun, may_go_on

    async def test_waiting_puts_share_a_call_and_each_gets_its_revision(self) -> None:
        revisions = await asyncio.gather(*self.start_puts(1200))
        self.assertEqual([call for call in self.calls if call != "wait"], ["put", "put_series", "put_series"])
        self.assertEqual(await self.history(), [(revision, b"%d" % at) for at, revision in enumerate(revisions)])

    async def test_a_series_can_have_the_largest_size(self) -> None:
        # This length needs the most padding.
        value = bytes(1021)
        key = "order/large".ljust(1048 - len(value), "-")
        await asyncio.gather(*(self.kv.put(key, value) for _ in range(1001)))
        await asyncio.gather(*(self.kv.put(key, bytes((1 << 19) - len(key))) for _ in range(5)))
        self.assertEqual((self.calls.count("put"), self.calls.count("put_series")), (2, 3))

    async def test_tasks_that_await_their_puts_share_every_call(self) -> None:
        async def work() -> None:
            for _ in range(10):
                await self.kv.put(self.key, "")

        await asyncio.gather(*(work() for _ in range(20)))
        self.assertEqual(sum(call != "wait" for call in self.calls), 11)

    async def test_a_series_has_one_expiry(self) -> None:
        lease = await self.kv.lease(LONG)
        await asyncio.gather(*self.start_puts(3), *self.start_puts(3, ttl=LONG), *self.start_puts(3, lease=lease))
        self.assertEqual(self.calls.count("put_series"), 3)
        await lease.release()
        self.assertIsNone(await self.kv.get(self.key))

    async def test_without_the_procedure_each_put_is_sent_alone(self) -> None:
        unknown = replace(procedures.PUT_SERIES, number=999)
        with mock.patch.object(procedures, "PUT_SERIES", unknown):
            revisions = await asyncio.gather(*self.start_puts(5))
            await asyncio.gather(*self.start_puts(5))
        self.assertEqual((self.calls.count("put_series"), self.calls.count("put")), (1, 10))
        self.assertEqual((await self.history())[:5], [(revision, b"%d" % at) for at, revision in enumerate(revisions)])

    async def test_a_release_waits_for_the_series_of_a_cancelled_put(self) -> None:
        lock = await self.kv.lock(f"{self.key}-lock", ttl=LONG)
        has_begun, may_go_on = self.hold_calls("put_series")
        _, cancelled, kept = self.start_puts(3)
        releasing = asyncio.create_task(lock.release())
        await has_begun.wait()
        cancelled.cancel()
        with self.assertRaises(asyncio.CancelledError) as raised:
            await cancelled
        self.assertIsInstance(raised.exception.__cause__, sundial.UncertainError)
        may_go_on.set()
        await asyncio.gather(kept, releasing)
        self.assertLess(self.calls.index("put_series"), self.calls.index("delete"))

    async def test_a_release_does_not_wait_for_writes_that_began_before_the_lock(self) -> None:
        has_begun, may_go_on = self.hold_calls("put")
        puts = self.start_puts(2)
        await has_begun.wait()
        await (await self.kv.lock(f"{self.key}-lock", ttl=LONG)).release()
        self.assertFalse(any(put.done() for put in puts))
        may_go_on.set()
        await asyncio.gather(*puts)

    async def test_the_default_timeout_starts_again_when_an_earlier_write_succeeds(self) -> None:
        has_begun, may_go_on = self.hold_calls("put")
        first, patient = self.start_puts(2)
        [limited] = self.start_puts(1, timeout=60)
        await has_begun.wait()
        for waiting in self.kv._engine().key_backlogs[self.key.encode()].writes:
            waiting.operation.deadline -= 59
        may_go_on.set()
        await asyncio.gather(first, patient)
        with self.assertRaises(sundial.UnavailableError):
            await limited

    @mock.patch.object(write_order, "_WAITING_BYTES_MAX", 3 * write_order._WRITE_BYTES)
    async def test_the_memory_of_waiting_writes_is_limited(self) -> None:
        for _ in range(2):
            outcomes = await asyncio.gather(*self.start_puts(4), return_exceptions=True)
            self.assertEqual([type(outcome) for outcome in outcomes], [int, int, int, sundial.UnavailableError])
