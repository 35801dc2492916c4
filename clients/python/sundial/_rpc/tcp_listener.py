"""A server's TCP connections, and the limits that they share."""

from __future__ import annotations

import contextlib
import errno
import selectors
import socket
import time

from .._sockets import format_address, peer_of
from .call_records import LAST_FRAGMENT, MARK, CallRecords
from .descriptors import is_in_reserve
from .dispatcher import MARK_BYTES, BadStream, Dispatcher
from .limits import ClientWarnings, ServerLimits
from .memory_limit import memory_limit
from .reply_room import LARGE_REPLY_BYTES, ReplyRoom
from .upload_room import UploadRoom

# The size of a read. A connection may hold this much without counting towards ServerLimits.buffered_bytes.
_CHUNK_BYTES = 65536
_OUT_OF_RESOURCES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
# In seconds.
_ACCEPT_RETRY_DELAY = 0.05
# The first step of a large call's room. Most such calls need no second.
_FIRST_RESERVATION_BYTES = 1 << 20
# In seconds. It replaces ServerLimits.stall_timeout for a connection whose room others wait for.
_CONTENDED_STALL_TIMEOUT = 15
# In seconds. The selector reports room in a send buffer only when a third of it is free,
# so the server then tries to send.
_CHECK_READER_AFTER = 1
_BUFFERS_FULL = "the server's buffers are full (ServerLimits.buffered_bytes)"
# The most input that is discarded before a connection is closed.
_DISCARDED_CHUNKS_MAX = 128
_NOTHING = memoryview(b"")


class TcpListener:
    """Accepts connections. The selector's data for each socket is the function to call when the socket is ready."""

    def __init__(
        self,
        sock: socket.socket,
        selector: selectors.BaseSelector,
        dispatcher: Dispatcher,
        limits: ServerLimits,
        warnings: ClientWarnings,
    ) -> None:
        self._socket = sock
        self.selector = selector
        self.dispatcher = dispatcher
        self.limits = limits
        self.warnings = warnings
        self.connections: set[_Connection] = set()
        self.is_stopping = False
        # The largest call and its copy need room beyond these limits.
        room_bytes = max(limits.buffered_bytes // 2, limits.record_bytes)
        process_bytes = memory_limit()
        self.uploads = UploadRoom(min(room_bytes, process_bytes // 8))
        self.replies = ReplyRoom(min(room_bytes, process_bytes // 4))
        #: The calls that wait for room for their replies, oldest first.
        self.queued: dict[_Connection, bytes] = {}
        selector.register(sock, selectors.EVENT_READ, self._accept)

    def answer_queued(self) -> None:
        """Starts the calls whose replies have room."""
        while self.queued and not self.replies.is_full and not self.is_stopping:
            connection = next(iter(self.queued))
            call = self.queued.pop(connection)
            connection.resume()
            connection.advance(call)

    def close_stalled(self, now: float) -> None:
        """Closes the connections that had made no progress for too long when the selector was last asked, at `now`."""
        timeout = self.limits.stall_timeout
        for connection in [one for one in self.connections if one.held_bytes and not one.is_waiting]:
            if connection.unsent and now - connection.active_at > _CHECK_READER_AFTER:
                connection.advance()
            stalled = now - connection.active_at
            if stalled > timeout:
                connection.abort(f"it made no progress for {timeout} s (ServerLimits.stall_timeout)")
            elif stalled > _CONTENDED_STALL_TIMEOUT and connection.is_in_the_way:
                connection.abort(f"it made no progress for {stalled:.0f} s, and {_BUFFERS_FULL}")

    def close_finished(self) -> None:
        """Closes the connections that have no reply left to send."""
        for connection in [one for one in self.connections if not one.unsent]:
            connection.close()

    def close(self) -> None:
        for connection in list(self.connections):
            connection.close()

    def leave_to_parent(self) -> None:
        """Closes a forked child's descriptors of the connections, which stay open in the parent."""
        self.is_stopping = True
        self.uploads.waiting.clear()
        self.queued.clear()
        while self.connections:
            self.connections.pop().close_descriptor()

    def _accept(self) -> None:
        try:
            sock, address = self._socket.accept()
        except OSError as error:
            if error.errno in _OUT_OF_RESOURCES:
                self._make_room(str(error))
            return
        try:
            if self.connections and is_in_reserve(sock):
                self._make_room("the remaining file descriptors are reserved for handlers (ulimit -n)")
                # The copy gets the descriptor that has just become free.
                with sock as reserved:
                    sock = reserved.dup()
            elif len(self.connections) >= self.limits.connections:
                self._make_room(f"the limit is {self.limits.connections} (ServerLimits.connections)")
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.connections.add(_Connection(self, sock, peer_of(address)))
        except OSError:
            sock.close()

    def _make_room(self, reason: str) -> None:
        self.warnings.warn("no room for another connection, so idle connections are closed: %s", reason)
        if self.connections:
            min(self.connections, key=lambda one: (bool(one.unsent) or one.is_waiting, one.active_at)).close()
        else:
            time.sleep(_ACCEPT_RETRY_DELAY)


class _Connection:
    """Answers a client's calls in order. While a reply is unsent, it neither reads nor starts calls."""

    __slots__ = ("_listener", "_peer", "_records", "_socket", "active_at", "held_bytes", "reserved_bytes", "unsent")

    def __init__(self, listener: TcpListener, sock: socket.socket, peer: tuple[str, int]) -> None:
        self._listener = listener
        self._socket = sock
        self._peer = peer
        self._records = CallRecords(listener.limits.record_bytes)
        self.unsent = _NOTHING
        self.held_bytes = 0
        self.reserved_bytes = 0
        self.active_at = time.monotonic()
        listener.selector.register(sock, selectors.EVENT_READ, self.advance)

    @property
    def is_waiting(self) -> bool:
        """Whether the call waits for memory. The socket is then not in the selector, and TCP holds back the data."""
        return self in self._listener.uploads.waiting or self in self._listener.queued

    @property
    def is_in_the_way(self) -> bool:
        """Whether other connections wait for room that this one holds."""
        listener = self._listener
        if self.unsent:
            return listener.replies.is_held_by(self) and listener.replies.is_full and bool(listener.queued)
        return self.reserved_bytes > 0 and bool(listener.uploads.waiting)

    def resume(self) -> None:
        self.active_at = time.monotonic()
        self._listener.selector.register(self._socket, selectors.EVENT_READ, self.advance)

    def abort(self, reason: object) -> None:
        self._listener.warnings.warn("closed the connection from %s: %s", format_address(*self._peer), reason)
        self.close()

    def close(self) -> None:
        listener = self._listener
        if self not in listener.connections:
            return
        listener.connections.remove(self)
        if not self.is_waiting:
            listener.selector.unregister(self._socket)
        listener.queued.pop(self, None)
        listener.uploads.release(self)
        listener.replies.release(self)
        self.unsent = _NOTHING
        # The selector may already have reported this socket, and `advance` needs a valid size for its read.
        self.held_bytes = 0
        # Unread input would reset the connection, and the client could lose replies that are still on their way.
        with contextlib.suppress(OSError):
            for _ in range(_DISCARDED_CHUNKS_MAX):
                if not self._socket.recv(_CHUNK_BYTES):
                    break
        self.close_descriptor()

    def close_descriptor(self) -> None:
        self._socket.close()

    def advance(self, queued_call: bytes | None = None) -> None:
        """Continues when the socket is ready, or when the queued call has room."""
        try:
            if queued_call is not None:
                self._answer(queued_call)
                self._answer_buffered_calls()
            elif self.unsent:
                self._send_rest()
                self._answer_buffered_calls()
            elif not (
                chunk := self._socket.recv(_CHUNK_BYTES if self.reserved_bytes else _CHUNK_BYTES - self.held_bytes)
            ):
                self.close()
            elif not self.held_bytes and self._records.is_one_record(chunk):
                # Nearly every read is exactly one call, which needs no buffering.
                self._answer_or_queue(chunk[MARK_BYTES:])
            else:
                self._receive(chunk)
        except BlockingIOError:
            return
        except OSError:
            self.close()
        except BadStream as error:
            self.abort(error)
        self.active_at = time.monotonic()

    def _receive(self, chunk: bytes) -> None:
        """Takes a chunk. Of a large call, it also takes all else that has arrived, before another handler can run."""
        while chunk:
            self._records.feed(chunk)
            if self._answer_buffered_calls() or not self.reserved_bytes or self.is_waiting:
                return
            self.active_at = time.monotonic()
            chunk = self._socket.recv(_CHUNK_BYTES)
        self.close()

    def _answer_buffered_calls(self) -> bool:
        """Returns whether a call was complete."""
        had_call = False
        while not self.unsent and not self._listener.is_stopping and (call := self._records.take()) is not None:
            had_call = True
            if not self._answer_or_queue(call):
                return True
        self._count_memory()
        return had_call

    def _answer_or_queue(self, call: bytes) -> bool:
        """Returns False if the call was queued. It then keeps its room."""
        listener = self._listener
        if (listener.queued or listener.replies.is_full) and listener.replies.may_have_large_reply(call):
            listener.queued[self] = call
            listener.selector.unregister(self._socket)
            listener.uploads.complete(self, len(call))
            return False
        self._answer(call)
        return True

    def _answer(self, call: bytes) -> None:
        listener = self._listener
        reply = listener.dispatcher.dispatch(call, "tcp", self._peer, listener.limits.record_bytes)
        if self.reserved_bytes:
            listener.uploads.release(self)
        if reply is not None:
            self._send(reply)
            if len(reply) > LARGE_REPLY_BYTES:
                listener.replies.note_large_reply(call)
                if self.unsent:
                    # The view keeps the whole reply in memory.
                    listener.replies.hold(self, len(reply))

    def _send(self, reply: bytearray) -> None:
        size = len(reply)
        MARK.pack_into(reply, 0, LAST_FRAGMENT + size - MARK_BYTES)
        try:
            sent = self._socket.send(reply)
        except BlockingIOError:
            sent = 0
        if sent < size:
            self.unsent = memoryview(reply)[sent:]
            self._listener.selector.modify(self._socket, selectors.EVENT_WRITE, self.advance)
            self._count_memory()

    def _send_rest(self) -> None:
        self.unsent = self.unsent[self._socket.send(self.unsent) :]
        if not self.unsent:
            self.unsent = _NOTHING
            self._listener.replies.release(self)
            self._listener.selector.modify(self._socket, selectors.EVENT_READ, self.advance)

    def _count_memory(self) -> None:
        """Reserves more room if a large call has filled its own."""
        held = self._records.held_bytes()
        self.held_bytes = held + len(self.unsent)
        if self.unsent or held < max(self.reserved_bytes, _CHUNK_BYTES):
            return
        wanted = max(2 * held, _FIRST_RESERVATION_BYTES)
        if not self._listener.uploads.reserve(self, min(wanted, max(held + 1, self._records.expected_bytes()))):
            self._listener.selector.unregister(self._socket)
