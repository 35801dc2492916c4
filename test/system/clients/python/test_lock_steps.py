"""An asyncio lock outlasts the threads and child processes that its holder has awaited (rule 6.11)."""

import asyncio
import contextlib
import functools
import sys
import threading
import unittest
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor

from support import ADDRESS, LONG

import sundial

type Run = Callable[[Callable[[], None]], Awaitable[object]]

# It prints a line when it is ready and after SIGTERM, and exits when it gets input.
CHILD = r"""
import os, signal
signal.signal(signal.SIGTERM, lambda *_: os.write(1, b"terminating\n"))
os.write(1, b"ready\n")
os.read(0, 1)
"""


async def in_own_executor(step: Callable[[], None]) -> None:
    pool = ThreadPoolExecutor(1)
    future = asyncio.get_running_loop().run_in_executor(pool, step)
    pool.shutdown(wait=False)
    await future


async def in_task_group(step: Callable[[], None]) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(asyncio.to_thread(step))


WAYS_TO_RUN: dict[str, Run] = {
    "to_thread": asyncio.to_thread,
    "run_in_executor": in_own_executor,
    "gather": lambda step: asyncio.gather(asyncio.to_thread(step)),
    "TaskGroup": in_task_group,
    "shield": lambda step: asyncio.shield(asyncio.to_thread(step)),
    "wait": lambda step: asyncio.wait([asyncio.create_task(asyncio.to_thread(step))]),
}


class Step:
    """A function for a thread, which runs until the test ends it."""

    def __init__(self) -> None:
        self.has_started = asyncio.Event()
        self.may_end = threading.Event()
        self._loop = asyncio.get_running_loop()

    def __call__(self) -> None:
        self._loop.call_soon_threadsafe(self.has_started.set)
        self.may_end.wait()


class LockSteps(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.kv = sundial.aio.Client([ADDRESS], timeout=60)
        self.other = sundial.aio.Client([ADDRESS], timeout=60)
        self.addAsyncCleanup(self.kv.close)
        self.addAsyncCleanup(self.other.close)
        self.name = f"locks/{self.id()}"

    def new_step(self) -> Step:
        step = Step()
        self.addCleanup(step.may_end.set)
        return step

    async def is_taken(self) -> bool:
        # A release that has begun would be applied before the last of these writes.
        for _ in range(3):
            await self.other.put("steps/clock", "")
        return await self.other.count(sundial.Span.prefix(f"{self.name}/"), with_locks=True) > 0

    async def assert_kept_until(self, end: Callable[[], object], task: asyncio.Task[None]) -> None:
        self.assertTrue(await self.is_taken())
        self.assertFalse(task.done())
        end()
        await asyncio.wait([task])
        self.assertFalse(await self.is_taken())

    async def hold(self, run: Run, step: Step) -> None:
        async with self.kv.lock(self.name, ttl=LONG):
            await run(step)

    async def test_a_cancelled_block_waits_for_its_thread_even_if_it_is_cancelled_again(self) -> None:
        for way, run in WAYS_TO_RUN.items():
            with self.subTest(way):
                step = self.new_step()
                task = asyncio.create_task(self.hold(run, step))
                await step.has_started.wait()
                task.cancel()
                self.assertTrue(await self.is_taken())
                task.cancel()
                await self.assert_kept_until(step.may_end.set, task)
                self.assertTrue(task.cancelled())

    async def test_a_shutdown_waits_for_a_thread_that_the_block_has_begun_to_await_later(self) -> None:
        is_awaiting = asyncio.Event()

        async def run(function: Callable[[], None]) -> None:
            running = asyncio.create_task(asyncio.to_thread(function))
            await step.has_started.wait()
            is_awaiting.set()
            await asyncio.shield(running)

        step = self.new_step()
        task = asyncio.create_task(self.hold(run, step))
        await is_awaiting.wait()
        await self.kv.shutdown(timeout=0.05)
        await self.assert_kept_until(step.may_end.set, task)
        self.assertIsInstance(task.exception(), sundial.LostError)

    async def test_a_block_that_ends_normally_waits_for_a_thread_that_has_timed_out(self) -> None:
        async def run(function: Callable[[], None]) -> None:
            running = asyncio.create_task(asyncio.to_thread(function))
            await step.has_started.wait()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(running, 0)

        step = self.new_step()
        task = asyncio.create_task(self.hold(run, step))
        await step.has_started.wait()
        await self.assert_kept_until(step.may_end.set, task)
        self.assertIsNone(task.exception())

    async def test_a_lock_without_a_block_outlasts_the_thread_of_its_cancelled_holder(self) -> None:
        async def release_in_finally(step: Step) -> None:
            lock = await self.kv.lock(self.name, ttl=LONG)
            try:
                await asyncio.to_thread(step)
            finally:
                await lock.release()

        async def leave_to_client(step: Step) -> None:
            async with self.kv:
                _lock = await self.kv.lock(self.name, ttl=LONG)
                await asyncio.to_thread(step)

        for work in (release_in_finally, leave_to_client):
            step = self.new_step()
            task = asyncio.create_task(work(step))
            await step.has_started.wait()
            task.cancel()
            await self.assert_kept_until(step.may_end.set, task)

    async def test_a_leader_does_not_start_again_beside_its_thread(self) -> None:
        step = self.new_step()
        terms: list[sundial.aio.Lock] = []
        is_cancelled = asyncio.Event()

        async def work(lock: sundial.aio.Lock) -> bool:
            terms.append(lock)
            if len(terms) == 1:
                try:
                    await asyncio.to_thread(step)
                finally:
                    is_cancelled.set()
            return step.may_end.is_set()

        leading = asyncio.create_task(self.kv.lead(self.name, work, ttl=LONG))
        await step.has_started.wait()
        terms[0]._hold.end("it was lost")
        await is_cancelled.wait()
        self.assertTrue(await self.is_taken())
        step.may_end.set()
        self.assertTrue(await leading)

    async def test_a_block_does_not_wait_for_the_threads_of_other_work(self) -> None:
        before, inside = self.new_step(), self.new_step()
        earlier = asyncio.create_task(asyncio.to_thread(before))
        await before.has_started.wait()
        with self.assertRaises(KeyError):
            async with self.kv.lock(self.name, ttl=LONG):
                background = asyncio.create_task(asyncio.to_thread(inside))
                await inside.has_started.wait()
                earlier.cancel()
                raise KeyError
        self.assertFalse(await self.is_taken())
        self.assertFalse(background.done())
        inside.may_end.set()
        await background

    async def start_child(self) -> asyncio.subprocess.Process:
        pipe = asyncio.subprocess.PIPE
        child = await asyncio.create_subprocess_exec(sys.executable, "-c", CHILD, stdin=pipe, stdout=pipe)
        assert child.stdout is not None
        await child.stdout.readline()
        return child

    async def test_a_cancelled_block_terminates_its_child_and_waits_for_it(self) -> None:
        children: asyncio.Queue[asyncio.subprocess.Process] = asyncio.Queue()

        async def wait_for(child: asyncio.subprocess.Process) -> None:
            async with self.kv.lock(self.name, ttl=LONG):
                children.put_nowait(child)
                await child.wait()

        async def read_output() -> None:
            async with self.kv.lock(self.name, ttl=LONG):
                children.put_nowait(await self.start_child())
                await asyncio.Event().wait()

        for work in (wait_for(await self.start_child()), read_output()):
            task = asyncio.create_task(work)
            child = await children.get()
            assert child.stdin is not None
            assert child.stdout is not None
            task.cancel()
            await child.stdout.readline()
            await self.assert_kept_until(functools.partial(child.stdin.write, b"\n"), task)
            self.assertEqual(child.returncode, 0)

    async def test_a_block_that_ends_normally_leaves_its_child_running(self) -> None:
        async with self.kv.lock(self.name, ttl=LONG):
            child = await self.start_child()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(child.wait(), 0.01)
        self.assertEqual(await child.communicate(b"\n"), (b"", None))
