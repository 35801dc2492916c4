"""A server's UDP socket."""

import contextlib
import socket
import sys
from typing import Any

from .._sockets import peer_of
from .dispatcher import MARK_BYTES, BadStream, Dispatcher
from .duplicate_cache import DuplicateCache, Source, key_of, needs_guess

_RECEIVE_BUFFER_BYTES = 1 << 20
_CONTROL_BYTES = 64
# The memory for the calls that wait outside the socket, and what each of them takes beside its bytes.
_WAITING_BYTES_MAX = 4 << 20
_ENTRY_BYTES = 512
# A full receive buffer has been read after this many datagrams, even if more keep arriving.
_BACKLOG_MAX = 4096
_PROCEDURE_NUMBER = slice(20, 24)
_PING = bytes(4)

_Control = list[tuple[int, int, bytes]]


class UdpListener:
    """Answers datagrams. On Linux, a reply comes from the address that was called, as firewalls require."""

    def __init__(self, sock: socket.socket, dispatcher: Dispatcher, reply_limit: int, has_cache: bool) -> None:
        self._socket = sock
        self._dispatcher = dispatcher
        self._reply_limit = reply_limit
        self._duplicates = DuplicateCache() if has_cache else None
        #: The calls that have been received and not answered, with their senders. A copy joins its original.
        self.waiting: dict[tuple[bytes, tuple[Any, ...]], _Control] = {}
        self._waiting_bytes = 0
        # Some systems reject a size above their limit.
        with contextlib.suppress(OSError):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
        if sys.platform == "linux":
            if sock.family == socket.AF_INET6:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
            else:
                sock.setsockopt(socket.IPPROTO_IP, socket.IP_PKTINFO, 1)

    def on_ready(self) -> None:
        if not self.waiting:
            self._receive()

    def answer_next(self) -> None:
        """Answers the oldest call that has been received."""
        (call, sender), control = next(iter(self.waiting.items()))
        # `contextlib.suppress` would add measurably to the cost of a small call, here and below.
        try:
            if reply := self._reply_to(call, peer_of(sender)):
                self._send(reply, control, sender)
        except OSError, BadStream:
            # If a reply cannot be sent, the client sends its call again.
            pass
        del self.waiting[call, sender]
        self._waiting_bytes -= len(call) + _ENTRY_BYTES

    def _receive(self) -> bool:
        """Returns False if the socket is empty. Beyond the limit, a call is dropped, and its client sends it again."""
        try:
            control: _Control = []
            if sys.platform == "linux":
                call, control, _, sender = self._socket.recvmsg(65536, _CONTROL_BYTES)
            else:
                call, sender = self._socket.recvfrom(65536)
        except OSError:
            return False
        if self._waiting_bytes < _WAITING_BYTES_MAX and self.waiting.setdefault((call, sender), control) is control:
            self._waiting_bytes += len(call) + _ENTRY_BYTES
        return True

    def _reply_to(self, call: bytes, peer: Source) -> bytes:
        """Returns no bytes for a one-way call."""
        if self._duplicates is None or call[_PROCEDURE_NUMBER] == _PING:
            return self._execute(call, peer)
        key = key_of(call, peer)
        reply = self._duplicates.find(key, peer)
        if reply is None:
            reply = self._execute(call, peer)
            if needs_guess(key, peer):
                self._drop_early_copies()
        self._duplicates.keep(key, reply)
        return reply

    def _drop_early_copies(self) -> None:
        """Empties the socket before a reply is sent. A copy that has arrived by then is certainly a retransmission."""
        for _ in range(_BACKLOG_MAX):
            if not self._receive():
                return

    def _execute(self, call: bytes, peer: Source) -> bytes:
        reply = self._dispatcher.dispatch(call, "udp", peer, self._reply_limit)
        # A reply in parts is too large for a datagram, so the dispatcher has replaced it.
        return bytes(reply[MARK_BYTES:]) if isinstance(reply, bytearray) else b""

    def _send(self, reply: bytes, control: _Control, to: tuple[Any, ...]) -> None:
        if control:
            try:
                self._socket.sendmsg([reply], [_without_interface(*control[0])], 0, to)
                return
            except OSError:
                # The call went to a broadcast address, which cannot be a source.
                pass
        self._socket.sendto(reply, to)


def _without_interface(level: int, kind: int, info: bytes) -> tuple[int, int, bytes]:
    """Clears the interface in an in_pktinfo or in6_pktinfo, so that the routing table chooses it."""
    return level, kind, bytes(4) + info[4:] if level == socket.IPPROTO_IP else info[:16] + bytes(4)
