"""Finds out whether the server of an rpcbind entry is still running."""

import errno
import socket
from typing import Literal

from .. import _rpc_messages as messages
from .. import xdr
from .._rpc_messages import RpcError
from .._sockets import connect_tcp
from .connection import Connection
from .udp_connection import UdpConnection

# In seconds.
_PING_TIMEOUT = 1
_LOOPBACK_OF_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1"}


def probe_server(prog: int, vers: int, netid: str, host: str, port: int) -> Literal["running", "silent", "gone"]:
    """A server that denies the ping is running. A silent server may only be busy, unless its port is free."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    kind = socket.SOCK_DGRAM if netid.startswith("udp") else socket.SOCK_STREAM
    try:
        with _connect(family, kind, _LOOPBACK_OF_WILDCARD.get(host, host), port) as server:
            server.call(prog, vers, 0, xdr.Writer(), lambda r: None)
    except RpcError as error:
        if error.code in ("CONNECT_FAILED", "PROG_UNAVAIL", "PROG_MISMATCH"):
            return "gone"
        if error.code != "TIMEOUT":
            return "running"
    except TimeoutError:
        pass
    except OSError:
        return "gone"
    else:
        return "running"
    return "gone" if _is_unused(family, kind, host, port) else "silent"


def _connect(family: int, kind: int, host: str, port: int) -> Connection:
    if kind == socket.SOCK_DGRAM:
        return UdpConnection((family, (host, port)), messages.AUTH_NONE, _PING_TIMEOUT, xdr.STRICT)
    return Connection(connect_tcp(host, port, _PING_TIMEOUT), messages.AUTH_NONE, _PING_TIMEOUT, messages.RECORD_LIMIT)


def _is_unused(family: int, kind: int, host: str, port: int) -> bool:
    """Whether the port is free, or the address no longer belongs to this machine."""
    with socket.socket(family, kind) as sock:
        try:
            sock.bind((host, port))
        except OSError as error:
            return error.errno == errno.EADDRNOTAVAIL
    return True
