"""The queues of calls and updates during a burst."""

import asyncio
import math
import time
import unittest
from unittest import mock

from support import ADDRESS

import sundial
from sundial._core import connection
from sundial._core.attempt import Attempt
from sundial._core.call_queue import CallQueue
from sundial._recipes.update_attempt import Snapshot
from sundial._recipes.update_queues import Turn, UpdateQueues


class Overload(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.results: list[sundial.CallResult] = []
        self.kv = sundial.aio.Client([ADDRESS], timeout=60, try_timeout=60, on_call=lambda _: self.results.append)
        self.addAsyncCleanup(self.kv.close)

    async def test_a_burst_of_updates_needs_one_read_and_one_commit_each(self) -> None:
        async def increment(tx: sundial.aio.Update[bytes]) -> None:
            pair = await tx.get("overload/total")
            tx.put("overload/total", str(int(pair.value if pair else 0) + 1))

        await asyncio.gather(*(self.kv.update(increment) for _ in range(100)))
        # An update reads again after a rest, and one that finds no queue any more has a conflict.
        self.assertLess(sum(result.attempts > 0 for result in self.results), 250)
        self.assertEqual(await self.kv.add("overload/total", 0), 100)

    async def test_a_timeout_in_the_queue_does_not_change_the_order_of_other_calls(self) -> None:
        await self.kv.get("missing")
        [full] = self.kv._engine().servers.open_connections()
        with mock.patch.object(connection, "_CALLS_IN_FLIGHT_MAX", 0):
            old, young = (asyncio.create_task(self.kv.add("overload/order", 1)) for _ in range(2))
            with self.assertRaises(sundial.UnavailableError):
                await asyncio.create_task(self.kv.put("overload/late", "", timeout=0.05))
            next(iter(full.queue._waiting)).deadline -= 30
        timed_out = self.results[-1]
        self.assertEqual((timed_out.outcome, timed_out.attempts, timed_out.server), ("UNAVAILABLE", 0, None))
        self.assertGreater(timed_out.queued, 0)
        with mock.patch.object(connection, "_CALLS_IN_FLIGHT_MAX", 1):
            await self.kv.get("missing")
            self.assertEqual([await old, await young], [1, 2])

    async def test_a_call_yields_only_a_slot_in_which_it_cannot_finish(self) -> None:
        await self.kv.get("missing")
        [full] = self.kv._engine().servers.open_connections()
        with mock.patch.object(connection, "_CALLS_IN_FLIGHT_MAX", 1):
            adds = [asyncio.create_task(self.kv.add("overload/slot", 1, timeout=limit)) for limit in (60, 60, 240, 240)]
            await asyncio.sleep(0)
            # The first call seems to take 100 s.
            [(xid, (size, end, sent_at))] = full._in_flight.items()
            full._in_flight[xid] = (size, end, sent_at - 100)
            self.assertEqual(await asyncio.gather(*adds), [1, 3, 2, 4])

    async def test_the_read_of_an_update_does_not_time_out_in_a_queue_that_advances(self) -> None:
        await self.kv.get("missing")
        with mock.patch.object(connection, "_CALLS_IN_FLIGHT_MAX", 0):
            update = asyncio.create_task(self.kv.update(lambda tx: tx.get("missing")))
            await asyncio.sleep(0)
        [read] = self.kv._engine().operations
        read.deadline = time.monotonic()
        await self.kv.get("missing")
        self.assertIsNone(await update)

    async def test_the_timeout_of_an_update_s_read_starts_when_the_busy_loop_has_sent_it(self) -> None:
        await self.kv.get("missing")
        updates = [asyncio.create_task(self.kv.update(lambda tx: tx.get("missing"))) for _ in range(2)]
        await asyncio.sleep(0)
        reads = list(self.kv._engine().operations)
        [open_connection] = self.kv._engine().servers.open_connections()
        open_connection._transport.pause_reading()  # type: ignore[union-attr]
        for read in reads:
            read.deadline = time.monotonic()
            read.wake()
        await asyncio.sleep(0)
        self.assertEqual([read.time_left > 0 for read in reads], [True, True])
        open_connection._transport.resume_reading()  # type: ignore[union-attr]
        self.assertEqual(await asyncio.gather(*updates), [None, None])

    async def test_the_read_of_an_update_is_sent_when_its_turn_comes_after_a_stall_of_the_loop(self) -> None:
        await self.kv.get("missing")
        [full] = self.kv._engine().servers.open_connections()
        with mock.patch.object(connection, "_CALLS_IN_FLIGHT_MAX", 0):
            update = asyncio.create_task(self.kv.update(lambda tx: tx.get("missing")))
            await asyncio.sleep(0)
        [read] = self.kv._engine().operations
        read.deadline = time.monotonic()
        full._endpoint.completed_at -= read.timeout
        full._send_queued()
        self.assertTrue(read.has_sent)
        self.assertIsNone(await update)

    async def test_calls_with_mixed_deadlines_overtake_in_order_of_arrival(self) -> None:
        queue = CallQueue()

        def add(hours: int) -> Attempt:
            attempt = Attempt(0, bytes, lambda: None)
            attempt.deadline = time.monotonic() + hours * 3600
            queue.add(attempt, goes_first=False)
            return attempt

        late, ample = [], []
        for index in range(50):
            late.append(add(1))
            queue.remove(add(20))
            ample.append(add(10 + index % 7))
        self.assertEqual([queue.take(3 * 3600) for _ in range(queue.size)], ample + late)

    async def test_only_earlier_callbacks_prolong_a_turn_and_no_update_is_dismissed_twice(self) -> None:
        queues = UpdateQueues(mock.Mock(timeout=60))
        turns = holder, fresh, repeated = [Turn(b"k", math.inf, math.inf) for _ in range(3)]
        holder.attempt = mock.Mock(is_in_application=True)
        repeated.was_dismissed = True
        with mock.patch("sundial._recipes.update_queues.call_later") as call_later:
            queues.join(holder)
            holder.granted_at -= 60
            queues.join(fresh)
            queues.join(repeated)
            for offset, states in (-1, ["holding", "waiting", "waiting"]), (1, ["displaced", "dismissed", "holding"]):
                queues.note_return(b"k", holder.granted_at + offset)
                _, fire, *arguments = call_later.call_args.args
                fire(*arguments)
                self.assertEqual([turn.state for turn in turns], states)

    async def test_the_turn_and_the_snapshot_skip_waiters_that_have_left_or_cannot_finish(self) -> None:
        queues = UpdateQueues(self.kv._cluster)
        first, cancelled, next_up, last = (Turn(b"k", math.inf, math.inf) for _ in range(4))
        hurried = Turn(b"k", timeout=200, deadline=time.monotonic() + 10)
        for turn in (first, cancelled, hurried, next_up, last):
            queues.join(turn)
        first.granted_at -= 10
        snapshot = Snapshot(7, {})
        queues.leave(cancelled, None)
        queues.leave(first, snapshot)
        self.assertEqual([hurried.state, next_up.state, last.state], ["too late", "holding", "waiting"])
        self.assertIs(next_up.inherited, snapshot)
        queues.leave(next_up, None)
        queues.leave(last, None)
        self.assertFalse(queues.must_wait(b"k"))
