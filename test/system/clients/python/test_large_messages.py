"""How much memory a server allocates for a large message, which shows whether it copies or reuses its buffers."""

import queue
import socket
import struct
import threading
import time
import tracemalloc
import unittest

from sundial import oncrpc

SIZE = 3_000_000
PROG, UPLOAD, DOWNLOAD = 0x20000E61, 1, 2
VALUE = bytes(range(250)) * (SIZE // 250)
REPLY_HEADER_BYTES = 28


def call_of(proc: int, args: bytes = b"") -> bytes:
    return struct.pack(">11I", 0x8000_0000 + 40 + len(args), 7, 0, 2, PROG, 1, proc, 0, 0, 0, 0) + args


def upload_of(data: bytes) -> bytes:
    return call_of(UPLOAD, struct.pack(">I", len(data)) + data)


class LargeMessages(unittest.TestCase):
    def setUp(self) -> None:
        self.kept: list[bytes] = []
        self.keeps = False
        self.reply = bytearray(REPLY_HEADER_BYTES + 4 + SIZE)
        service = oncrpc.Service("LARGE", PROG, 1)
        service.handle(UPLOAD, "UPLOAD", lambda r: (r.opaque(SIZE, "data"),), lambda w, v: None, self.upload)
        service.handle(DOWNLOAD, "DOWNLOAD", lambda r: (), lambda w, v: w.opaque(v, SIZE, "data"), lambda _: VALUE)
        ready: queue.Queue[oncrpc.Server] = queue.Queue()
        thread = threading.Thread(
            target=lambda: oncrpc.serve([service], host="127.0.0.1", udp=False, register=False, on_ready=ready.put)
        )
        thread.start()
        self.addCleanup(thread.join)
        server = ready.get(timeout=60)
        self.addCleanup(server.stop)
        assert server.tcp_address is not None
        self.socket = self.enterContext(socket.create_connection(server.tcp_address))
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)

    def upload(self, data: bytes, request: oncrpc.Request) -> None:
        if self.keeps:
            self.kept.append(data)

    def allocated_by(self, call: bytes, reply_bytes: int = REPLY_HEADER_BYTES) -> int:
        """Makes a call, and returns the most memory that it has added."""
        tracemalloc.reset_peak()
        before, _ = tracemalloc.get_traced_memory()
        self.socket.sendall(call)
        self.assertEqual(self.socket.recv_into(self.reply, reply_bytes, socket.MSG_WAITALL), reply_bytes)
        return tracemalloc.get_traced_memory()[1] - before

    def test_a_large_result_is_sent_without_a_copy(self) -> None:
        # The first reply shows the server that this procedure has large results.
        self.allocated_by(call_of(DOWNLOAD), len(self.reply))
        self.assertLess(self.allocated_by(call_of(DOWNLOAD), len(self.reply)), SIZE // 10)
        self.assertEqual(self.reply[REPLY_HEADER_BYTES:], struct.pack(">I", SIZE) + VALUE)

    def test_an_upload_reuses_the_memory_of_the_last_until_the_server_is_idle(self) -> None:
        upload, ping = upload_of(VALUE), call_of(0)
        idle_bytes, _ = tracemalloc.get_traced_memory()

        def held_after_upload() -> int:
            self.allocated_by(upload)
            # The server has dropped the arguments when it answers the next call.
            self.allocated_by(ping)
            return tracemalloc.get_traced_memory()[0] - idle_bytes

        self.assertGreater(max(held_after_upload() for _ in range(3)), SIZE)
        self.assertLess(min(self.allocated_by(upload) for _ in range(5)), 1.5 * SIZE)
        deadline = time.monotonic() + 60
        while tracemalloc.get_traced_memory()[0] - idle_bytes > SIZE // 10:
            self.assertLess(time.monotonic(), deadline, "the spare buffer stays")
            time.sleep(0.02)

    def test_a_later_upload_does_not_change_the_arguments_that_a_handler_keeps(self) -> None:
        self.keeps = True
        values = [VALUE, bytes(100_000), VALUE[::-1]]
        for value in values:
            self.allocated_by(upload_of(value))
        self.assertTrue(self.kept == values)
