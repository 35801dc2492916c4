"""What a shutdown waits for and releases while locks are in use (rules 8.4 and 8.5)."""

import asyncio
import contextlib
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from support import ADDRESS, LONG, eventually

import sundial


class Shutdown(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = sundial.Client([ADDRESS], timeout=60)
        self.addCleanup(self.kv.close)

    def test_the_block_of_a_lease_keeps_only_its_own_lease(self) -> None:
        client = sundial.Client([ADDRESS], timeout=60)
        other = client.lease(ttl=LONG)
        client.put("shutdown/other", "", lease=other)
        with contextlib.suppress(sundial.LostError), client.lease(ttl=LONG) as own:
            client.put("shutdown/own", "", lease=own)
            client.shutdown()
            self.assertIsNone(self.kv.get("shutdown/other"))
            self.assertIsNotNone(self.kv.get("shutdown/own"))
            self.assertRaises(sundial.ClosedError, client.get, "shutdown/own")
        self.assertIsNone(self.kv.get("shutdown/own"))

    def test_the_end_of_the_clients_block_releases_the_locks_of_its_own_thread_or_task(self) -> None:
        async def main() -> list[sundial.aio.Lock]:
            async with sundial.aio.Client([ADDRESS], timeout=200) as client:
                own = await client.lock("shutdown/own-task", ttl=LONG)
                return [own, await asyncio.create_task(client.lock("shutdown/ended-task", ttl=LONG))]

        with sundial.Client([ADDRESS], timeout=200) as client:
            lock = client.lock("shutdown/own-thread", ttl=LONG)
        for place in (lock.place, *(other.place for other in asyncio.run(main()))):
            self.assertIsNone(self.kv.get(place))

    def test_the_end_of_the_clients_block_leaves_a_lock_that_it_may_have_handed_on(self) -> None:
        async def main() -> sundial.aio.Lock:
            async with sundial.aio.Client([ADDRESS], timeout=200) as client:
                lock = await client.lock("shutdown/handed-to-task", ttl=LONG)
                job = asyncio.create_task(asyncio.Event().wait())
            job.cancel()
            return lock

        may_end = threading.Event()
        with ThreadPoolExecutor(1) as pool, self.assertLogs("sundial", "WARNING"):
            with sundial.Client([ADDRESS], timeout=200) as client:
                lock = client.lock("shutdown/handed-to-thread", ttl=LONG)
                pool.submit(may_end.wait)
            may_end.set()
        for left in (lock, asyncio.run(main())):
            self.assertTrue(left.stopping)
            self.assertIsNotNone(self.kv.get(left.place))

    def test_the_end_of_the_clients_block_waits_for_the_release_by_another_thread(self) -> None:
        is_held = threading.Event()

        def work(client: sundial.Client) -> bool:
            lock = client.lock("shutdown/other-thread", ttl=LONG)
            try:
                is_held.set()
                lock.wait_lost()
                return client.get(lock.place) is not None
            finally:
                lock.release()

        with ThreadPoolExecutor(1) as pool, sundial.Client([ADDRESS], timeout=60) as client:
            was_kept = pool.submit(work, client)
            is_held.wait()
        self.assertTrue(was_kept.result())
        self.assertEqual(self.kv.count(sundial.Span.prefix("shutdown/other-thread"), with_locks=True), 0)

    def test_a_shutdown_in_the_holders_own_thread_returns_and_leaves_the_release_to_it(self) -> None:
        # A signal handler runs in the thread that it has interrupted, which may be in the middle of a step.
        client = sundial.Client([ADDRESS], timeout=200)
        lock = client.lock("shutdown/handler", ttl=LONG)
        client.shutdown()
        self.assertTrue(lock.stopping)
        self.assertIsNotNone(client.get(lock.place))
        lock.release()
        self.assertIsNone(self.kv.get(lock.place))
        self.assertRaises(sundial.ClosedError, client.get, "k")

    def test_a_block_that_a_shutdown_keeps_from_starting_releases_its_lock(self) -> None:
        client = sundial.Client([ADDRESS], timeout=200)
        lock = client.lock("shutdown/too-late", ttl=LONG)
        client.shutdown()
        self.assertRaises(sundial.LostError, lock.__enter__)
        eventually(lambda: self.kv.get(lock.place) is None)

    def test_a_daemon_thread_does_not_hold_up_the_end_of_the_clients_block(self) -> None:
        entered = threading.Barrier(3)
        may_end = threading.Event()
        self.addCleanup(may_end.set)

        def sleep_under(lock: sundial.Lock, block: contextlib.AbstractContextManager[object]) -> None:
            with contextlib.suppress(sundial.LostError), block:
                entered.wait()
                may_end.wait()
            lock.release()

        def work(client: sundial.Client, *, has_block: bool) -> None:
            lock = client.lock(f"shutdown/daemon/{has_block}", ttl=LONG)
            sleep_under(lock, lock if has_block else contextlib.nullcontext())

        with sundial.Client([ADDRESS], timeout=60) as client:
            for has_block in (True, False):
                threading.Thread(target=work, args=[client], kwargs={"has_block": has_block}, daemon=True).start()
            entered.wait()
            start = time.monotonic()
        self.assertLess(time.monotonic() - start, 60, "it waited for the client's timeout")
        daemons = sundial.Span.prefix("shutdown/daemon/")
        self.assertEqual(self.kv.count(daemons, with_locks=True), 2)
        may_end.set()
        eventually(lambda: self.kv.count(daemons, with_locks=True) == 0)

    def test_a_shutdown_ends_the_wait_for_stopping_while_the_lock_is_still_held(self) -> None:
        async def main() -> None:
            client = sundial.aio.Client([ADDRESS], timeout=60)
            lock = await client.lock("shutdown/stopping", ttl=LONG)
            waiting = asyncio.create_task(lock.wait_stopping())
            self.assertFalse(await lock.wait_stopping(0.01))
            with contextlib.suppress(sundial.LostError):
                async with client.lock("shutdown/block", ttl=LONG):
                    await client.shutdown()
                    self.assertTrue(await asyncio.wait_for(waiting, 60))
                    self.assertTrue(lock.held)

        asyncio.run(main())

    def test_leases_are_revoked_after_the_end_of_asyncio_run_has_cancelled_a_block(self) -> None:
        async def work(client: sundial.aio.Client, entered: asyncio.Event) -> None:
            async with client.lock("shutdown/cancelled", ttl=LONG):
                entered.set()
                # The shutdown cancels the first wait, and the end of `asyncio.run` cancels the second.
                try:
                    await asyncio.Event().wait()
                finally:
                    await asyncio.Event().wait()

        async def main() -> None:
            client = sundial.aio.Client([ADDRESS], timeout=60)
            lease = await client.lease(ttl=LONG)
            await client.put("shutdown/leased", "", lease=lease)
            entered = asyncio.Event()
            working = asyncio.create_task(work(client, entered))
            await entered.wait()
            await client.shutdown(timeout=0.05)
            self.assertFalse(working.done())
            self.assertIsNotNone(await client.get("shutdown/leased"))

        asyncio.run(main())
        self.assertIsNone(self.kv.get("shutdown/leased"))

    def test_asyncio_run_does_not_wait_for_a_block_whose_task_has_ended(self) -> None:
        async def main() -> sundial.aio.Lock:
            client = sundial.aio.Client([ADDRESS], timeout=60)
            lock = await contextlib.AsyncExitStack().enter_async_context(client.lock("shutdown/open", ttl=LONG))
            await client.shutdown()
            return lock

        self.assertIsNotNone(self.kv.get(asyncio.run(main()).place))
