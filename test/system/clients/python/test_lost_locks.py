"""A loss or a shutdown cancels the work under an asyncio lock (rule 6.5)."""

import asyncio
import contextlib
import threading
import unittest
from unittest import mock

from support import ADDRESS, LONG

import sundial


async def forever() -> None:
    await asyncio.Event().wait()


class LostLocks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.kv = sundial.aio.Client([ADDRESS], timeout=60)
        self.other = sundial.aio.Client([ADDRESS], timeout=60)
        self.addAsyncCleanup(self.kv.close)
        self.addAsyncCleanup(self.other.close)
        self.name = f"locks/{self.id()}"
        self.entered: asyncio.Queue[sundial.aio.Lock] = asyncio.Queue()

    async def lose(self, lock: sundial.aio.Lock) -> None:
        await self.other.delete(lock.place)
        # This makes the next renewal due, which finds the entry missing.
        lock._hold._renewed_at = 0

    async def serve(self, lock: sundial.aio.Lock) -> None:
        self.entered.put_nowait(lock)
        await forever()

    async def hold(self) -> None:
        async with self.kv.lock(self.name, ttl=LONG) as lock:
            await self.serve(lock)

    async def test_a_loss_cancels_nested_blocks_and_leaves_no_cancellation_behind(self) -> None:
        with self.assertRaises(sundial.LostError):
            async with self.kv.lock(self.name, ttl=LONG) as lock, lock, self.kv.lock(f"{self.name}-inner", ttl=LONG):
                await self.lose(lock)
                await forever()
        task = asyncio.current_task()
        self.assertEqual(task and task.cancelling(), 0)

    async def test_the_cleanup_after_a_loss_runs_and_its_error_is_kept(self) -> None:
        with self.assertRaises(KeyError):
            async with self.kv.lock(self.name, ttl=LONG) as lock:
                try:
                    await self.lose(lock)
                    await lock.wait_lost()
                finally:
                    await self.kv.get("k")
                    raise KeyError

    @mock.patch("sundial.aio._block_guard._CLEANUP_TIME", 0.01)
    async def test_a_block_that_swallows_cancellations_is_cancelled_again_only_after_a_loss(self) -> None:
        is_swallowed = asyncio.Event()

        async def work() -> None:
            async with self.kv.lock(self.name, ttl=LONG) as lock:
                for _ in range(3):
                    with contextlib.suppress(asyncio.CancelledError):
                        await self.serve(lock)
                    is_swallowed.set()
                await forever()

        task = asyncio.create_task(work())
        lock = await self.entered.get()
        await self.kv.shutdown(timeout=0.1)
        await is_swallowed.wait()
        self.assertEqual(task.cancelling(), 1)
        await self.lose(lock)
        with self.assertRaises(sundial.LostError):
            await task
        self.assertEqual(task.cancelling(), 0)

    async def test_a_cancellation_from_outside_stays_one_even_with_a_loss(self) -> None:
        for is_lost in (False, True):
            task = asyncio.create_task(self.hold())
            lock = await self.entered.get()
            if is_lost:
                lock._hold.end("it was lost")
            task.cancel()
            await asyncio.wait([task])
            self.assertTrue(task.cancelled())
            self.assertIsNone(await self.other.get(lock.place))

    async def test_a_release_or_the_holders_own_deletion_cancels_nothing(self) -> None:
        async with self.kv.lock(self.name, ttl=LONG) as lock:
            await lock.release()
            self.assertIsNone(await self.kv.get(lock.place))
        async with self.kv.lock(self.name, ttl=LONG) as lock:
            await self.kv.delete(lock.place)
            self.assertIsNone(await self.kv.get(lock.place))

    async def test_a_leader_is_cancelled_by_a_loss_and_by_a_shutdown(self) -> None:
        leading = asyncio.create_task(self.kv.lead(self.name, self.serve, ttl=LONG))
        with self.assertNoLogs("sundial"):
            await self.lose(await self.entered.get())
            second = await self.entered.get()
            await self.kv.shutdown()
            await leading
        self.assertIsNone(await self.other.get(second.place))

    async def test_a_shutdown_cancels_a_block(self) -> None:
        task = asyncio.create_task(self.hold())
        lock = await self.entered.get()
        await self.kv.shutdown()
        with self.assertRaises(sundial.LostError):
            await task
        self.assertIsNone(await self.other.get(lock.place))

    async def test_a_shutdown_keeps_the_lock_while_a_finally_clause_waits_for_a_thread(self) -> None:
        may_end = threading.Event()
        self.addCleanup(may_end.set)
        is_cancelled = asyncio.Event()

        async def work(lock: sundial.aio.Lock) -> None:
            step = asyncio.create_task(asyncio.to_thread(may_end.wait))
            self.entered.put_nowait(lock)
            try:
                await asyncio.shield(step)
            finally:
                is_cancelled.set()
                await step

        leading = asyncio.create_task(self.kv.lead(self.name, work, ttl=LONG))
        lock = await self.entered.get()
        await self.kv.shutdown(timeout=0.05)
        await is_cancelled.wait()
        self.assertIsNotNone(await self.other.get(lock.place))
        self.assertFalse(leading.done())
        may_end.set()
        await leading
        self.assertIsNone(await self.other.get(lock.place))

    async def test_a_shutdown_does_not_interrupt_the_cleanup_of_a_cancelled_leader(self) -> None:
        async def work(lock: sundial.aio.Lock) -> None:
            try:
                await self.serve(lock)
            finally:
                await lock.wait_stopping()
                await self.kv.put("saved-after-cancellation", "")

        leading = asyncio.create_task(self.kv.lead(self.name, work, ttl=LONG))
        await self.entered.get()
        leading.cancel()
        await self.kv.shutdown()
        await asyncio.wait([leading])
        self.assertTrue(leading.cancelled())
        self.assertIsNotNone(await self.other.get("saved-after-cancellation"))
