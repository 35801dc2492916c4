"""Calls to rpcbind (RFC 1833): lookups for clients, and registrations for servers."""

import contextlib
import os
import re
import socket
import threading
from collections.abc import Sequence
from typing import ClassVar, NamedTuple

from .. import _rpc_messages as messages
from .. import xdr
from .._rpc_messages import RpcError
from .._sockets import connect_tcp, without_zone
from .connection import Connection
from .limits import log
from .probe import probe_server

PORT = 111

_PROGRAM = 100000
_SET, _UNSET, _LOOK_UP, _DUMP = 1, 2, 3, 4
_SOCKET_PATH = "/run/rpcbind.sock"
_NETIDS = ("tcp", "udp", "tcp6", "udp6")
_TEXT_BYTES_MAX = 1024
# In seconds.
_REGISTRATION_TIMEOUT = 5


class Entry(NamedTuple):
    prog: int
    vers: int
    netid: str
    #: A universal address.
    address: str


def universal_address(host: str, port: int) -> str:
    """RFC 5665 §5.2.3."""
    return f"{without_zone(host)}.{port >> 8}.{port & 0xFF}"


def find_port(rpcbind: Connection, family: int, protocol: str, prog: int, vers: int) -> int:
    """Uses GETPORT over IPv4 and GETADDR over IPv6. Returns 0 if the program is not registered.

    `protocol` is "tcp" or "udp". It must be that of the connection, because GETADDR answers only for that.
    """
    if family == socket.AF_INET6:
        # The address also makes the call longer than its reply, which rpcbind may require over UDP.
        called = universal_address(rpcbind._server_host(), PORT)
        args = _encode(Entry(prog, vers, f"{protocol}6", called))
        address = rpcbind.call(_PROGRAM, 3, _LOOK_UP, args, lambda r: r.string(128, "address"))
        match = re.search(r"\.([0-9]+)\.([0-9]+)$", address)
        port = int(match[1]) * 256 + int(match[2]) if match else 0
    else:
        args = xdr.Writer()
        for number in (prog, vers, socket.IPPROTO_TCP if protocol == "tcp" else socket.IPPROTO_UDP, 0):
            args.uint32(number)
        port = rpcbind.call(_PROGRAM, 2, _LOOK_UP, args, _read_port)
    return port if port < 65536 else 0


def _read_port(reply: xdr.Reader) -> int:
    """Reads the result of GETPORT, and skips the extra bytes that the port mappers of some instruments send."""
    port = reply.uint32()
    reply.at = len(reply.data)
    return port


class Registration:
    """A server's entries in the rpcbind of this machine."""

    # The newest registration of each program, version and netid that this process serves.
    _live: ClassVar[dict[tuple[int, int, str], Registration]] = {}
    _lock = threading.Lock()

    def __init__(self, entries: Sequence[Entry]) -> None:
        self._entries = entries

    def add(self, replaces: bool) -> None:
        """Adds all entries or none, and only warns if there is no rpcbind.

        The entries of servers that have stopped are replaced. With `replaces`, so are those of running servers.
        """
        try:
            rpcbind = _connect()
        except OSError as error:
            log.warning("serving without a registration, so clients must know the port: no rpcbind: %s", error)
            return
        with rpcbind, self._lock:
            try:
                if replaces:
                    self._replace_entries(rpcbind)
                else:
                    for entry in self._entries:
                        _add_entry(rpcbind, entry)
            except BaseException:
                with contextlib.suppress(RpcError):
                    _remove_entries(rpcbind, self._entries)
                raise
            self._live.update((entry[:3], self) for entry in self._entries)

    def remove(self) -> None:
        """Removes the entries, except those that a newer server has taken over. Only warns if that fails."""
        with self._lock:
            entries = self._release()
            if not entries:
                return
            try:
                with _connect() as rpcbind:
                    _remove_entries(rpcbind, entries)
            except (OSError, RpcError) as error:
                log.warning("cannot remove the registration from rpcbind: %s", error)

    @classmethod
    def _forget_parent(cls) -> None:
        """A forked child serves none of its parent's entries, and lacks the thread that may hold the lock."""
        cls._live = {}
        cls._lock = threading.Lock()

    def _replace_entries(self, rpcbind: Connection) -> None:
        own = {entry[:3] for entry in self._entries}
        for prog, vers in {entry[:2] for entry in self._entries}:
            for netid in _NETIDS:
                # Another server of this process keeps the transports that this server does not serve.
                if (prog, vers, netid) in own or (prog, vers, netid) not in self._live:
                    _change(rpcbind, _UNSET, Entry(prog, vers, netid, ""))
        for entry in self._entries:
            if not _change(rpcbind, _SET, entry):
                raise _refusal("register", entry)

    def _release(self) -> list[Entry]:
        """Returns the entries that no newer server of this process has taken over, and forgets them."""
        entries = [entry for entry in self._entries if self._live.get(entry[:3]) is self]
        for entry in entries:
            del self._live[entry[:3]]
        return entries


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=Registration._forget_parent)


def _connect() -> Connection:
    """Prefers the Unix-domain socket, over which rpcbind can identify the user."""
    sock = _connect_to_socket_file() or connect_tcp("127.0.0.1", PORT, _REGISTRATION_TIMEOUT)
    return Connection(sock, messages.AUTH_NONE, _REGISTRATION_TIMEOUT, messages.RECORD_LIMIT)


def _connect_to_socket_file() -> socket.socket | None:
    if not os.path.exists(_SOCKET_PATH):
        return None
    sock = socket.socket(socket.AF_UNIX)
    sock.settimeout(_REGISTRATION_TIMEOUT)
    if sock.connect_ex(_SOCKET_PATH) == 0:
        return sock
    sock.close()
    return None


def _add_entry(rpcbind: Connection, entry: Entry) -> None:
    """Adds an entry, in place of a stale one if necessary."""
    if _change(rpcbind, _SET, entry):
        return
    for present in rpcbind.call(_PROGRAM, 3, _DUMP, xdr.Writer(), _read_entries):
        if present[:3] == entry[:3]:
            _require_stale(present, entry)
            if _change(rpcbind, _UNSET, present) and _change(rpcbind, _SET, entry):
                return
    raise _refusal("register", entry)


def _require_stale(present: Entry, own: Entry) -> None:
    """Raises REGISTRATION_REFUSED if the server of `present` is still running."""
    host, port = _split_universal_address(present.address)
    own_host, own_port = _split_universal_address(own.address)
    # No server has port 0, and no other server can have this server's port on an overlapping address.
    if port == 0 or (port == own_port and (host == own_host or {host, own_host} & {"0.0.0.0", "::"})):
        return
    state = probe_server(present.prog, present.vers, present.netid, host, port)
    if state != "gone":
        detail = " but does not respond" if state == "silent" else ""
        raise RpcError(
            "REGISTRATION_REFUSED",
            f"cannot register program {own.prog} version {own.vers} for {own.netid}: another server is registered at "
            f"{present.address} and is still running{detail}; stop it, or pass replace_registration=True",
        )


def _split_universal_address(address: str) -> tuple[str, int]:
    """Returns the host and port. The port is 0 if the address is invalid."""
    match = re.fullmatch(r"(.+)\.([0-9]{1,3})\.([0-9]{1,3})", address)
    if match is None or max(int(match[2]), int(match[3])) > 255:
        return "", 0
    return match[1], int(match[2]) * 256 + int(match[3])


def _remove_entries(rpcbind: Connection, entries: Sequence[Entry]) -> None:
    present = rpcbind.call(_PROGRAM, 3, _DUMP, xdr.Writer(), _read_entries)
    for entry in entries:
        if entry in present and not _change(rpcbind, _UNSET, entry):
            raise _refusal("unregister", entry)


def _change(rpcbind: Connection, procedure: int, entry: Entry) -> bool:
    return rpcbind.call(_PROGRAM, 3, procedure, _encode(entry), xdr.Reader.boolean)


def _encode(entry: Entry) -> xdr.Writer:
    w = xdr.Writer()
    w.uint32(entry.prog)
    w.uint32(entry.vers)
    # The last string is the owner, which rpcbind determines itself.
    for text in (entry.netid, entry.address, ""):
        w.string(text, _TEXT_BYTES_MAX, "rpcb")
    return w


def _read_entries(r: xdr.Reader) -> set[Entry]:
    entries = set()
    while r.boolean():
        prog = r.uint32()
        vers = r.uint32()
        netid, address, _owner = (r.string(_TEXT_BYTES_MAX, "rpcb") for _ in range(3))
        entries.add(Entry(prog, vers, netid, address))
    return entries


def _refusal(action: str, entry: Entry) -> RpcError:
    return RpcError(
        "REGISTRATION_REFUSED",
        f"rpcbind refused to {action} program {entry.prog} version {entry.vers} for {entry.netid}; "
        "if another user owns the entry, remove it as root with rpcinfo -d",
    )
