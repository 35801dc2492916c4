"""ONC RPC (RFC 5531) for the clients that `rpcgen-ts --target python` generates.

with oncrpc.connect("localhost:7000", CALC, CALC_V1) as rpc:
    print(CalcV1Client(rpc).add(CalcArgs(40, 2)))
"""

from __future__ import annotations

import contextlib
import functools
import os
import re
import socket
import ssl
import threading
import time
from collections.abc import Callable, Sequence
from concurrent import futures
from dataclasses import dataclass
from typing import TypeVar

from . import _rpc_messages as messages
from . import xdr
from ._rpc_messages import RpcError
from ._sockets import connect_tcp, is_interruption, parse_address, resolve, time_left, without_zone

__all__ = ["AuthSys", "Connection", "Dialer", "RpcError", "connect", "parse_address"]

T = TypeVar("T")

#: Takes a host, a port and a timeout in seconds, and returns a connected stream socket.
Dialer = Callable[[str, int, float], socket.socket]

_RPCBIND, _RPCBIND_PORT = 100000, 111
# In seconds. A host's second address family may be unreachable.
_OTHER_FAMILY_TIMEOUT = 5


@dataclass(frozen=True)
class AuthSys:
    """The credential AUTH_SYS (RFC 5531, appendix A)."""

    uid: int
    gid: int
    gids: Sequence[int] = ()
    machine: str = ""

    @staticmethod
    def of_process() -> AuthSys:
        return AuthSys(os.geteuid(), os.getegid(), os.getgroups()[:16], socket.gethostname())

    def encode(self) -> bytes:
        body, w = xdr.Writer(), xdr.Writer()
        body.uint32(0)
        body.string(self.machine, 255, "machine")
        body.uint32(self.uid)
        body.uint32(self.gid)
        for gid in body.array(list(self.gids), 16, "gids"):
            body.uint32(gid)
        w.uint32(1)
        w.opaque(bytes(body.data), messages.AUTH_BYTES_MAX, "credential")
        return bytes(w.data)


class Connection:
    """A connection created by `connect`. It is thread-safe, and runs one call at a time.

    A call that gets no reply closes the connection. Later calls then fail with CONNECTION_LOST, as do
    calls in a child process that inherited the connection through fork().
    """

    def __init__(
        self,
        sock: socket.socket,
        credential: bytes,
        timeout: float,
        record_limit: int,
        decoding: xdr.DecodeOptions = xdr.STRICT,
        last_fragment_after: int | None = None,
    ) -> None:
        self._socket = sock
        self._credential = credential
        self._timeout = timeout
        self._record_limit = record_limit
        self._turn = threading.RLock()
        self._xid = int.from_bytes(os.urandom(4), "big")
        self._decoding = decoding
        self._records = messages.RecordReader(record_limit, last_fragment_after)
        self._pid = os.getpid()

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connection. A call in progress on another thread fails."""
        if self._pid != os.getpid():
            # A shutdown would also disconnect the parent process.
            self._socket.close()
            return
        with contextlib.suppress(OSError):
            # Not the method of an SSLSocket, which would let that thread go on in plain text.
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
        with self._turn:
            self._socket.close()

    def is_open(self) -> bool:
        """Whether the connection is still open, as far as can be determined without sending data."""
        if self._pid != os.getpid():
            return False
        with self._turn:
            try:
                self._socket.setblocking(False)
                self._socket.recv(1)
            except (BlockingIOError, ssl.SSLWantReadError):
                return True
            except OSError:
                pass
            self._socket.close()
            return False

    def call(
        self,
        prog: int,
        vers: int,
        proc: int,
        args: xdr.Writer,
        read: Callable[[xdr.Reader], T],
        timeout: float | None = None,
    ) -> T:
        """Calls a procedure without retrying. `timeout` is in seconds."""
        timeout = self._timeout if timeout is None else timeout
        deadline = time.monotonic() + timeout
        if self._pid != os.getpid():
            raise RpcError(
                "CONNECTION_LOST", "the connection belongs to the parent process; connect again after fork()"
            )
        length = messages.call_length(args.data, self._credential)
        if length > self._record_limit:
            raise RpcError("TOO_LARGE", f"the call has {length} bytes; the limit is {self._record_limit}")
        if timeout <= 0 or not self._turn.acquire(timeout=timeout):
            raise RpcError("TIMEOUT", "nothing was sent")
        try:
            if self._socket.fileno() < 0:
                raise RpcError("CONNECTION_LOST", "the connection is closed")
            self._xid = xid = (self._xid + 1) & 0xFFFF_FFFF
            call = messages.encode_call(xid, prog, vers, proc, args.data, self._credential)
            return messages.read_result(self._exchange(call, xid, deadline), read)
        except xdr.XdrError as error:
            raise RpcError("BAD_REPLY", error, True) from error
        finally:
            self._turn.release()

    def _exchange(self, call: bytes, xid: int, deadline: float) -> xdr.Reader:
        try:
            self._socket.settimeout(time_left(deadline))
            self._socket.sendall(call)
            while True:
                r = xdr.Reader(self._record(deadline), self._decoding)
                if r.uint32() == xid and r.uint32() == messages.REPLY:
                    return r
        except BaseException as error:
            # Also by KeyboardInterrupt: half a record may be on its way.
            self._socket.close()
            if isinstance(error, OSError) and not is_interruption(error, deadline):
                failure = messages.socket_failure(error, "CONNECTION_LOST", True)
                detail = "; ".join(filter(None, (str(error), self._records.describe_unfinished())))
                raise RpcError(failure.code, detail, True) from error
            raise

    def _record(self, deadline: float) -> bytes:
        while (record := self._records.take()) is None:
            self._socket.settimeout(time_left(deadline))
            chunk = self._socket.recv(65536)
            if not chunk:
                raise ConnectionError("the connection was closed")
            self._records.feed(chunk)
        return record

    def _start_tls(self, prog: int, vers: int, tls: ssl.SSLContext, host: str, deadline: float) -> None:
        """RFC 9289 §4.1."""
        call = messages.encode_call(self._xid, prog, vers, 0, b"", messages.AUTH_TLS)
        try:
            reply = self._exchange(call, self._xid, deadline)
        except (RpcError, xdr.XdrError) as error:
            code = error.code if error.code in ("TIMEOUT", "CONNECTION_LOST") else "TLS_FAILED"
            raise RpcError(code, error.args[1]) from error
        messages.require_tls_offer(reply.data, self._records)
        tls.set_alpn_protocols(["sunrpc"])
        self._socket.settimeout(time_left(deadline))
        self._socket = secured = tls.wrap_socket(self._socket, server_hostname=without_zone(host))
        messages.require_tls_peer(secured, host)


def connect(
    address: str,
    prog: int,
    vers: int,
    *,
    tls: ssl.SSLContext | None = None,
    credential: AuthSys | None = None,
    timeout: float = 25,
    record_limit: int = messages.RECORD_LIMIT,
    decoding: xdr.DecodeOptions = xdr.STRICT,
    last_fragment_after: int | None = None,
    reserved_port: bool = False,
    dialer: Dialer | None = None,
) -> Connection:
    """Connects to "host:port" or "unix:PATH". Given only "host", looks up the port with that host's rpcbind.

    `timeout` is in seconds. It applies to connecting, and is the default for each call. `record_limit`
    limits the size of a message in bytes, and `decoding` relaxes the checks of replies.

    `last_fragment_after` is for devices that never set the last-fragment bit. A fragment then also ends its
    record if the record has at least that many bytes. With 1, each fragment is a record.

    With `reserved_port`, the connection comes from a port below 1024, which NFS servers require by default.
    A `dialer` opens the TCP connections instead, including the one to rpcbind, for example through a proxy.
    """
    if last_fragment_after is not None and not (isinstance(last_fragment_after, int) and last_fragment_after > 0):
        raise ValueError(f"last_fragment_after must be a positive integer; got {last_fragment_after!r}")
    if reserved_port and dialer is not None:
        raise ValueError("reserved_port cannot be combined with dialer, which chooses the source port itself")
    if address.startswith("unix:") and (reserved_port or dialer is not None):
        raise ValueError(f"reserved_port and dialer apply only to TCP; got {address!r}")
    deadline = time.monotonic() + timeout
    auth = messages.AUTH_NONE if credential is None else credential.encode()
    host, port = parse_address(address)
    with contextlib.ExitStack() as failed:
        try:
            if address.startswith("unix:"):
                sock = failed.enter_context(socket.socket(socket.AF_UNIX))
                sock.settimeout(timeout)
                sock.connect(address.removeprefix("unix:"))
            else:
                target = host
                if not port:
                    target, port = _find_service(dialer, host, prog, vers, deadline, decoding)
                dial = dialer or functools.partial(connect_tcp, reserved_port=reserved_port)
                sock = dial(target, port, time_left(deadline))
            connection = Connection(
                sock, auth, timeout, record_limit, decoding, last_fragment_after=last_fragment_after
            )
            failed.enter_context(connection)
            if tls is not None:
                connection._start_tls(prog, vers, tls, host, deadline)
        except OSError as error:
            if is_interruption(error, deadline):
                raise
            raise messages.socket_failure(error, "CONNECT_FAILED", False) from error
        failed.pop_all()
        return connection


def _find_service(
    dialer: Dialer | None, host: str, prog: int, vers: int, deadline: float, decoding: xdr.DecodeOptions
) -> tuple[str, int]:
    """Returns the host and port of a service. rpcbind answers only for the address family in which it is called."""
    sock = (dialer or connect_tcp)(host, _RPCBIND_PORT, time_left(deadline))
    if port := _find_port(sock, prog, vers, deadline, decoding):
        return host, port
    # A dialer resolves names itself.
    if dialer is None:
        deadline = min(deadline, time.monotonic() + _OTHER_FAMILY_TIMEOUT)
        try:
            for family, (other, *_) in resolve(host, _RPCBIND_PORT).result(time_left(deadline)):
                if family != sock.family:
                    sock = connect_tcp(other, _RPCBIND_PORT, time_left(deadline))
                    if port := _find_port(sock, prog, vers, deadline, decoding):
                        return other, port
                    break
        except (OSError, RpcError, futures.TimeoutError) as error:
            if isinstance(error, OSError) and is_interruption(error, deadline):
                raise
    raise RpcError("NOT_REGISTERED", f"rpcbind on {host} has no program {prog} with version {vers}")


def _read_port(reply: xdr.Reader) -> int:
    """Reads the result of GETPORT, and skips the extra bytes that the port mappers of some instruments send."""
    port = reply.uint32()
    reply.at = len(reply.data)
    return port


def _find_port(sock: socket.socket, prog: int, vers: int, deadline: float, decoding: xdr.DecodeOptions) -> int:
    """Uses GETPORT over IPv4 and GETADDR over IPv6 (RFC 1833). Returns 0 if the program is not registered."""
    enough = messages.PORT_REPLY_BYTES
    with Connection(
        sock, messages.AUTH_NONE, time_left(deadline), 4096, decoding, last_fragment_after=enough
    ) as rpcbind:
        w = xdr.Writer()
        w.uint32(prog)
        w.uint32(vers)
        if sock.family != socket.AF_INET6:
            w.uint32(socket.IPPROTO_TCP)
            w.uint32(0)
            port = rpcbind.call(_RPCBIND, 2, 3, w, _read_port)
        else:
            for text in ("tcp6", "", ""):
                w.string(text, 4, "rpcb")
            address = rpcbind.call(_RPCBIND, 3, 3, w, lambda r: r.string(128, "address"))
            match = re.search(r"\.([0-9]+)\.([0-9]+)$", address)
            port = int(match[1]) * 256 + int(match[2]) if match else 0
    return port if port < 65536 else 0
