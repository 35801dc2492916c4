"""What a shutdown releases while `with` blocks are running (rule 8.5)."""

import asyncio
import contextlib
import unittest

from support import ADDRESS, LONG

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
