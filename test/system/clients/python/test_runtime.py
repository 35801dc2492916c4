"""Connecting and decoding in the runtime of generated stubs."""

import socket
import threading
import unittest
from unittest import mock

from support import ADDRESS, interrupted_by, succeeds_in_child

import sundial
from sundial import oncrpc, xdr
from sundial.gen.kv import KV_PROGRAM, KV_V1, KvV1Client

SERVER = ("127.0.0.1", oncrpc.parse_address(ADDRESS)[1])


class Connecting(unittest.TestCase):
    def setUp(self) -> None:
        self.silent = socket.create_server(("127.0.0.1", 0), backlog=0)
        self.addCleanup(self.silent.close)
        self.silent_address = f"127.0.0.1:{self.silent.getsockname()[1]}"

    def test_a_forked_child_can_neither_use_nor_close_the_connection_of_its_parent(self) -> None:
        with oncrpc.connect(ADDRESS, KV_PROGRAM, KV_V1) as rpc:
            client = KvV1Client(rpc)
            self.assertTrue(succeeds_in_child(lambda: self.assertRaisesRegex(oncrpc.RpcError, "fork", client.null)))
            self.assertTrue(succeeds_in_child(rpc.close))
            client.null()

    def test_the_timeout_error_of_a_signal_handler_reaches_the_caller(self) -> None:
        rpc = oncrpc.connect(self.silent_address, KV_PROGRAM, KV_V1)
        with rpc, self.assertRaisesRegex(TimeoutError, "alarm"), interrupted_by(TimeoutError("alarm")):
            KvV1Client(rpc).null()

    def test_a_name_works_although_its_first_address_drops_packets(self) -> None:
        dead = self.silent.getsockname()
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", address) for address in (dead, SERVER)]
        # This connection fills the backlog.
        with socket.create_connection(dead), mock.patch("socket.getaddrinfo", return_value=found):
            with sundial.Client(["db.test:1"], timeout=60) as kv:
                self.assertIsNone(kv.get("missing"))
            with oncrpc.connect("db.test:1", KV_PROGRAM, KV_V1, timeout=4) as rpc:
                KvV1Client(rpc).null(timeout=60)

    def test_a_resolver_that_hangs_is_subject_to_the_timeout(self) -> None:
        released = threading.Event()
        self.addCleanup(released.set)
        with mock.patch("socket.getaddrinfo", lambda *_, **__: released.wait()), sundial.Client(["db.test:1"]) as kv:
            self.assertRaises(sundial.UnavailableError, kv.get, "k", timeout=0.1)
            self.assertRaisesRegex(oncrpc.RpcError, "TIMEOUT", oncrpc.connect, "db.test:1", 1, 1, timeout=0.1)

    def test_a_service_is_found_in_the_other_address_family(self) -> None:
        found = [(socket.AF_INET6, 0, 0, "", ("::1", 111)), (socket.AF_INET, 0, 0, "", ("127.0.0.1", 111))]
        decoding = xdr.DecodeOptions(allow_trailing_bytes=True)
        sockets = [mock.Mock(family=family) for family in (socket.AF_INET6, socket.AF_INET, socket.AF_INET)]
        with (
            mock.patch("socket.getaddrinfo", return_value=found),
            mock.patch("sundial.oncrpc._OTHER_FAMILY_TIMEOUT", 600),
            mock.patch("sundial.oncrpc.connect_tcp", side_effect=sockets) as dial,
            mock.patch("sundial.oncrpc.Connection") as connection,
        ):
            connection.return_value.__enter__.return_value.call.side_effect = ["", 42]
            oncrpc.connect("db.test", 1, 1, decoding=decoding, timeout=600)
        dialed = [call.args[:2] for call in dial.call_args_list]
        self.assertEqual(dialed, [("db.test", 111), ("127.0.0.1", 111), ("127.0.0.1", 42)])
        self.assertEqual([call.args[-1] for call in connection.call_args_list], [decoding] * 3)

    def test_a_dialer_opens_the_connection(self) -> None:
        dialer = mock.Mock(return_value=socket.create_connection(SERVER))
        with oncrpc.connect("db.test:7", KV_PROGRAM, KV_V1, dialer=dialer) as rpc:
            KvV1Client(rpc).null()
        dialer.assert_called_once_with("db.test", 7, mock.ANY)

    def test_a_reserved_port_is_used_or_the_missing_privilege_is_named(self) -> None:
        try:
            rpc = oncrpc.connect(self.silent_address, KV_PROGRAM, KV_V1, reserved_port=True)
        except oncrpc.RpcError as error:
            self.assertIn("CAP_NET_BIND_SERVICE", str(error))
            return
        with rpc, self.silent.accept()[0] as accepted:
            self.assertLess(accepted.getpeername()[1], 1024)


@xdr.nested
def read_depth(reader: xdr.Reader) -> int:
    return 1 + read_depth(reader) if reader.boolean() else 0


class Decoding(unittest.TestCase):
    def test_the_depth_limit_can_be_raised_up_to_the_recursion_limit(self) -> None:
        level = b"\0\0\0\1"
        deep = xdr.DecodeOptions(depth_limit=10**6)
        self.assertRaisesRegex(xdr.XdrError, "depth_limit", xdr.decode, read_depth, level * 200 + bytes(4))
        self.assertEqual(xdr.decode(read_depth, level * 200 + bytes(4), deep), 200)
        self.assertRaisesRegex(xdr.XdrError, "setrecursionlimit", xdr.decode, read_depth, level * 10**4, deep)

    def test_padding_that_is_not_zero_can_be_allowed(self) -> None:
        self.assertRaises(xdr.XdrError, xdr.Reader(b"abcd").fixed_opaque, 1, "field")
        reader = xdr.Reader(b"abcd", xdr.DecodeOptions(allow_non_zero_padding=True))
        self.assertEqual(reader.fixed_opaque(1, "field"), b"a")

    def test_a_connection_can_allow_trailing_bytes(self) -> None:
        start_of_status = (KV_PROGRAM, KV_V1, 5, xdr.Writer(), xdr.Reader.uint64)
        with oncrpc.connect(ADDRESS, KV_PROGRAM, KV_V1) as rpc:
            self.assertRaisesRegex(oncrpc.RpcError, "BAD_REPLY", rpc.call, *start_of_status)
        with oncrpc.connect(ADDRESS, KV_PROGRAM, KV_V1, decoding=xdr.DecodeOptions(allow_trailing_bytes=True)) as rpc:
            self.assertEqual(rpc.call(*start_of_status), KvV1Client(rpc).status().header.cluster)
