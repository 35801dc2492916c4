"""A client's connection over TCP, TLS or a Unix-domain socket."""

import contextlib
import logging
import os
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from typing import Protocol, cast

from .. import _rpc_messages as messages
from .. import xdr
from .._rpc_messages import RpcError
from .._sockets import is_interruption, time_left, without_zone

# In seconds. The longest wait for the reset with which a closed socket answers a call.
_RESET_WAIT_MAX = 1
# In seconds. The wait after a few calls to a peer that has never replied. Such a peer need not close its side either.
_SILENT_PEER_LINGER = 2
# A new TCP connection sends about this much without waiting for the peer. More can stay in the kernel for long.
_SENT_AT_ONCE_BYTES = 14 << 10

log = logging.getLogger("sundial.oncrpc")


class Caller(Protocol):
    """The object through which a generated client makes its calls: a `Connection`, or the result of its `one_way`."""

    def call[T](
        self,
        prog: int,
        vers: int,
        proc: int,
        args: xdr.Writer,
        read: Callable[[xdr.Reader], T],
        timeout: float | None = None,
    ) -> T: ...


class Connection:
    """A connection created by `connect`. It is thread-safe, and runs one call at a time.

    Except over UDP, a call that gets no reply closes the connection. Later calls then fail with CONNECTION_LOST,
    as do calls in a child process that inherited the connection through fork().
    """

    def __init__(
        self,
        sock: socket.socket,
        credential: bytes,
        timeout: float,
        record_limit: int,
        decoding: xdr.DecodeOptions = xdr.STRICT,
        last_fragment_after: int | None = None,
        connect_time: float = 0,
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
        # A batch is the one-way calls since the last normal call (RFC 5531 §8.4.1).
        self._is_in_batch = False
        self._batch_failure: RpcError | None = None
        # The program and version of the latest one-way call, with which `close` confirms the batch.
        self._batch_program = (0, 0)
        self._is_transferring = False
        # Whether there have been only one-way calls, and the peer has sent nothing.
        self._is_silent = not isinstance(sock, ssl.SSLSocket)
        self._one_way_bytes = 0
        self._one_way_at = 0.0
        self._is_last_answered = False
        # Connecting has taken at least one round trip.
        self._reset_wait = min(2 * connect_time, _RESET_WAIT_MAX)

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, KeyboardInterrupt):
            self._is_in_batch = False
        try:
            self.close()
        except RpcError as failure:
            if not isinstance(error, Exception):
                raise
            error.add_note(f"Closing the connection also failed: {failure}")

    def close(self) -> None:
        """Closes the connection. A call in progress on another thread fails.

        If no normal call has followed the latest one-way call, this first confirms the batch, and raises RpcError if it
        may be lost. A peer that has replied gets a call of procedure 0. Any other peer must close its side in order.
        """
        try:
            # A call in progress reports the loss of the batch itself.
            if self._is_in_batch and not self._is_transferring and self._pid == os.getpid():
                self._confirm_batch()
        finally:
            self._is_in_batch = False
            self._disconnect()

    def _confirm_batch(self) -> None:
        try:
            if self._is_silent:
                self._end_stream()
            else:
                self.call(*self._batch_program, 0, xdr.Writer(), xdr.Reader.void)
        except RpcError as error:
            # A server without procedure 0 has still received what came before it.
            if error.code == "PROC_UNAVAIL" and not error.may_have_run:
                return
            detail = f"the one-way calls before the close may not all have been executed: {error.args[1]}"
            raise RpcError(error.code, detail, True) from error

    def _end_stream(self) -> None:
        """Closes the sending side, and waits for the peer's. A peer that closes with unread calls sends a reset."""
        deadline = time.monotonic() + self._timeout
        with self._turn, self._closing_on_failure(deadline):
            # If the peer closed before the calls arrived, its reset follows its orderly end. The shutdown then fails.
            time.sleep(max(0, self._one_way_at + self._reset_wait - time.monotonic()))
            self._socket.shutdown(socket.SHUT_WR)
            try:
                has_ended = self._read_to_end(deadline)
            except xdr.XdrError as error:
                raise RpcError("BAD_REPLY", error, True) from error
        self._end_batch()
        if not has_ended:
            log.warning("one-way calls may be lost: the peer has neither replied nor closed the connection")
        elif not self._is_silent and not self._is_last_answered:
            log.warning("one-way calls may be lost: the peer has replied to some of them, but not to the last")

    def _read_to_end(self, deadline: float) -> bool:
        """Returns False if the peer ignores the end of a few notifications, which the kernel delivers by itself."""
        while True:
            is_brief = self._is_silent and self._one_way_bytes <= _SENT_AT_ONCE_BYTES
            self._socket.settimeout(min(time_left(deadline), _SILENT_PEER_LINGER) if is_brief else time_left(deadline))
            try:
                chunk = self._socket.recv(65536)
            except TimeoutError:
                if is_brief:
                    return False
                raise
            if not chunk:
                return True
            self._take_replies_to_batch(chunk)

    def _disconnect(self) -> None:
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
                if self._is_in_batch:
                    self._read_replies_to_batch()
                    return True
                self._socket.setblocking(False)
                self._socket.recv(1)
            except BlockingIOError, ssl.SSLWantReadError:
                return True
            except OSError, RpcError, xdr.XdrError:
                pass
            # `close` finds out whether a silent peer had read the batch.
            if not (self._is_in_batch and self._is_silent):
                self._socket.close()
            return False

    def call[T](
        self,
        prog: int,
        vers: int,
        proc: int,
        args: xdr.Writer,
        read: Callable[[xdr.Reader], T],
        timeout: float | None = None,
    ) -> T:
        """Calls a procedure. Only over UDP is the call sent again until its reply arrives. `timeout` is in seconds."""

        def exchange(call: bytes, xid: int, deadline: float) -> T:
            reply = self._exchange(call, xid, deadline)
            self._end_batch()
            return messages.read_result(reply, read)

        return self._run(prog, vers, proc, args, timeout, exchange)

    def one_way(self) -> Caller:
        """Returns a caller that does not wait for replies. A client that uses it returns None from every method.

        If the server replies to a one-way call with an error, the next normal call or `close` raises that error. Over
        UDP, a one-way call is sent once, and nothing is confirmed.
        """
        return _OneWayCaller(self)

    def _run[T](
        self,
        prog: int,
        vers: int,
        proc: int,
        args: xdr.Writer,
        timeout: float | None,
        deliver: Callable[[bytes, int, float], T],
    ) -> T:
        """Waits for the connection's turn, and passes the encoded call, its xid and its deadline to `deliver`."""
        timeout = self._timeout if timeout is None else timeout
        deadline = time.monotonic() + timeout
        if self._pid != os.getpid():
            raise RpcError(
                "CONNECTION_LOST", "the connection belongs to the parent process; connect again after fork()"
            )
        length = messages.call_length(args.data, self._credential)
        if length > self._record_limit:
            raise RpcError(
                "TOO_LARGE", f"the call has {length} bytes; the limit is {self._record_limit} (record_limit)"
            )
        if timeout <= 0 or not self._turn.acquire(timeout=timeout):
            raise RpcError("TIMEOUT", "nothing was sent")
        try:
            if self._socket.fileno() < 0:
                raise RpcError("CONNECTION_LOST", "the connection is closed")
            self._xid = xid = (self._xid + 1) & 0xFFFF_FFFF
            call = messages.encode_call(xid, prog, vers, proc, args.data, self._credential)
            return deliver(call, xid, deadline)
        except xdr.XdrError as error:
            raise RpcError("BAD_REPLY", error, True) from error
        finally:
            self._turn.release()

    def _server_host(self) -> str:
        return str(self._socket.getpeername()[0])

    def _exchange(self, call: bytes, xid: int, deadline: float) -> xdr.Reader:
        self._is_silent = False
        with self._closing_on_failure(deadline):
            self._socket.settimeout(time_left(deadline))
            self._socket.sendall(call)
            while True:
                record = self._record(deadline)
                r = xdr.Reader(record, self._decoding)
                if r.uint32() == xid and r.uint32() == messages.REPLY:
                    return r
                self._note_reply_to_batch(record)

    def _send(self, call: bytes, xid: int, deadline: float) -> None:
        with self._closing_on_failure(deadline):
            self._is_in_batch = True
            # A server that does reply would stop reading once its replies have filled the socket's buffers.
            self._read_replies_to_batch()
            self._socket.settimeout(time_left(deadline))
            self._socket.sendall(call)
            self._is_last_answered = False
            self._one_way_bytes += len(call)
            self._one_way_at = time.monotonic()

    def _read_replies_to_batch(self) -> None:
        """Reads the replies that have already arrived."""
        self._socket.setblocking(False)
        with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError):
            while chunk := self._socket.recv(65536):
                self._take_replies_to_batch(chunk)
            raise ConnectionError("the connection was closed")

    def _take_replies_to_batch(self, chunk: bytes) -> None:
        self._is_silent = False
        self._records.feed(chunk)
        while (record := self._records.take()) is not None:
            self._note_reply_to_batch(record)

    def _note_reply_to_batch(self, record: bytes) -> None:
        if not self._is_in_batch or self._batch_failure is not None:
            return
        r = xdr.Reader(record, self._decoding)
        self._is_last_answered |= r.uint32() == self._xid
        try:
            if r.uint32() == messages.REPLY:
                messages.read_result(r, _skip_result)
        except RpcError as error:
            self._batch_failure = error

    def _end_batch(self) -> None:
        failure = self._batch_failure
        self._is_in_batch = False
        self._batch_failure = None
        if failure is not None:
            raise RpcError(failure.code, "the server rejected an earlier one-way call", True) from failure

    @contextlib.contextmanager
    def _closing_on_failure(self, deadline: float) -> Iterator[None]:
        self._is_transferring = True
        try:
            yield
        except BaseException as error:
            # Also by KeyboardInterrupt: half a record may be on its way.
            self._socket.close()
            # This error reports the loss of a batch, so `close` does not.
            self._is_in_batch = False
            if isinstance(error, OSError) and not is_interruption(error, deadline):
                failure = messages.socket_failure(error, "CONNECTION_LOST", True)
                detail = "; ".join(filter(None, (str(error), self._records.describe_unfinished())))
                raise RpcError(failure.code, detail, True) from error
            raise
        finally:
            self._is_transferring = False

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


class _OneWayCaller:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def call[T](
        self,
        prog: int,
        vers: int,
        proc: int,
        args: xdr.Writer,
        read: Callable[[xdr.Reader], T],
        timeout: float | None = None,
    ) -> T:
        self._connection._batch_program = (prog, vers)
        self._connection._run(prog, vers, proc, args, timeout, self._connection._send)
        return cast(T, None)


def _skip_result(reply: xdr.Reader) -> None:
    reply.at = len(reply.data)
