"""Host names with several addresses, slow name servers, and link-local addresses."""

import socket
import unittest
from concurrent import futures
from unittest import mock

from support import ADDRESS

import sundial
from sundial._core.endpoint import Endpoint
from sundial._core.host import Host
from sundial._sockets import Target, parse_address

RESOLVE = "sundial._core.host.resolve"
SERVER = (socket.AF_INET, ("127.0.0.1", parse_address(ADDRESS)[1]))


def resolved(*targets: Target) -> futures.Future[list[Target]]:
    lookup: futures.Future[list[Target]] = futures.Future()
    lookup.set_result(list(targets))
    return lookup


class Names(unittest.IsolatedAsyncioTestCase):
    async def test_all_servers_are_looked_up_at_the_first_call(self) -> None:
        with mock.patch(RESOLVE, return_value=resolved(SERVER)) as resolve:
            async with sundial.aio.Client(["a.test:1", "b.test:1"], timeout=60) as kv:
                await kv.get("missing")
        resolve.assert_any_call("b.test", 1)

    async def test_the_previous_address_is_used_while_a_lookup_hangs(self) -> None:
        host = Host("db.test", 1)
        with mock.patch(RESOLVE, side_effect=[resolved(SERVER), futures.Future()]):
            host.start_lookup()
            self.assertEqual(await host.targets(), [SERVER])

    async def test_a_name_works_although_the_server_at_its_first_address_hangs(self) -> None:
        with (
            socket.create_server(("127.0.0.1", 0)) as hung,
            mock.patch(RESOLVE, return_value=resolved((socket.AF_INET, hung.getsockname()), SERVER)),
        ):
            async with sundial.aio.Client(["db.test:1"], timeout=60, try_timeout=0.2) as kv:
                self.assertIsNone(await kv.get("missing"))

    async def test_a_certificate_is_checked_against_the_address_without_its_zone(self) -> None:
        cluster = mock.Mock()
        endpoint = Endpoint("[fe80::1%eth0]:1", cluster)
        with (
            mock.patch.object(endpoint, "exchange", return_value=()),
            mock.patch("sundial._rpc_messages.require_tls_offer"),
            mock.patch("sundial._core.tls.Tls.shake_hands"),
        ):
            await endpoint.secure(mock.Mock(), lambda: None)
        self.assertEqual(cluster.certificates.current().wrap_bio.call_args.kwargs["server_hostname"], "fe80::1")
