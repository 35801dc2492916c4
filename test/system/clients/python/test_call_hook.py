"""The call hook on the paths that only the Python clients have (section 20)."""

import contextlib
import io
import os
import pickle
import unittest
from collections.abc import Callable
from contextvars import ContextVar
from unittest import mock

from support import ADDRESS, LONG

import sundial

request = ContextVar("request", default="")


class CallHook(unittest.TestCase):
    def test_both_ends_see_the_context_of_the_caller_on_any_thread_or_task(self) -> None:
        seen = []

        def hook(call: sundial.Call) -> Callable[[sundial.CallResult], None] | None:
            at_start = request.get()
            return None if call.background else lambda _: seen.append(f"{call.operation} {at_start} {request.get()}")

        with sundial.Client([ADDRESS], timeout=60, on_call=hook) as kv:
            for name in "ab":
                request.set(name)
                kv.put("hooked/key", "")
            with kv.lock("hooked/lock", ttl=LONG):
                request.set("c")
        self.assertEqual(seen, ["put a a", "put b b", "lock b b", "delete c c"])

    def test_a_hook_that_keeps_failing_is_logged_once(self) -> None:
        def hook(_: sundial.Call) -> None:
            raise ValueError("a bug")

        with sundial.Client([ADDRESS], timeout=60, on_call=hook) as kv, self.assertLogs("sundial") as logs:
            self.assertEqual([kv.add("hooked/sum", 1) for _ in range(3)], [1, 2, 3])
        self.assertEqual(sum("call hook" in line for line in logs.output), 1)

    def test_debug_selects_the_output_by_name_also_for_a_pickled_client(self) -> None:
        for debug, lines in {"sundial:*": 1, "a *": 1, "*,-sundial:client:*": 0, "1": 0, "True": 0, "": 0}.items():
            with mock.patch.dict(os.environ, DEBUG=debug):
                kv = pickle.loads(pickle.dumps(sundial.Client([ADDRESS], timeout=60)))
            with kv, contextlib.redirect_stderr(io.StringIO()) as output:
                kv.get("missing")
            self.assertEqual(output.getvalue().count("sundial:client:calls get NOT_FOUND"), lines, debug)
