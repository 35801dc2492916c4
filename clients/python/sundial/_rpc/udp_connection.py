"""A client's calls over UDP."""

import contextlib
import errno
import os
import random
import socket
import struct
import sys
import time

from .. import _rpc_messages as messages
from .. import xdr
from .._rpc_messages import RpcError
from .._sockets import Target, format_address, is_interruption, time_left, with_reserved_port
from .connection import Connection

#: The buffer size of libtirpc, whose clients and servers cannot receive a larger datagram.
STOCK_DATAGRAM_BYTES = 8800
DATAGRAM_BYTES_MAX = 65507

# In seconds (RFC 8085 §3.1.1).
RETRANSMIT_AFTER = 1.0
_RETRANSMIT_AFTER_MAX = 16.0
# In seconds. Only some systems wake a waiting thread when another thread shuts down the socket.
_CLOSE_CHECK_INTERVAL = 0.25
_MARK_BYTES = 4


class UdpConnection(Connection):
    """Sends each call again until its reply arrives. It stays usable after a call has failed.

    The socket is not connected, because a server with several addresses may reply from another one.
    """

    def __init__(
        self,
        target: Target,
        credential: bytes,
        timeout: float,
        decoding: xdr.DecodeOptions,
        *,
        call_limit: int = STOCK_DATAGRAM_BYTES,
        retransmit_after: float = RETRANSMIT_AFTER,
        reserved_port: bool = False,
    ) -> None:
        family, self._server = target
        sock = _open_socket(family, reserved_port)
        super().__init__(sock, credential, timeout, min(call_limit, DATAGRAM_BYTES_MAX), decoding)
        self._retransmit_after = retransmit_after
        self._is_closed = False

    def close(self) -> None:
        self._is_closed = True
        super().close()

    def is_open(self) -> bool:
        return self._pid == os.getpid() and not self._is_closed

    def _server_host(self) -> str:
        return str(self._server[0])

    def _exchange(self, call: bytes, xid: int, deadline: float) -> xdr.Reader:
        header = struct.pack(">II", xid, messages.REPLY)
        delay = self._retransmit_after
        while True:
            self._send(call, xid, deadline)
            # The random part keeps clients that lost their replies together from sending again together.
            send_again_at = time.monotonic() + delay * random.uniform(1, 1.5)
            try:
                datagram = self._receive(header, min(send_again_at, deadline))
            except OSError as error:
                if is_interruption(error, deadline):
                    raise
                raise self._failure(error) from error
            if datagram is not None:
                reply = xdr.Reader(datagram, self._decoding)
                reply.at = len(header)
                return reply
            if time.monotonic() >= deadline:
                raise RpcError("TIMEOUT", f"no reply from {format_address(*self._server[:2])} over UDP", True)
            delay = min(2 * delay, max(self._retransmit_after, _RETRANSMIT_AFTER_MAX))

    def _send(self, call: bytes, xid: int, deadline: float) -> None:
        try:
            self._socket.settimeout(time_left(deadline))
            self._socket.sendto(memoryview(call)[_MARK_BYTES:], self._server)
        except OSError as error:
            if is_interruption(error, deadline):
                raise
            # With ENOBUFS, the datagram is lost like any other.
            if error.errno != errno.ENOBUFS:
                raise self._failure(error) from error

    def _receive(self, header: bytes, until: float) -> bytes | None:
        """Returns the datagram that begins with `header`, or None if it has not arrived in time."""
        while (left := until - time.monotonic()) > 0:
            if self._is_closed:
                raise RpcError("CONNECTION_LOST", "the connection is closed", True)
            wait = min(left, _CLOSE_CHECK_INTERVAL)
            wait_ends = time.monotonic() + wait
            self._socket.settimeout(wait)
            try:
                datagram, sender = self._socket.recvfrom(65536)
            except TimeoutError as error:
                if is_interruption(error, wait_ends):
                    raise
                continue
            if datagram.startswith(header) and sender[1] == self._server[1]:
                return datagram
        return None

    def _failure(self, error: OSError) -> RpcError:
        if self._is_closed:
            return RpcError("CONNECTION_LOST", "the connection is closed", True)
        _clear_error_queue(self._socket)
        code = "TIMEOUT" if isinstance(error, TimeoutError) else "CONNECT_FAILED"
        # The error may belong to a later copy of the call than the one that arrived.
        return RpcError(code, f"{format_address(*self._server[:2])} over UDP: {error}", True)


def _open_socket(family: int, reserved_port: bool) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_DGRAM)
    try:
        if sys.platform == "linux":
            # Without this option, a socket that is not connected never learns that the server's port is closed.
            if family == socket.AF_INET6:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVERR, 1)
            else:
                sock.setsockopt(socket.IPPROTO_IP, socket.IP_RECVERR, 1)
        if reserved_port:
            with_reserved_port(lambda port: sock.bind(("", port)))
    except BaseException:
        sock.close()
        raise
    return sock


def _clear_error_queue(sock: socket.socket) -> None:
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            sock.setblocking(False)
            while True:
                sock.recv(1, socket.MSG_ERRQUEUE)
