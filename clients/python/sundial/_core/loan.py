"""An idle connection that the event loop lends to the threads of a blocking client.

Switching to the loop's thread and back costs more CPU time than a call. A thread that has the loan therefore sends its
request and reads the reply itself. It handles no failure: if the reply is late or unusual, the loop takes the
connection back with the request in flight, and continues as if it had sent the request.
"""

import asyncio
import errno
import select
import socket
import threading
import time
from dataclasses import dataclass
from typing import Any, Protocol

from .._rpc_messages import encode_call, is_partial_record
from ..gen import kv
from .endpoint import Endpoint
from .procedures import Procedure
from .sessions import Session
from .tls import Tls

#: How long a borrower waits for a reply. It cannot notice a cancellation or a hung server during this time.
PATIENCE = 0.05
_READ_BYTES = 64 << 10


class Lender(Protocol):
    """What a loan needs from its connection."""

    def take_back(self, loan: Loan[Any]) -> None: ...


class BorrowersCall(Protocol):
    """What other code needs from the borrower's `Operation`, in order to end it."""

    timeout: float

    @property
    def time_left(self) -> float: ...

    def __exit__(self, *_: object) -> None: ...


@dataclass(slots=True)
class Request:
    """The progress of a borrower's request."""

    procedure: Procedure[Any, Any]
    args: bytearray
    session: Session | None
    began: float
    #: None until the request is sent.
    xid: int | None = None
    unsent: bytes = b""
    received: bytes = b""
    #: Whether the event loop has also sent the request, because the borrower was suspended.
    has_copy: bool = False


class Loan[L: Lender]:
    """Belongs to whichever thread has taken it. Nobody waits for it, so a signal handler cannot cause a deadlock."""

    def __init__(self, connection: L, endpoint: Endpoint, sock: socket.socket, tls: Tls | None, xid: int) -> None:
        self.connection = connection
        self.endpoint = endpoint
        self.xid = xid
        self.loop_thread = threading.get_ident()
        #: The borrowing thread, its call and its request.
        self.borrower: int | None = None
        self.operation: BorrowersCall | None = None
        self.request: Request | None = None
        #: The reason why the connection cannot be used any more.
        self.failure: OSError | None = None
        self.is_recalled = False
        self.has_ended = False
        self._loop = asyncio.get_running_loop()
        # The loop may close its own descriptor at any time, and the number could then be reused.
        self._socket = sock.dup()
        self._poller = select.poll()
        self._poller.register(self._socket, select.POLLIN)
        self._tls = tls
        self._taken = threading.Lock()

    def take(self) -> bool:
        return self._taken.acquire(False)

    def give_back(self) -> None:
        self.borrower = None
        self.operation = None
        if self.has_ended:
            return
        if self.request is not None:
            self.failure = ConnectionError("a call was interrupted")
            self._loop.call_soon_threadsafe(self.end)
            return
        self._taken.release()
        if self.is_recalled:
            self._loop.call_soon_threadsafe(self.recall)

    def exchange(self, request: Request, patience: float) -> None:
        """Sends the request and receives one record, as far as that is possible within `patience` seconds."""
        # An idle connection is readable if the server has closed it. A write that is sent on it would be uncertain.
        if self._poller.poll(0):
            return
        request.xid = self.xid = (self.xid + 1) & 0xFFFF_FFFF
        data = encode_call(self.xid, kv.KV_PROGRAM, kv.KV_V1, request.procedure.number, request.args)
        try:
            request.unsent = data if self._tls is None else self._tls.encrypt(data)
            request.unsent = request.unsent[self._socket.send(request.unsent) :]
            left = patience
            while left > 0 and not request.unsent:
                self._poller.poll(left * 1000)
                request.received += self._read()
                if not is_partial_record(request.received):
                    return
                left = request.began + patience - time.monotonic()
        except BlockingIOError:
            pass
        except OSError as error:
            # A TimeoutError from a signal handler has no errno.
            if error.errno is None:
                raise
            self.failure = error

    def recall(self) -> None:
        """Runs on the event loop. Ends the loan now, or as soon as the borrower gives it back."""
        self.is_recalled = True
        if self.take():
            self.end()

    def end(self) -> None:
        """Runs on the event loop, when no thread is using the loan."""
        if not self.has_ended:
            self.has_ended = True
            with self._socket:
                self.connection.take_back(self)

    def unprocessed_input(self) -> bytes:
        """Returns the input that no borrower has used. Sets `failure` if the connection was closed meanwhile."""
        received = b"" if self.request is None else self.request.received
        try:
            received += self._read()
        except BlockingIOError:
            pass
        except OSError as error:
            self.failure = self.failure or error
        return received

    def _read(self) -> bytes:
        if not (data := self._socket.recv(_READ_BYTES)):
            raise ConnectionError(errno.ECONNRESET, "the connection was closed")
        return data if self._tls is None else self._tls.decrypt(data)
