"""What only the client in Python has. The argument is the address of a server."""

import contextlib
import gc
import os
import pickle
import sys
import unittest
import weakref
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import sundial
from sundial import Branch, Span, check, op
from sundial.oncrpc import Connection, RpcError

ADDRESS = sys.argv.pop()


class Idioms(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = sundial.Client([ADDRESS], timeout=60, try_timeout=60)
        self.addCleanup(self.kv.close)

    def test_a_forked_child_has_sessions_of_its_own(self) -> None:
        self.kv.add("forked", 1)
        if (child := os.fork()) == 0:
            self.kv.add("forked", 1)
            self.kv.close()
            os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(self.kv.add("forked", 1), 3)

    def test_a_forked_child_neither_holds_nor_releases_the_lock_of_its_parent(self) -> None:
        with self.kv.lock("parent", ttl=600) as lock:
            if (child := os.fork()) == 0:
                held = lock.held
                lock.release()
                os._exit(held)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertIsNotNone(self.kv.get(lock.place))

    def test_a_block_that_fails_releases_its_lock(self) -> None:
        with self.assertRaises(KeyError), self.kv.lock("failing", ttl=600):
            with self.assertRaises(sundial.TakenError):
                self.kv.lock("failing", ttl=600, wait=0.05)
            raise KeyError
        # Both places go long before their time.
        self.assertIn(None, self.kv.holders("failing"))

    def test_a_block_whose_lock_was_lost_fails(self) -> None:
        with self.assertRaises(sundial.LostError), self.kv.lock("lost", ttl=2) as lock:
            self.kv.delete(lock.place)
            lock.wait_lost()

    def test_closing_ends_the_watch_of_another_thread(self) -> None:
        with ThreadPoolExecutor() as threads:
            change = threads.submit(next, self.kv.watch(Span.key("quiet")))
            self.kv.put("quiet-not", "")
            self.kv.close()
            self.assertRaises(sundial.ClosedError, change.result)

    def test_an_interrupt_while_it_connects_leaves_no_connection(self) -> None:
        seen: weakref.WeakSet[Connection] = weakref.WeakSet()

        def interrupted(connection: Connection, *_: object) -> None:
            seen.add(connection)
            raise KeyboardInterrupt

        with mock.patch.object(Connection, "call", interrupted), contextlib.suppress(KeyboardInterrupt):
            self.kv.get("k")
        gc.collect()
        self.assertEqual(len(seen), 0)

    def test_idle_connections_that_lead_nowhere_cost_one_try_together(self) -> None:
        stale: list[Connection] = []
        tried: list[Connection] = []
        call: Any = Connection.call

        def nested(connection: Connection, *args: object) -> object:
            stale.append(connection)
            if len(stale) < 5:
                self.kv.get("k")
            return call(connection, *args)

        def forgotten(connection: Connection, *args: object) -> object:
            if connection not in stale:
                return call(connection, *args)
            tried.append(connection)
            connection.close()
            raise RpcError("TIMEOUT")

        for behaviour in (nested, forgotten):
            with mock.patch.object(Connection, "call", behaviour):
                self.kv.get("k")
        self.assertEqual(len(tried), 1)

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

    def test_mistakes_are_refused(self) -> None:
        self.assertRaises(TypeError, self.kv.put, "k", 5)
        self.assertRaises(TypeError, self.kv.delete_span, "k")
        self.assertRaises(sundial.RefusedError, self.kv.delete_span, Span.prefix(""))
        self.assertRaises(ValueError, self.kv.put, "k" * 4097, "")
        self.assertRaises(sundial.RefusedError, self.kv.txn, Branch(then=[op.put("k", bytes(1 << 20))] * 5))
        self.assertRaises(ValueError, self.kv.watch, after="7")
        self.assertRaises(ValueError, sundial.Client, ADDRESS)
        self.assertRaises(ValueError, sundial.Client, ["localhost"])


unittest.main()
