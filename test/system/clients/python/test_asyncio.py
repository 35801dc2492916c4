"""The asyncio client with cancellation, many tasks and several event loops."""

import asyncio
import gc
import itertools
import threading
import unittest
from collections.abc import Coroutine, Generator
from typing import Any
from unittest import mock

from support import ADDRESS, LONG

import sundial
from sundial import Span, oncrpc
from sundial._core.cluster import Cluster
from sundial._core.endpoint import Endpoint
from sundial._core.engine import Operation
from sundial.gen import kv


class CancelledAt:
    """Runs a coroutine, and cancels it at one suspension: before the awaited future is done, or just after."""

    def __init__(self, work: Coroutine[Any, Any, None], step: int, is_late: bool) -> None:
        self._work = work
        self._step = step
        self._is_late = is_late

    def __await__(self) -> Generator[Any]:
        task = asyncio.current_task()
        assert task is not None
        try:
            future = self._work.send(None)
            for step in itertools.count():
                if step == self._step and self._is_late:
                    future.add_done_callback(lambda _: task.cancel())
                elif step == self._step:
                    task.cancel()
                try:
                    yield future
                except asyncio.CancelledError as cancelled:
                    future = self._work.throw(cancelled)
                else:
                    future = self._work.send(None)
        except StopIteration:
            return


class AsyncioClient(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.kv = sundial.aio.Client([ADDRESS], timeout=60)
        self.addAsyncCleanup(self.kv.close)

    async def wait_for_queue(self, name: str, length: int) -> None:
        while await self.kv.count(Span.prefix(f"{name}/"), with_locks=True) != length:
            await asyncio.sleep(0.005)

    async def test_a_watch_advances_although_every_read_is_cancelled_before_the_response(self) -> None:
        watch = await self.kv.watch(Span.key("impatient"))
        await self.kv.put("impatient", "value")

        async def read_impatiently() -> bytes:
            while True:
                read = asyncio.ensure_future(anext(watch))
                await asyncio.sleep(0)
                if not read.cancel():
                    return read.result().value
                await asyncio.wait([read])
                await asyncio.sleep(0.005)

        self.assertEqual(await asyncio.wait_for(read_impatiently(), 60), b"value")

    async def test_cancelling_at_any_await_leaves_no_lock_and_no_waiter(self) -> None:
        async def work() -> None:
            async with self.kv.lock("steps", ttl=LONG), self.kv.lease(LONG) as lease:
                await self.kv.put("steps/leased", "", lease=lease)

        for is_late in (False, True):
            for step in itertools.count():
                async with self.kv.lock("steps", ttl=LONG):
                    task = asyncio.ensure_future(CancelledAt(work(), step, is_late))
                    while not task.done() and await self.kv.count(Span.prefix("steps/"), with_locks=True) < 2:
                        pass
                await asyncio.wait([task])
                await asyncio.wait_for(self.wait_for_queue("steps", 0), 60)
                if not task.cancelled():
                    task.result()
                    self.assertGreaterEqual(step, 6)
                    break

    async def test_a_lock_from_wait_for_is_kept_without_a_variable(self) -> None:
        with self.assertLogs("sundial") as logs:
            await asyncio.wait_for(self.kv.lock("unassigned", ttl=LONG), 60)
            while not logs.output:
                gc.collect()
                await asyncio.sleep(0.05)
        self.assertEqual(await self.kv.count(Span.prefix("unassigned/"), with_locks=True), 1)

    async def test_shutdown_does_not_wait_for_the_block_that_awaits_it(self) -> None:
        client = sundial.aio.Client([ADDRESS], timeout=60)
        with self.assertRaises(sundial.LostError):
            async with client.lock("enclosing", ttl=LONG) as lock:
                await asyncio.wait_for(client.shutdown(), 30)
                self.assertIsNotNone(await self.kv.get(lock.place))
        self.assertIsNone(await self.kv.get(lock.place))

    async def test_forty_tasks_take_turns(self) -> None:
        events: list[int] = []

        async def take_turn() -> None:
            async with self.kv.lock("turns", ttl=LONG) as lock:
                events.append(lock.ticket)
                await self.kv.add("turns-taken", 1)
                events.append(lock.ticket)

        await asyncio.gather(*(take_turn() for _ in range(40)))
        self.assertEqual(events, sorted(events))

    async def test_a_lock_cannot_be_shared_or_reused(self) -> None:
        acquisition = self.kv.lock("single", ttl=LONG)
        async with acquisition as lock:
            for shared in (acquisition, lock):
                with self.assertRaises(RuntimeError):
                    await asyncio.create_task(shared.__aenter__())
            async with lock:
                pass
            self.assertIsNotNone(await self.kv.get(lock.place))
        with self.assertRaises(sundial.LostError):
            await lock.__aenter__()

    async def test_a_cancelled_write_shows_that_it_is_uncertain(self) -> None:
        async def write() -> None:
            with self.assertRaises(asyncio.CancelledError) as caught:
                await self.kv.put("maybe", "")
            self.assertIsInstance(caught.exception.__cause__, sundial.UncertainError)

        await self.kv.get("maybe")
        await asyncio.ensure_future(CancelledAt(write(), 0, is_late=False))

    async def test_more_watches_than_one_connection_carries_need_no_threads(self) -> None:
        await self.kv.get("k")
        threads = threading.active_count()
        watches = await asyncio.gather(*(self.kv.watch(Span.key("popular")) for _ in range(1100)))
        changes = asyncio.gather(*(anext(watch) for watch in watches))
        revision = await self.kv.put("popular", "")
        self.assertEqual({change.mod_revision for change in await changes}, {revision})
        self.assertLessEqual(threading.active_count(), threads)

    async def test_a_burst_is_applied_once_with_a_bounded_number_of_sessions(self) -> None:
        with oncrpc.connect(ADDRESS, kv.KV_PROGRAM, kv.KV_V1) as rpc:
            before = kv.KvV1Client(rpc).status().status.sessions
            sums = await asyncio.gather(*(self.kv.add("burst", 1) for _ in range(4000)))
            self.assertLessEqual(kv.KvV1Client(rpc).status().status.sessions - before, 3000)
        self.assertEqual(sorted(sums), list(range(1, 4001)))

    async def test_closing_leaves_no_task(self) -> None:
        tasks = asyncio.all_tasks()
        lock = await asyncio.create_task(self.kv.lock("closing", ttl=LONG))
        waiter = asyncio.create_task(self.kv.lock("closing", ttl=LONG))
        await self.wait_for_queue("closing", 2)
        await self.kv.close()
        with self.assertRaises(sundial.ClosedError):
            await waiter
        self.assertFalse(lock.held)
        self.assertEqual(asyncio.all_tasks(), tasks)

    async def test_one_client_works_on_several_event_loops(self) -> None:
        await self.kv.add("loops", 1)
        await asyncio.to_thread(asyncio.run, self.kv.add("loops", 1))
        self.assertEqual(await self.kv.add("loops", 1), 3)

    async def test_shutdown_releases_the_lock_of_an_ended_event_loop(self) -> None:
        client = sundial.aio.Client([ADDRESS], timeout=60, try_timeout=60)
        lock = await asyncio.to_thread(asyncio.run, client.lock("ended-loop", ttl=LONG))
        self.assertIsNotNone(await client.get(lock.place))
        await client.shutdown()
        self.assertFalse(lock.held)
        self.assertIsNone(await self.kv.get(lock.place))


class SlowLinks(unittest.IsolatedAsyncioTestCase):
    async def test_a_fast_tcp_handshake_does_not_lower_the_round_trip_time(self) -> None:
        endpoint = Endpoint(ADDRESS, mock.Mock(Cluster))
        endpoint.record_rtt(0.6)
        sock, _ = await endpoint.connect(None)
        sock.close()
        self.assertEqual(endpoint.rtt, 0.6)

    async def test_cancelling_all_tasks_during_a_lock_request_leaves_no_entry(self) -> None:
        own_tasks = asyncio.all_tasks()

        def cancel_all(operation: Operation) -> None:
            patch.stop()
            operation.note_sent()
            for task in asyncio.all_tasks() - own_tasks:
                task.cancel()

        patch = mock.patch.object(Operation, "note_sent", cancel_all)
        async with sundial.aio.Client([ADDRESS], timeout=60, try_timeout=60) as client:
            await client.get("connect")
            patch.start()
            with mock.patch("sundial._core.engine.CLEANUP_WAIT", 60), self.assertRaises(asyncio.CancelledError):
                await asyncio.create_task(client.lock("all-cancelled", ttl=LONG))
            await client.lock("all-cancelled", ttl=LONG, wait=60)
