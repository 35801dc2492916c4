"""A server's TCP connections, and the limits that they share."""

from __future__ import annotations

import contextlib
import errno
import selectors
import socket
import time

from .._sockets import format_address, peer_of
from .buffer_budget import BufferBudget
from .call_records import LAST_FRAGMENT, MARK, CallRecords
from .descriptors import is_in_reserve
from .dispatcher import MARK_BYTES, BadStream, Dispatcher
from .limits import ClientWarnings, ServerLimits

# The size of a read. A connection may hold this much without counting towards ServerLimits.buffered_bytes.
_CHUNK_BYTES = 65536
_OUT_OF_RESOURCES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
# In seconds.
_ACCEPT_RETRY_DELAY = 0.05
# In seconds. It replaces ServerLimits.stall_timeout for a connection that has a share of full buffers.
_CONTENDED_STALL_TIMEOUT = 5
# In seconds. The longest wait of a handler for room. It is well below the 25 s after which a C client gives up.
_HANDLER_WAIT_MAX = 10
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
        self.buffers = BufferBudget(limits)
        #: The calls whose handlers wait for room, each with the end of its wait, oldest first.
        self.queued: dict[_Connection, tuple[bytes, float]] = {}
        selector.register(sock, selectors.EVENT_READ, self._accept)

    def answer_queued(self, now: float) -> None:
        """Starts the handlers that have room. For an overdue handler, it drops the replies that did not fit."""
        while self.queued and not self.is_stopping:
            connection, (call, deadline) = next(iter(self.queued.items()))
            if not self.buffers.is_full_of_replies():
                del self.queued[connection]
                connection.resume()
                connection.advance(call)
            elif now >= deadline:
                self.buffers.newest_reply().abort(_BUFFERS_FULL)
            else:
                return

    def close_stalled(self, now: float) -> None:
        """Closes the connections that had made no progress for too long when the selector was last asked, at `now`."""
        timeout = self.limits.stall_timeout
        for connection in [one for one in self.connections if one.held_bytes and not one.is_waiting]:
            stalled = now - connection.active_at
            if stalled > timeout:
                connection.abort(f"it made no progress for {timeout} s (ServerLimits.stall_timeout)")
            elif stalled > _CONTENDED_STALL_TIMEOUT and connection.counted_bytes and self.buffers.is_full():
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
        self.buffers.waiting.clear()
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

    __slots__ = ("_listener", "_peer", "_records", "_socket", "active_at", "counted_bytes", "held_bytes", "unsent")

    def __init__(self, listener: TcpListener, sock: socket.socket, peer: tuple[str, int]) -> None:
        self._listener = listener
        self._socket = sock
        self._peer = peer
        self._records = CallRecords(listener.limits.record_bytes)
        self.unsent = _NOTHING
        self.held_bytes = 0
        self.counted_bytes = 0
        self.active_at = time.monotonic()
        listener.selector.register(sock, selectors.EVENT_READ, self.advance)

    @property
    def is_waiting(self) -> bool:
        """Whether the call waits for memory. The socket is then not in the selector, and TCP holds back the data."""
        return self in self._listener.buffers.waiting or self in self._listener.queued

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
        listener.buffers.release(self)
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
            elif not (chunk := self._socket.recv((self.counted_bytes or _CHUNK_BYTES) - self.held_bytes)):
                self.close()
            elif not self.held_bytes and self._records.is_one_record(chunk):
                # Nearly every read is exactly one call, which needs no buffering.
                self._answer_or_queue(chunk[MARK_BYTES:])
            else:
                self._records.feed(chunk)
                self._answer_buffered_calls()
        except BlockingIOError:
            return
        except OSError:
            self.close()
        except BadStream as error:
            self.abort(error)
        self.active_at = time.monotonic()

    def _answer_buffered_calls(self) -> None:
        while not self.unsent and not self._listener.is_stopping and (call := self._records.take()) is not None:
            if not self._answer_or_queue(call):
                return
        self._count_memory()

    def _answer_or_queue(self, call: bytes) -> bool:
        """Returns False if the call was queued. It then keeps its share of the buffers."""
        listener = self._listener
        if listener.queued or listener.buffers.is_full_of_replies():
            listener.queued[self] = (call, time.monotonic() + _HANDLER_WAIT_MAX)
            listener.selector.unregister(self._socket)
            return False
        self._answer(call)
        return True

    def _answer(self, call: bytes) -> None:
        listener = self._listener
        reply = listener.dispatcher.dispatch(call, "tcp", self._peer, listener.limits.record_bytes)
        if reply is not None:
            self._send(reply)
        if self.counted_bytes and not self.unsent:
            listener.buffers.release(self)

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
            self._listener.buffers.release(self)
            self._listener.selector.modify(self._socket, selectors.EVENT_READ, self.advance)

    def _count_memory(self) -> None:
        """Counts the unsent reply, or else reserves room for the next read."""
        buffers = self._listener.buffers
        self.held_bytes = self._records.held_bytes()
        if self.unsent:
            # The view keeps the whole reply in memory.
            self.held_bytes += memoryview(self.unsent.obj).nbytes
        if self.held_bytes < _CHUNK_BYTES:
            if self.counted_bytes:
                buffers.release(self)
        elif self.unsent:
            buffers.hold_reply(self, self.held_bytes)
        elif not buffers.reserve(self, self.held_bytes + _CHUNK_BYTES):
            self._listener.selector.unregister(self._socket)
