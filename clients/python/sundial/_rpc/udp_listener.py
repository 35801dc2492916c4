"""A server's UDP socket."""

import contextlib
import socket
import sys
from typing import Any

from .._sockets import peer_of
from .dispatcher import MARK_BYTES, BadStream, Dispatcher

_RECEIVE_BUFFER_BYTES = 1 << 20
_CONTROL_BYTES = 64

_Control = list[tuple[int, int, bytes]]


class UdpListener:
    """Answers datagrams. On Linux, a reply comes from the address that was called, as firewalls require."""

    def __init__(self, sock: socket.socket, dispatcher: Dispatcher, reply_limit: int) -> None:
        self._socket = sock
        self._dispatcher = dispatcher
        self._reply_limit = reply_limit
        # Some systems reject a size above their limit.
        with contextlib.suppress(OSError):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
        if sys.platform == "linux":
            if sock.family == socket.AF_INET6:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
            else:
                sock.setsockopt(socket.IPPROTO_IP, socket.IP_PKTINFO, 1)

    def on_ready(self) -> None:
        # If a datagram cannot be received or sent, the client sends its call again.
        with contextlib.suppress(OSError, BadStream):
            control: _Control = []
            if sys.platform == "linux":
                call, control, _, sender = self._socket.recvmsg(65536, _CONTROL_BYTES)
            else:
                call, sender = self._socket.recvfrom(65536)
            reply = self._dispatcher.dispatch(call, "udp", peer_of(sender), self._reply_limit)
            # A reply in parts is too large for a datagram, so the dispatcher has replaced it.
            if isinstance(reply, bytearray):
                self._send(memoryview(reply)[MARK_BYTES:], control, sender)

    def _send(self, reply: memoryview, control: _Control, to: tuple[Any, ...]) -> None:
        if control:
            # This fails if the call went to a broadcast address, which cannot be a source.
            with contextlib.suppress(OSError):
                self._socket.sendmsg([reply], [_without_interface(*control[0])], 0, to)
                return
        self._socket.sendto(reply, to)


def _without_interface(level: int, kind: int, info: bytes) -> tuple[int, int, bytes]:
    """Clears the interface in an in_pktinfo or in6_pktinfo, so that the routing table chooses it."""
    return level, kind, bytes(4) + info[4:] if level == socket.IPPROTO_IP else info[:16] + bytes(4)
