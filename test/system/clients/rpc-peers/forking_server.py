"""Tests of a server whose handler forks. rpc-servers.test.ts runs them."""

import os
import queue
import signal
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from sundial import oncrpc, xdr

PROGRAM = 0x20000E60


def sockets_of_process() -> set[str]:
    with os.scandir("/proc/self/fd") as entries:
        return {target for entry in entries if (target := os.readlink(entry)).startswith("socket:")}


def exit_code_of(pid: int) -> int:
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


class ForkingHandler(unittest.TestCase):
    def serve(self, handler: Callable[[oncrpc.Server], int], calls: int = 2) -> list[int]:
        """Returns the results of calls on one connection. A child in which `serve` raises RuntimeError exits with 7."""
        parent = os.getpid()
        ready: queue.SimpleQueue[oncrpc.Server] = queue.SimpleQueue()
        servers: list[oncrpc.Server] = []
        service = oncrpc.Service("FORKING", PROGRAM, 1)
        service.handle(1, "FORK", lambda r: (), xdr.Writer.int32, lambda request: handler(servers[0]))

        def call() -> list[int]:
            server = ready.get()
            servers.append(server)
            try:
                assert server.tcp_address is not None
                with oncrpc.connect(f"127.0.0.1:{server.tcp_address[1]}", PROGRAM, 1, timeout=100) as rpc:
                    return [rpc.call(PROGRAM, 1, 1, xdr.Writer(), xdr.Reader.int32) for _ in range(calls)]
            finally:
                server.stop()

        with ThreadPoolExecutor(1) as client:
            results = client.submit(call)
            try:
                oncrpc.serve([service], host="127.0.0.1", register=False, on_ready=ready.put)
            except RuntimeError:
                if os.getpid() != parent:
                    os._exit(7)
                raise
            return results.result()

    def test_a_signal_right_after_the_fork_ends_the_child(self) -> None:
        def terminate_child(server: oncrpc.Server) -> int:
            pid = os.fork()
            if pid == 0:
                # Ends a child that has swallowed the signal.
                signal.alarm(30)
                while True:
                    signal.pause()
            os.kill(pid, signal.SIGTERM)
            return exit_code_of(pid)

        self.assertEqual(self.serve(terminate_child, calls=10), [-signal.SIGTERM] * 10)
        self.assertEqual(signal.pthread_sigmask(signal.SIG_BLOCK, ()), set())

    def test_a_child_has_no_socket_of_the_server_and_cannot_stop_it(self) -> None:
        before = sockets_of_process()

        def count_sockets(server: oncrpc.Server) -> int:
            pid = os.fork()
            if pid == 0:
                server.stop()
                os._exit(len(sockets_of_process() - before))
            return exit_code_of(pid)

        # The one socket is that of the test's client.
        self.assertEqual(self.serve(count_sockets), [1, 1])

    def test_a_child_that_returns_into_the_server_fails_without_a_reply(self) -> None:
        def return_twice(server: oncrpc.Server) -> int:
            pid = os.fork()
            return 0 if pid == 0 else exit_code_of(pid)

        self.assertEqual(self.serve(return_twice), [7, 7])


unittest.main()
