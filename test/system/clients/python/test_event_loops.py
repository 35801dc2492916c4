"""The asyncio client on an event loop that is busy (rule 2.6), or has ended."""

import asyncio
import gc
import socket
import threading
import time
import unittest
import warnings
from unittest import mock

from support import ADDRESS, LONG, eventually

import sundial
from sundial._core import loop_delay, renewer
from sundial._core.endpoint import Endpoint
from sundial._sockets import Target


def helper_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name == "sundial helper"]


class BusyLoop(unittest.IsolatedAsyncioTestCase):
    """`eventually` blocks the event loop, so only another thread can make its condition true."""

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        always_late = mock.patch.object(loop_delay, "BUSY_DELAY", -1)
        always_late.start()
        self.addCleanup(always_late.stop)
        self.started: list[tuple[str, str]] = []
        self.kv = sundial.aio.Client([ADDRESS], timeout=60, try_timeout=60, on_call=self.record)
        self.addAsyncCleanup(self.kv.close)

    def record(self, call: sundial.Call) -> None:
        self.started.append((call.operation, threading.current_thread().name))

    async def test_the_handshakes_need_no_iteration_of_the_loop(self) -> None:
        get = asyncio.create_task(self.kv.get("missing"))
        for _ in range(3):
            await asyncio.sleep(0)
        eventually(lambda: self.kv._cluster.has_reached_server)
        self.assertIsNone(await get)
        eventually(lambda: not helper_threads())

    async def test_a_renewal_needs_no_iteration_of_the_loop_and_counts_from_its_start(self) -> None:
        lock = await self.kv.lock("busy/renewed", ttl=LONG)
        hold = lock._hold
        self.kv._engine().loop_delay.note_callback(0)
        hold._renewed_at = 0
        acquired_at = hold._since
        before = hold.valid_until

        def clock() -> float:
            return acquired_at + (100 if threading.current_thread() in helper_threads() else 1)

        with mock.patch("sundial._core.holds.lease_clock", clock):
            hold.renew_if_due()
            eventually(lambda: hold._renewed_at)
        self.assertAlmostEqual(hold.valid_until, before + 1, places=3)
        await lock.release()
        await self.kv.shutdown()
        eventually(lambda: not helper_threads())

    async def test_a_stalled_application_loses_its_lock(self) -> None:
        lock = await self.kv.lock("busy/stalled", ttl=3)
        while lock.held and ("lock_wait", "sundial helper") not in self.started:
            await asyncio.sleep(0.05)
        with sundial.Client([ADDRESS], timeout=60) as other, other.lock("busy/stalled", ttl=LONG, wait=60):
            self.assertFalse(lock.held)

    async def test_a_registration_is_renewed_by_a_thread_that_ends_when_it_is_idle(self) -> None:
        async def register() -> None:
            async with self.kv.register("busy/registered", "", ttl=2):
                while ("lease_renew", "sundial helper") not in self.started:
                    await asyncio.sleep(0.05)
            while helper_threads():
                await asyncio.sleep(0.05)

        with mock.patch.object(renewer, "_IDLE_TIME", 0.1):
            await asyncio.wait_for(register(), 60)

    async def test_the_client_works_if_no_thread_can_be_started(self) -> None:
        with mock.patch("threading.Thread.start", side_effect=RuntimeError("can't start new thread")):
            self.assertIsNone(await self.kv.get("missing"))

    async def test_a_stall_does_not_use_up_the_timeout_of_a_handshake(self) -> None:
        expired = asyncio.Event()
        loop_delay.RoundTripTimer(0.01, expired.set)
        for _ in range(5):
            time.sleep(0.02)
            await asyncio.sleep(0)
        self.assertFalse(expired.is_set())
        await asyncio.wait_for(expired.wait(), 60)


class EndedLoops(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = sundial.aio.Client([ADDRESS], timeout=60)
        #: These references keep the garbage collector from closing the sockets.
        self.sockets: list[socket.socket] = []
        connect = Endpoint.connect

        async def record(endpoint: Endpoint, only: Target | None) -> tuple[socket.socket, Target]:
            sock, target = await connect(endpoint, only)
            if endpoint.cluster is self.kv._cluster:
                self.sockets.append(sock)
            return sock, target

        patch = mock.patch.object(Endpoint, "connect", record)
        patch.start()
        self.addCleanup(patch.stop)

    def assert_sockets_closed(self) -> None:
        self.assertEqual({sock.fileno() for sock in self.sockets}, {-1})

    def test_the_end_of_asyncio_run_closes_the_sockets_but_not_the_client(self) -> None:
        async def view() -> int:
            async with self.kv.lock("ended/lock", ttl=LONG):
                return await self.kv.add("ended/views", 1)

        for views in (1, 2):
            self.assertEqual(asyncio.run(view()), views)
            self.assert_sockets_closed()

    def test_the_next_loop_closes_the_sockets_of_a_loop_that_was_only_closed(self) -> None:
        loop = asyncio.new_event_loop()
        loop.run_until_complete(self.kv.get("missing"))
        loop.close()
        with warnings.catch_warnings():
            # asyncio warns about every transport that outlives its loop.
            warnings.simplefilter("ignore", ResourceWarning)
            asyncio.run(self.kv.get("missing"))
            self.assert_sockets_closed()
            gc.collect()
