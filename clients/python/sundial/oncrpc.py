"""ONC RPC (RFC 5531) for the clients that `rpcgen-ts --target python` generates.

with oncrpc.connect("localhost:7000", CALC, CALC_V1) as rpc:
    print(CalcV1Client(rpc).add(CalcArgs(40, 2)))
"""

from __future__ import annotations

import contextlib
import os
import re
import socket
import ssl
import struct
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

from . import xdr

T = TypeVar("T")

_LAST_FRAGMENT = 0x8000_0000
# The record mark, and a call up to its credential.
_CALL = struct.Struct(">7I")
_AUTH_BYTES_MAX = 400
_AUTH_NONE = bytes(8)
_AUTH_TLS = struct.pack(">II", 7, 0)
_ACCEPT_STATS = ("SUCCESS", "PROG_UNAVAIL", "PROG_MISMATCH", "PROC_UNAVAIL", "GARBAGE_ARGS", "SYSTEM_ERR")
_AUTH_STATS = {1: "BADCRED", 2: "REJECTEDCRED", 3: "BADVERF", 4: "REJECTEDVERF", 5: "TOOWEAK"}
_ADDRESS = re.compile(r"(?:\[(.+)\]|([^:\s\[\],]+))(?::([0-9]{1,5}))?")
_RPCBIND, _RPCBIND_PORT = 100000, 111


class RpcError(Exception):
    """A call or a connection has failed.

    `code` is CONNECT_FAILED, NOT_REGISTERED, TLS_FAILED, CONNECTION_LOST, TIMEOUT, BAD_REPLY, TOO_LARGE, or a
    server error named as in RFC 5531, such as PROC_UNAVAIL or AUTH_TOOWEAK. If `may_have_run` is False, it is
    certain that the server did not execute the procedure.
    """

    def __init__(self, code: str, detail: object = "", may_have_run: bool = False) -> None:
        super().__init__(code, str(detail), may_have_run)
        self.code = code
        self.may_have_run = may_have_run

    def __str__(self) -> str:
        return ": ".join(filter(None, self.args[:2]))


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
        w.opaque(bytes(body.data), _AUTH_BYTES_MAX, "credential")
        return bytes(w.data)


class Connection:
    """A connection created by `connect`. It is thread-safe, and runs one call at a time.

    A call that gets no reply closes the connection. Later calls then fail with CONNECTION_LOST.
    """

    def __init__(self, sock: socket.socket, credential: bytes, timeout: float, record_limit: int) -> None:
        self._socket = sock
        self._credential = credential
        self._timeout = timeout
        self._record_limit = record_limit
        self._turn = threading.RLock()
        self._xid = int.from_bytes(os.urandom(4), "big")
        self._received = bytearray()
        self._verifier = b""

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connection. A call in progress on another thread fails."""
        with contextlib.suppress(OSError):
            # Not the method of an SSLSocket, which would let that thread go on in plain text.
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
        with self._turn:
            self._socket.close()

    def is_open(self) -> bool:
        """Whether the connection is still open, as far as can be determined without sending data."""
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
        length = _CALL.size - 4 + len(self._credential) + len(_AUTH_NONE) + len(args.data)
        if length > self._record_limit:
            raise RpcError("TOO_LARGE", f"the call has {length} bytes; the limit is {self._record_limit}")
        if timeout <= 0 or not self._turn.acquire(timeout=timeout):
            raise RpcError("TIMEOUT", "nothing was sent")
        try:
            if self._socket.fileno() < 0:
                raise RpcError("CONNECTION_LOST", "the connection is closed")
            self._xid = xid = (self._xid + 1) & 0xFFFF_FFFF
            head = _CALL.pack(_LAST_FRAGMENT | length, xid, 0, 2, prog, vers, proc)
            r = self._exchange(b"".join((head, self._credential, _AUTH_NONE, args.data)), xid, deadline)
            self._read_header(r)
            result = read(r)
            r.finish()
            return result
        except xdr.XdrError as error:
            raise RpcError("BAD_REPLY", error, True) from error
        finally:
            self._turn.release()

    def _exchange(self, call: bytes, xid: int, deadline: float) -> xdr.Reader:
        try:
            self._socket.settimeout(_left(deadline))
            self._socket.sendall(call)
            while True:
                r = xdr.Reader(self._record(deadline))
                if r.uint32() == xid and r.uint32() == 1:
                    return r
        except BaseException as error:
            # Also by KeyboardInterrupt: half a record may be on its way.
            self._socket.close()
            if isinstance(error, OSError):
                raise _failure(error, "CONNECTION_LOST", True) from error
            raise

    def _record(self, deadline: float) -> bytes:
        """Joins fragments (RFC 5531 §11). Their marks count towards the limit, since they may be empty."""
        record, marks = bytearray(), -4
        while True:
            mark = int.from_bytes(self._take(4, deadline), "big")
            length, marks = mark & ~_LAST_FRAGMENT, marks + 4
            if marks + len(record) + length > self._record_limit:
                raise RpcError("BAD_REPLY", f"the record exceeds the limit of {self._record_limit} bytes", True)
            record += self._take(length, deadline)
            if mark & _LAST_FRAGMENT:
                return bytes(record)

    def _take(self, count: int, deadline: float) -> bytearray:
        received = self._received
        while len(received) < count:
            self._socket.settimeout(_left(deadline))
            chunk = self._socket.recv(65536)
            if not chunk:
                raise ConnectionError("the connection was closed")
            received += chunk
        taken = received[:count]
        del received[:count]
        return taken

    def _read_header(self, r: xdr.Reader) -> None:
        if r.boolean():
            if not r.boolean():
                raise RpcError("RPC_MISMATCH")
            stat = r.uint32()
            raise RpcError(f"AUTH_{_AUTH_STATS.get(stat, 'FAILED')}")
        r.uint32()
        self._verifier = r.opaque(_AUTH_BYTES_MAX, "verifier")
        stat = r.uint32()
        if stat >= len(_ACCEPT_STATS):
            raise RpcError("BAD_REPLY", f"accept_stat is {stat}", True)
        if stat != 0:
            code = _ACCEPT_STATS[stat]
            detail = f"the server supports versions {r.uint32()} to {r.uint32()}" if code == "PROG_MISMATCH" else ""
            raise RpcError(code, detail, code == "SYSTEM_ERR")

    def _start_tls(self, prog: int, vers: int, tls: ssl.SSLContext, host: str, deadline: float) -> None:
        """RFC 9289 §4.1."""
        credential, self._credential = self._credential, _AUTH_TLS
        try:
            self.call(prog, vers, 0, xdr.Writer(), xdr.Reader.void, _left(deadline))
        except RpcError as error:
            if error.code in ("TIMEOUT", "CONNECTION_LOST"):
                raise RpcError(error.code, error.args[1]) from error
        # What came before the handshake must not be taken for what came through TLS.
        if self._verifier != b"STARTTLS" or self._received:
            raise RpcError("TLS_FAILED", "the server does not offer TLS")
        tls.set_alpn_protocols(["sunrpc"])
        self._socket.settimeout(_left(deadline))
        self._socket = secured = tls.wrap_socket(self._socket, server_hostname=host)
        if secured.version() != "TLSv1.3" or secured.selected_alpn_protocol() != "sunrpc":
            raise RpcError("TLS_FAILED", "the server does not speak TLS 1.3 with the ALPN sunrpc")
        # OpenSSL also takes a wildcard, which RFC 9289 §5.2.1 forbids, or the common name, which may be a user's.
        names: Any = (secured.getpeercert() or {}).get("subjectAltName", ())
        is_address = ":" in host or host.replace(".", "").isdigit()
        wanted = ("DNS", host.encode("idna").decode().lower())
        if tls.check_hostname and not is_address and wanted not in [(kind, str(name).lower()) for kind, name in names]:
            raise RpcError("TLS_FAILED", f"the subjectAltName of the server's certificate does not have {host}")
        self._credential = credential


def connect(
    address: str,
    prog: int,
    vers: int,
    *,
    tls: ssl.SSLContext | None = None,
    credential: AuthSys | None = None,
    timeout: float = 25,
    record_limit: int = 4 << 20,
) -> Connection:
    """Connects to "host:port" or "unix:PATH". Given only "host", looks up the port with that host's rpcbind.

    `timeout` is in seconds. It applies to connecting, and is the default for each call.
    """
    deadline = time.monotonic() + timeout
    auth = _AUTH_NONE if credential is None else credential.encode()
    host, port = parse_address(address)
    with contextlib.ExitStack() as failed:
        try:
            if address.startswith("unix:"):
                sock = failed.enter_context(socket.socket(socket.AF_UNIX))
                sock.settimeout(timeout)
                sock.connect(address.removeprefix("unix:"))
            else:
                sock = _connect_tcp(host, port or _find_port(host, prog, vers, deadline), deadline)
            connection = failed.enter_context(Connection(sock, auth, timeout, record_limit))
            if tls is not None:
                connection._start_tls(prog, vers, tls, host, deadline)
        except OSError as error:
            raise _failure(error, "CONNECT_FAILED", False) from error
        failed.pop_all()
        return connection


def parse_address(address: str) -> tuple[str, int]:
    """Splits an address into host and port. The port is 0 if the address has none."""
    if address.startswith("unix:"):
        return "localhost", 0
    match = _ADDRESS.fullmatch(address)
    if match is None or not 0 < int(match[3] or 1) < 65536:
        raise ValueError(f"{address!r} is not host:port, [IPv6]:port, host or unix:PATH")
    return match[1] or match[2], int(match[3] or 0)


def _connect_tcp(host: str, port: int, deadline: float) -> socket.socket:
    sock = socket.create_connection((host, port), _left(deadline))
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def _find_port(host: str, prog: int, vers: int, deadline: float) -> int:
    """Over IPv4 by GETPORT, which every port mapper has; over IPv6 by GETADDR (RFC 1833)."""
    sock = _connect_tcp(host, _RPCBIND_PORT, deadline)
    with Connection(sock, _AUTH_NONE, _left(deadline), 4096) as rpcbind:
        w = xdr.Writer()
        w.uint32(prog)
        w.uint32(vers)
        if sock.family == socket.AF_INET:
            w.uint32(socket.IPPROTO_TCP)
            w.uint32(0)
            port = rpcbind.call(_RPCBIND, 2, 3, w, xdr.Reader.uint32)
        else:
            for text in ("tcp6", "", ""):
                w.string(text, 4, "rpcb")
            address = rpcbind.call(_RPCBIND, 3, 3, w, lambda r: r.string(128, "address"))
            match = re.search(r"\.([0-9]+)\.([0-9]+)$", address)
            port = int(match[1]) * 256 + int(match[2]) if match else 0
    if not 0 < port < 65536:
        raise RpcError("NOT_REGISTERED", f"rpcbind on {host} has no program {prog} with version {vers}")
    return port


def _left(deadline: float) -> float:
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimeoutError("timed out")
    return left


def _failure(error: OSError, code: str, was_sent: bool) -> RpcError:
    if isinstance(error, TimeoutError):
        code = "TIMEOUT"
    elif isinstance(error, ssl.SSLError) and not isinstance(error, (ssl.SSLEOFError, ssl.SSLZeroReturnError)):
        code = "TLS_FAILED"
    return RpcError(code, error, was_sent)
