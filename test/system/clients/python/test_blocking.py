"""The blocking client with threads, signals, fork() and garbage collection."""

import asyncio
import contextlib
import functools
import gc
import itertools
import os
import pickle
import sys
import threading
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from types import FrameType
from typing import Any
from unittest import mock

from support import ADDRESS, LONG, eventually, interrupted_by, succeeds_in_child

import sundial
from sundial import Branch, Span, check, op
from sundial._background import background_loop
from sundial._core import locks
from sundial._rpc_messages import RpcError


class BlockingClient(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = sundial.Client([ADDRESS], timeout=60, try_timeout=60)
        self.addCleanup(self.kv.close)

    def delete_as_another_client(self, key: bytes) -> None:
        with sundial.Client([ADDRESS], timeout=60, try_timeout=60) as other:
            other.delete(key)

    def wait_for_queue(self, name: str, length: int) -> None:
        eventually(lambda: self.kv.count(Span.prefix(f"{name}/"), with_locks=True) == length)

    def test_a_call_works_while_the_background_loop_is_visible_as_under_gevent(self) -> None:
        asyncio._set_running_loop(background_loop())
        try:
            self.assertIsNone(self.kv.get("greenlet"))
        finally:
            asyncio._set_running_loop(None)

    def test_a_branch_keeps_the_checks_of_an_iterator(self) -> None:
        checks: Any = iter([check.exists("iterated")])
        branch = Branch(when=checks, then=[op.put("iterated", "")])
        for _ in range(2):
            with self.assertRaises(sundial.ConflictError):
                self.kv.txn(branch)

    def test_a_forked_child_has_sessions_of_its_own(self) -> None:
        self.kv.add("forked", 1)
        if (child := os.fork()) == 0:
            self.kv.add("forked", 1)
            self.kv.close()
            os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(self.kv.add("forked", 1), 3)

    def test_a_forked_child_neither_holds_nor_releases_the_lock_of_its_parent(self) -> None:
        with self.kv.lock("parent", ttl=LONG) as lock:
            if (child := os.fork()) == 0:
                held = lock.held
                lock.release()
                os._exit(held)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertIsNotNone(self.kv.get(lock.place))

    def test_a_block_that_fails_releases_its_lock(self) -> None:
        with self.assertRaises(KeyError), self.kv.lock("failing", ttl=LONG):
            with self.assertRaises(sundial.TakenError):
                self.kv.lock("failing", ttl=LONG, wait=0.05, timeout=60)
            raise KeyError
        # Both places go long before their time.
        self.assertIn(None, self.kv.holders("failing"))

    def test_a_block_whose_lock_was_lost_fails(self) -> None:
        with self.assertRaises(sundial.LostError), self.kv.lock("lost", ttl=2) as lock:
            self.delete_as_another_client(lock.place)
            lock.wait_lost()

    def test_closing_ends_the_watch_of_another_thread(self) -> None:
        with ThreadPoolExecutor() as threads:
            change = threads.submit(next, self.kv.watch(Span.key("quiet")))
            self.kv.put("quiet-not", "")
            self.kv.close()
            self.assertRaises(sundial.ClosedError, change.result)

    def test_a_lock_or_lease_guards_only_one_block(self) -> None:
        for held in (self.kv.lock("once", ttl=LONG), self.kv.lease(LONG)):
            enter = held.__enter__
            self.assertTrue(succeeds_in_child(functools.partial(self.assertRaises, sundial.LostError, enter)))
            with held, ThreadPoolExecutor() as threads:
                self.assertRaises(RuntimeError, threads.submit(enter).result)
                self.assertTrue(held.held)
            self.assertRaises(sundial.LostError, enter)

    def test_only_the_outermost_block_releases(self) -> None:
        with self.kv.lock("nested", ttl=LONG) as lock:
            with lock:
                pass
            with self.assertRaises(KeyError), lock:
                raise KeyError
            self.assertTrue(lock.held)
            self.assertIsNotNone(self.kv.get(lock.place))
        self.assertIsNone(self.kv.get(lock.place))

    def test_a_nested_block_reports_a_lost_lock(self) -> None:
        with self.assertRaises(sundial.LostError), self.kv.lock("nested-lost", ttl=LONG) as lock:
            with lock:
                self.kv.close()
            self.fail("the outer block went on without the lock")

    def test_every_limit_has_the_same_code(self) -> None:
        for key, value in (("", ""), ("k" * 5000, ""), ("k", "v" * 2**21)):
            with self.assertRaises(sundial.LimitError) as raised:
                self.kv.put(key, value)
            for error in (raised.exception, pickle.loads(pickle.dumps(raised.exception))):
                self.assertEqual(error.code, "OUT_OF_LIMITS")

    def test_garbage_collection_warns_and_releases_nothing(self) -> None:
        with self.assertLogs("sundial") as logs:
            place = asyncio.run(asyncio.to_thread(self.kv.lock, "orphan", ttl=LONG)).place
            hold = self.kv.lease(LONG)._hold
            gc.collect()
            eventually(lambda: len(logs.output) == 2)
        self.assertIsNotNone(self.kv.get(place))
        self.assertGreater(hold.time_left(), 0)

    def test_a_lock_that_an_interrupted_caller_never_received_is_released(self) -> None:
        def interrupt(*_: object) -> None:
            eventually(self.kv._client._keepers[background_loop()].valid_holds)
            raise KeyboardInterrupt

        self.kv.get("k")
        stop = sundial.Cancellation()
        with mock.patch.object(stop, "_callbacks", mock.Mock(add=interrupt)), self.assertRaises(KeyboardInterrupt):
            self.kv.lock("unclaimed", ttl=LONG, cancel=stop)
        self.wait_for_queue("unclaimed", 0)

    def test_a_task_can_nest_a_block_in_that_of_its_thread(self) -> None:
        async def helper() -> None:
            with lock:
                pass

        with self.kv.lock("nested-task", ttl=LONG) as lock:
            asyncio.run(helper())
            self.assertTrue(lock.held)

    def test_an_interrupted_waiter_leaves_the_queue(self) -> None:
        with self.kv.lock("interrupted", ttl=LONG):
            with self.assertRaises(KeyboardInterrupt), interrupted_by(KeyboardInterrupt()):
                self.kv.lock("interrupted", ttl=LONG)
            self.wait_for_queue("interrupted", 1)

    def test_a_watch_continues_after_a_signal_handler_has_raised(self) -> None:
        changes = self.kv.watch(Span.key("signals"))
        for error in (KeyboardInterrupt, TimeoutError):
            with self.assertRaises(error), interrupted_by(error()):
                next(changes)
            self.assertEqual(self.kv.put("signals", ""), next(changes).mod_revision)

    def test_a_watch_continues_after_its_timeout(self) -> None:
        changes = self.kv.watch(Span.key("timed"), timeout=3)
        self.assertRaises(sundial.WaitTimeoutError, next, changes)
        self.assertEqual(self.kv.put("timed", ""), next(changes).mod_revision)

    def test_one_cancellation_ends_every_kind_of_wait(self) -> None:
        stop = sundial.Cancellation()
        with self.kv.lock("cancelled", ttl=LONG) as lock, ThreadPoolExecutor(4) as threads:
            waits: list[Future[Any]] = [
                threads.submit(lambda: list(self.kv.watch(Span.key("quiet"), cancel=stop))),
                threads.submit(lambda: list(self.kv.holders("cancelled", cancel=stop))),
                threads.submit(lock.wait_lost, cancel=stop),
                threads.submit(self.kv.lock, "cancelled", ttl=LONG, cancel=stop),
            ]
            self.wait_for_queue("cancelled", 2)
            stop.cancel()
            for wait in waits:
                self.assertRaises(sundial.CancelledError, wait.result)
            self.wait_for_queue("cancelled", 1)

    def test_a_cancelled_scan_yields_nothing_more(self) -> None:
        self.kv.txn(Branch(then=[op.put("rest/1", ""), op.put("rest/2", "")]))
        stop = sundial.Cancellation()
        pairs = self.kv.scan(Span.prefix("rest/"), cancel=stop)
        next(pairs)
        stop.cancel()
        self.assertRaises(sundial.CancelledError, next, pairs)

    def test_closing_a_watch_ends_its_loop_in_another_thread(self) -> None:
        with ThreadPoolExecutor() as threads, self.kv.watch(Span.key("quiet")) as changes:
            seen = threads.submit(list, changes)
            self.kv.put("quiet-not", "")
        self.assertEqual(seen.result(), [])

    def test_shutdown_does_not_release_the_lock_of_a_running_block(self) -> None:
        client = pickle.loads(pickle.dumps(self.kv))
        idle = client.lock("idle", ttl=LONG)
        with ThreadPoolExecutor() as threads:
            with self.assertRaises(sundial.LostError), client.lock("busy", ttl=LONG) as lock:
                threads.submit(client.shutdown)
                lock.wait_lost()
                self.assertIsNotNone(client.get(lock.place))
                self.assertEqual(client.count(Span.prefix("idle/"), with_locks=True), 1)
            self.wait_for_queue("busy", 0)
            idle.release()
        self.wait_for_queue("idle", 0)

    def test_shutdown_inside_a_block_releases_the_lock_when_the_block_ends(self) -> None:
        client = sundial.Client([ADDRESS], timeout=60)
        with self.assertRaises(sundial.LostError), client.lock("own", ttl=LONG) as lock:
            client.shutdown()
            self.assertIsNotNone(self.kv.get(lock.place))
        self.wait_for_queue("own", 0)

    def test_a_lock_is_released_if_the_end_of_its_block_is_interrupted(self) -> None:
        lock = self.kv.lock("exiting", ttl=LONG)
        interrupt = mock.Mock(side_effect=KeyboardInterrupt)
        with self.assertRaises(KeyboardInterrupt), mock.patch.object(sundial.aio.Lock, "__aexit__", interrupt), lock:
            pass
        self.wait_for_queue("exiting", 0)

    def test_releasing_a_lost_lock_does_not_hide_the_loss(self) -> None:
        with self.assertRaises(sundial.LostError), self.kv.lock("hidden", ttl=LONG) as lock:
            self.kv.close()
            lock.release()

    def test_a_block_fails_if_its_release_finds_the_lock_deleted(self) -> None:
        with self.assertRaises(sundial.LostError), self.kv.lock("deleted", ttl=LONG) as lock:
            self.delete_as_another_client(lock.place)

    def test_leases_need_no_threads_of_their_own(self) -> None:
        self.kv.get("k")
        leases = [self.kv.lease(LONG) for _ in range(20)]
        eventually(lambda: threading.active_count() == 2)
        self.assertTrue(all(lease.held for lease in leases))

    def test_a_lease_is_handed_over_by_its_id(self) -> None:
        with self.kv.lease(LONG) as lease:
            lease.detach()
        self.kv.put("handed", "abc", lease=lease.id.hex())
        [entry] = self.kv.entries(Span.key("handed"))
        self.assertEqual((entry.size, entry.expires, entry.ttl, entry.lease), (3, True, LONG, lease.id))
        self.assertEqual(list(self.kv.entries(Span("handed", "handed"))), [])
        self.kv.revoke_lease(lease.id)
        self.assertIsNone(self.kv.get("handed"))
        self.assertRaises(sundial.LostError, self.kv.keep_lease, lease.id)

    def test_history_continues_across_pages(self) -> None:
        revisions = [self.kv.put("versions", bytes(1 << 20)) for _ in range(6)]
        self.assertEqual([change.mod_revision for change in self.kv.history("versions", limit=5)], revisions[:0:-1])

    def test_a_client_that_is_dropped_after_an_interrupt_closes_its_connections(self) -> None:
        def open_files() -> set[str]:
            gc.collect()
            return set(os.listdir("/dev/fd"))

        self.kv.get("k")
        before = open_files()
        changes = sundial.Client([ADDRESS], timeout=60).watch(Span.key("quiet"))
        with self.assertRaises(KeyboardInterrupt), interrupted_by(KeyboardInterrupt()):
            next(changes)
        del changes
        eventually(lambda: open_files() <= before)

    def test_limits_raise_errors_of_the_client(self) -> None:
        with self.assertRaises(sundial.LimitError) as caught:
            self.kv.put("k", bytes(2 << 20))
        self.assertIsInstance(caught.exception, sundial.xdr.XdrError)
        self.assertEqual(str(pickle.loads(pickle.dumps(caught.exception))), str(caught.exception))
        self.assertRaises(sundial.RefusedError, self.kv.txn, Branch(when=[check.at_most("k", sys.maxsize)]))

    def test_options_of_the_wrong_type_are_rejected(self) -> None:
        for name in ("ttl", "wait", "timeout", "cancel"):
            self.assertRaisesRegex(TypeError, name, self.kv.lock, "typed", **{name: "5"})
        for lease in ("", bytes(8), 7):
            self.assertRaises(ValueError, self.kv.put, "typed", "", lease=lease)
        self.assertRaises(TypeError, self.kv.history, "typed", reverse=True)
        self.assertEqual(self.kv.count(Span.prefix("typed")), 0)

    def test_each_check_holds_where_it_should(self) -> None:
        revision, span = self.kv.put("n", "5"), Span.key("n")
        for holds, fails in [
            (check.equals("n", "5"), check.differs("n", "5")),
            (check.at_least("n", 4), check.at_most("n", 4)),
            (check.count_at_most(span, 2), check.count_at_least(span, 2)),
            (check.unchanged_since(span, revision), check.unchanged_since(span, revision - 1)),
            (check.has_lease("n", None), check.has_revision("n", revision + 1)),
        ]:
            with self.assertRaises(sundial.ConflictError) as caught:
                self.kv.txn(Branch(when=[holds, fails]))
            self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).failed, [1])

    def test_a_queue_is_read_in_order(self) -> None:
        ops = [op.put_numbered("q/", "a"), op.put_numbered("q/", "b"), op.delete("q"), op.get_span(Span.prefix("q/"))]
        self.assertEqual([pair.value for pair in self.kv.txn(Branch(then=ops)).results[3].pairs], [b"a", b"b"])

    def test_a_block_fails_if_its_lease_was_revoked(self) -> None:
        with self.assertRaises(sundial.LostError), self.kv.lease(LONG) as lease:
            self.kv.revoke_lease(lease.id)

    def test_a_signal_handler_can_shut_down_at_any_line_of_entering_or_detaching(self) -> None:
        def is_interrupted_at(step: int) -> bool:
            lines = itertools.count()

            def trace(frame: FrameType, *_: object) -> Any:  # noqa: ANN401
                if frame.f_code.co_filename.endswith("holds.py") and next(lines) == step:
                    client.shutdown()
                return trace

            with sundial.Client([ADDRESS], timeout=60, try_timeout=60) as client:
                lease = client.lease(LONG)
                previous = sys.gettrace()
                sys.settrace(trace)
                try:
                    with contextlib.suppress(sundial.LostError), lease:
                        lease.detach()
                finally:
                    sys.settrace(previous)
                self.assertFalse(lease.held)
            return next(lines) > step

        step = 0
        while is_interrupted_at(step):
            step += 1
        self.assertGreater(step, 0)

    def test_a_second_shutdown_does_not_abort_the_first(self) -> None:
        client = sundial.Client([ADDRESS], timeout=60, try_timeout=60)
        with ThreadPoolExecutor(1) as pool, self.assertRaises(sundial.LostError), client.lock("two", ttl=LONG) as lock:
            pool.submit(client.shutdown)
            lock.wait_lost()
            client.shutdown()
        self.assertIsNone(self.kv.get(lock.place))

    def test_a_revocation_without_a_valid_response_is_uncertain(self) -> None:
        with mock.patch("sundial._core.delivery.read_result", side_effect=RpcError("BAD_REPLY", "", True)):
            self.assertRaises(sundial.UncertainError, self.kv.revoke_lease, b"12345678")

    def test_a_late_grant_is_confirmed_with_all_the_time_that_keeps_it_fresh(self) -> None:
        late_once = mock.patch.object(locks, "is_fresh", side_effect=[False, True])
        with late_once, mock.patch.object(locks, "_poll", wraps=locks._poll) as poll:
            self.kv.lock("distant", ttl=LONG).release()
        self.assertEqual(poll.call_args_list[0].args[-1], LONG / 2)

    def test_the_last_prefix_can_be_deleted(self) -> None:
        for key in (b"\xfe", b"\xff", b"\xff" * 4096):
            self.kv.put(key, "")
        self.assertEqual(self.kv.delete_span(Span.prefix(b"\xff")), 2)

    def test_mistakes_are_refused(self) -> None:
        self.assertRaises(sundial.LimitError, self.kv.put, "k", "", ttl=float("inf"))
        self.assertRaises(sundial.LimitError, self.kv.lock, "k", ttl=float("nan"))
        self.assertRaises(TypeError, self.kv.put, "k", 5)
        self.assertRaises(TypeError, self.kv.delete_span, "k")
        self.assertRaises(sundial.RefusedError, self.kv.delete_span, Span.prefix(""))
        self.assertRaises(ValueError, self.kv.put, "k" * 4097, "")
        self.assertRaises(sundial.RefusedError, self.kv.txn, Branch(then=[op.put("k", bytes(1 << 20))] * 5))
        self.assertRaises(ValueError, self.kv.watch, after="7")
        self.assertRaises(ValueError, sundial.Client, ADDRESS)
        self.assertRaises(ValueError, sundial.Client, ["localhost"])
