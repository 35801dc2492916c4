"""A client's writes and its own locks: races and limits."""

import asyncio
import unittest
from typing import Any
from unittest import mock

from support import ADDRESS, LONG

import sundial
from sundial import Branch, Span, check, op
from sundial._core import delivery, transactions


class OwnLocks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.kv = sundial.aio.Client([ADDRESS], timeout=60, try_timeout=60)
        self.addAsyncCleanup(self.kv.close)

    async def start_txn(self, *steps: Any) -> tuple[asyncio.Task[Any], asyncio.Future[None]]:  # noqa: ANN401
        """Returns once a transaction is applied. Its response is delayed until the future is done."""
        applied = asyncio.Event()
        arrival: asyncio.Future[None] = asyncio.Future()

        async def delayed(*args: Any) -> object:  # noqa: ANN401
            response = await delivery.call(*args)
            applied.set()
            await arrival
            return response

        with mock.patch.object(transactions, "call", delayed):
            task = asyncio.create_task(self.kv.txn(Branch(then=steps)))
            await applied.wait()
        return task, arrival

    async def test_a_renewal_that_overtakes_the_holders_deletion_is_no_loss(self) -> None:
        async with self.kv.lock("raced", ttl=LONG) as lock:
            deletion, arrival = await self.start_txn(op.delete(lock.place))
            self.assertFalse(lock.held)
            lock._hold._renewed_at = 0
            while not lock._hold.is_gone:
                await asyncio.sleep(0.01)
            arrival.set_result(None)
            await deletion

    async def test_an_uncertain_deletion_ends_the_lock_but_a_conflict_does_not(self) -> None:
        lock = await self.kv.lock("doubt", ttl=LONG)
        with self.assertRaises(sundial.ConflictError):
            await self.kv.txn(Branch(when=[check.missing(lock.place)], then=[op.delete(lock.place)]))
        self.assertTrue(lock.held)
        deletion, arrival = await self.start_txn(op.delete(lock.place))
        arrival.set_exception(sundial.UncertainError())
        with self.assertRaises(sundial.UncertainError):
            await deletion
        self.assertFalse(lock.held)

    async def test_a_release_renews_while_it_waits_for_earlier_writes_only(self) -> None:
        lock = await self.kv.lock("patient", ttl=LONG)
        _, earlier = await self.start_txn(op.put("patient/a", ""))
        release = asyncio.create_task(lock.release())
        await lock.wait_lost()
        lock._hold._renewed_at = 0
        while not lock._hold._renewed_at and not release.done():
            await asyncio.sleep(0.01)
        _, later = await self.start_txn(op.delete_span(Span.prefix("patient/")))
        self.assertIsNotNone(await self.kv.get(lock.place))
        earlier.set_result(None)
        await release
        self.assertIsNone(await self.kv.get(lock.place))
        later.set_result(None)

    async def test_a_deletion_keeps_its_limit(self) -> None:
        async with self.kv.lock("limited/b", ttl=LONG):
            await self.kv.txn(Branch(then=[op.put(f"limited/{key}", "") for key in "acd"]))
            [result] = (await self.kv.txn(Branch(then=[op.delete_span(Span.prefix("limited/"), limit=2)]))).results
            self.assertEqual((result.number, result.more), (2, True))

    async def test_a_deletion_spares_hundreds_of_locks(self) -> None:
        span = Span.prefix("hundreds/")
        locks = await asyncio.gather(*(self.kv.lock(f"hundreds/{n}", ttl=LONG) for n in range(200)))
        for suffix in ("", "/007"):
            for first in range(0, 600, 100):
                await self.kv.txn(Branch(then=[op.put(f"hundreds/{first + n}{suffix}", "") for n in range(100)]))
        self.assertEqual(await self.kv.delete_span(span), 1200)
        self.assertEqual([entry.is_lock async for entry in self.kv.entries(span, with_locks=True)], [True] * len(locks))
