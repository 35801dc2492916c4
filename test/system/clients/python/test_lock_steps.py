"""An asyncio lock outlasts the threads and child processes that its holder has awaited (rule 6.11)."""

import asyncio
import contextlib
import functools
import sys
import threading
import time
import unittest
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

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

        step = self.new_step()
        task = asyncio.create_task(release_in_finally(step))
        await step.has_started.wait()
        task.cancel()
        await self.assert_kept_until(step.may_end.set, task)

    async def test_the_end_of_the_clients_block_renews_a_lock_until_its_thread_has_ended(self) -> None:
        locks: list[sundial.aio.Lock] = []

        async def leave_to_client() -> None:
            async with self.kv:
                locks.append(await self.kv.lock(self.name, ttl=LONG))
                await asyncio.to_thread(step)

        step = self.new_step()
        task = asyncio.create_task(leave_to_client())
        await step.has_started.wait()
        task.cancel()
        await locks[0].wait_stopping()
        self.assertTrue(await self.is_taken())
        self.assertTrue(locks[0].held)
        step.may_end.set()
        with self.assertLogs("sundial", "WARNING"):
            await asyncio.wait([task])

    async def test_a_step_that_waits_for_stopping_ends_when_its_block_is_cancelled(self) -> None:
        def until_stopping(lock: sundial.aio.Lock) -> None:
            while not lock.stopping:
                time.sleep(0.001)

        with self.assertRaises(TimeoutError):
            async with self.kv.lock(self.name, ttl=LONG) as lock, asyncio.timeout(0.05):
                await asyncio.to_thread(until_stopping, lock)
        self.assertFalse(await self.is_taken())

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

    async def test_a_release_after_a_timeout_or_a_cancellation_terminates_the_child(self) -> None:
        for wrap in (lambda release: release, asyncio.shield):
            child = await asyncio.create_subprocess_exec("sleep", "600")
            lock = await self.kv.lock(self.name, ttl=LONG)
            with self.assertRaises(TimeoutError):
                async with asyncio.timeout(0.05):
                    try:
                        await child.wait()
                    finally:
                        await wrap(lock.release())
            self.assertIsNotNone(child.returncode)

    @unittest.skipUnless(sys.platform == "linux", "only Linux shows a child's descendants")
    async def test_a_failed_block_terminates_the_command_of_a_shell(self) -> None:
        with self.assertRaises(KeyError):
            async with self.kv.lock(self.name, ttl=LONG):
                command = "sleep 600 & echo $!; wait"
                shell = await asyncio.create_subprocess_shell(command, stdout=asyncio.subprocess.PIPE)
                assert shell.stdout is not None
                program = Path(f"/proc/{int(await shell.stdout.readline())}/exe")
                raise KeyError
        self.assertFalse(await asyncio.to_thread(program.exists))
        await shell.communicate()

    async def test_a_terminated_child_can_write_more_than_its_pipe_holds(self) -> None:
        script = "trap 'head -c 5000000 /dev/zero; exit 7' TERM; echo; while :; do sleep 0.01; done"
        with self.assertRaises(KeyError):
            async with self.kv.lock(self.name, ttl=LONG):
                child = await asyncio.create_subprocess_shell(script, stdout=asyncio.subprocess.PIPE)
                assert child.stdout is not None
                await child.stdout.readline()
                raise KeyError
        await child.communicate()
        self.assertEqual(child.returncode, 7)

    async def test_a_failed_job_leaves_the_child_of_another_job_alone(self) -> None:
        children: asyncio.Queue[asyncio.subprocess.Process] = asyncio.Queue()

        async def working_job(lock: sundial.aio.Lock) -> None:
            async with lock:
                child = await self.start_child()
                children.put_nowait(child)
                await child.wait()

        async def failing_job(lock: sundial.aio.Lock) -> None:
            with contextlib.suppress(KeyError):
                async with lock:
                    child = await children.get()
                    await asyncio.sleep(0)
                    raise KeyError
            self.assertEqual(await child.communicate(b"\n"), (b"", None))

        first = await self.kv.lock(self.name, ttl=LONG)
        second = await self.kv.lock(f"{self.name}-2", ttl=LONG)
        await asyncio.gather(working_job(first), failing_job(second))

    async def test_a_block_that_ends_normally_leaves_its_child_running(self) -> None:
        async with self.kv.lock(self.name, ttl=LONG):
            child = await self.start_child()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(child.wait(), 0.01)
        self.assertEqual(await child.communicate(b"\n"), (b"", None))
