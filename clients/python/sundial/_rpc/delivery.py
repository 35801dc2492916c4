"""Delivers the one-way calls of a connection that its program has closed."""

from __future__ import annotations

import contextlib
import logging
import socket
import threading
import time

# In seconds: the wait for a silent server, and for a server that keeps sending.
_SILENCE_TIMEOUT = 30
_TOTAL_TIMEOUT = 600


def deliver_and_close(sock: socket.socket) -> None:
    """Takes over the socket's descriptor, and keeps the process running until the server has closed its side.

    A reply to a closed socket would reset the connection, and the server would lose the calls that it has not read.
    The caller does not wait, because the server may be waiting for the caller, as with a callback.
    """
    plain = socket.socket(fileno=sock.detach())
    # An interpreter that is exiting refuses a new thread, or does not wait for it.
    if threading.main_thread().is_alive():
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=_drain, args=(plain,), name="sundial-delivery", daemon=False).start()
            return
    _drain(plain)


def _drain(sock: socket.socket) -> None:
    deadline = time.monotonic() + _TOTAL_TIMEOUT
    with sock:
        try:
            sock.settimeout(_SILENCE_TIMEOUT)
            sock.shutdown(socket.SHUT_WR)
            while sock.recv(65536):
                if time.monotonic() > deadline:
                    raise TimeoutError("the server does not close the connection")
        except OSError as error:
            logging.getLogger("sundial.oncrpc").warning("one-way calls may not have been delivered: %s", error)
