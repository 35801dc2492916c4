"""Calls that the blocking client makes on the caller's thread."""

import contextlib
import itertools
import socket
import sys
import unittest
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any
from unittest import mock

from support import ADDRESS, LONG, eventually

import sundial
from sundial import Span
from sundial._core import barring, delivery, direct, stand_in
from sundial._core.connection import Connection
from sundial._core.loan import Loan, Request


def loan_of(client: sundial.Client) -> Loan[Connection]:
    """Makes calls until the client has lent a connection."""
    while True:
        client.get("k")
        engine = client._client._lender
        if engine and (loan := engine.servers.loan) and not loan.has_ended:
            return loan


@contextlib.contextmanager
def signal_at_line(step: int, files: tuple[str, ...], handler: Callable[[], object]) -> Iterator[None]:
    lines = itertools.count()

    def trace(frame: FrameType, event: str, _: object) -> Any:  # noqa: ANN401
        if event == "line" and frame.f_code.co_filename.endswith(files) and next(lines) == step:
            handler()
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(previous)


@mock.patch.object(direct, "PATIENCE", 60)
class Borrowing(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = sundial.Client([ADDRESS], timeout=60, try_timeout=60)
        self.addCleanup(self.kv.close)
        self.loan = loan_of(self.kv)

    def test_ordinary_calls_do_not_use_the_event_loop(self) -> None:
        with mock.patch.object(delivery, "_Delivery", side_effect=AssertionError):
            self.kv.put("direct", "1")
            self.assertEqual(self.kv.add("direct", 1), 2)
            self.assertRaises(sundial.ConflictError, self.kv.put, "direct", "", if_revision=0)
            self.assertTrue(self.kv.delete("direct"))
            self.assertIsNone(self.kv.namespace("di").get("rect"))

    def test_the_loop_finishes_a_partly_sent_request_without_resending_it(self) -> None:
        sock = self.loan._socket
        self.addCleanup(sock.close)
        self.loan._socket = mock.MagicMock(recv=sock.recv, send=lambda data: sock.send(data[:10]))
        with mock.patch.object(delivery._Delivery, "_submit", side_effect=AssertionError):
            self.assertEqual(self.kv.add("partly", 1), 1)

    def test_nothing_is_sent_on_a_connection_that_was_closed_while_idle(self) -> None:
        self.loan._socket.shutdown(socket.SHUT_RDWR)
        with mock.patch.object(delivery._Delivery, "_record_failure", side_effect=AssertionError):
            self.kv.put("reconnected", "")

    def test_an_interrupt_at_any_line_leaves_no_write_for_a_release_to_wait_for(self) -> None:
        for step in itertools.count():
            handler = mock.Mock(side_effect=KeyboardInterrupt)
            with sundial.Client([ADDRESS], timeout=60, try_timeout=60) as client:
                loan_of(client)
                with (
                    contextlib.suppress(KeyboardInterrupt),
                    signal_at_line(step, ("engine.py", "direct.py", "loan.py"), handler),
                ):
                    client.put("interrupted-put", "")
                self.assertEqual(client.add("after-interrupt", 1), step + 1)
                self.assertEqual([keeper.engine.writes for keeper in client._client._keepers.values()], [set()])
            if not handler.called:
                break
        self.assertGreater(step, 0)

    @mock.patch.object(stand_in, "PATIENCE", 0)
    def test_a_shutdown_at_any_line_keeps_the_lock_until_after_the_write(self) -> None:
        applied = 0
        for step in itertools.count():
            client = sundial.Client([ADDRESS], timeout=60, try_timeout=60)
            lock = client.lock("suspended", ttl=LONG)
            loan_of(client)
            handler = mock.Mock(side_effect=client.shutdown)
            with contextlib.suppress(sundial.ClosedError), signal_at_line(step, ("direct.py", "loan.py"), handler):
                client.txn(
                    sundial.Branch(when=[sundial.check.exists(lock.place)], then=[sundial.op.add("while-held", 1)])
                )
                applied += 1
            lock.release()
            client.shutdown()
            eventually(lambda: self.kv.count(Span.prefix("suspended/"), with_locks=True) == 0)
            self.assertEqual(self.kv.add("while-held", 0), applied)
            if not handler.called:
                break
        self.assertGreater(step, 0)

    def test_an_interrupted_put_is_barred_before_the_next_put_of_its_key(self) -> None:
        requests = []

        def interrupt(request: Request, _patience: float) -> None:
            requests.append(bytes(request.args))
            raise KeyboardInterrupt

        with mock.patch.object(self.loan, "exchange", interrupt), self.assertRaises(KeyboardInterrupt):
            self.kv.put("interrupted", "old")
        with mock.patch.object(barring, "bar", wraps=barring.bar) as bar:
            self.kv.put("interrupted", "new")
        self.assertEqual(bar.call_args.args[1], {requests[0][:8]})

    def test_a_signal_handler_can_write_the_key_of_the_put_that_it_has_interrupted(self) -> None:
        exchange = self.loan.exchange

        def exchange_after_handler(request: Request, patience: float) -> None:
            self.kv.put("handled", "by the handler")
            exchange(request, patience)

        with mock.patch.object(self.loan, "exchange", exchange_after_handler):
            self.kv.put("handled", "interrupted")
        self.assertEqual([version.value for version in self.kv.history("handled")], [b"interrupted", b"by the handler"])
