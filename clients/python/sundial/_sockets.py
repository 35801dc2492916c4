"""Addresses, name resolution and blocking TCP connects."""

import contextlib
import errno
import ipaddress
import random
import re
import socket
import threading
import time
from collections.abc import Callable
from concurrent import futures
from typing import Any

#: An address family, and a socket address of that family.
Target = tuple[int, Any]

_ADDRESS = re.compile(r"(?:\[(.+)\]|([^:\s\[\],]+))(?::([0-9]{1,5}))?")
# The range that the Linux NFS client uses.
_RESERVED_PORTS = range(665, 1024)


def parse_address(address: str) -> tuple[str, int]:
    """Splits an address into host and port. The port is 0 if the address has none."""
    if address.startswith("unix:"):
        return "localhost", 0
    match = _ADDRESS.fullmatch(address)
    if match is None or not 0 < int(match[3] or 1) < 65536:
        raise ValueError(f"{address!r} is not host:port, [IPv6]:port, host or unix:PATH")
    return match[1] or match[2], int(match[3] or 0)


def format_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def peer_of(address: tuple[Any, ...]) -> tuple[str, int]:
    """Returns the host and port of a socket address. An IPv4 client of an IPv6 socket gets its IPv4 address."""
    host: str = address[0]
    return host.removeprefix("::ffff:") if "." in host else host, address[1]


def without_zone(host: str) -> str:
    """Removes the zone from a link-local address such as fe80::1%eth0. Certificates contain no zones."""
    return host.partition("%")[0]


def resolve(host: str, port: int) -> futures.Future[list[Target]]:
    """Looks up a host. The system's resolver has no timeout, so a name is resolved in a short-lived thread.

    A thread pool would not do: the application may have filled it, and it delays the exit of the process.
    """
    result: futures.Future[list[Target]] = futures.Future()
    result.set_running_or_notify_cancel()

    def look_up() -> None:
        try:
            found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
            result.set_result([(family, address) for family, _, _, _, address in found])
        except Exception as error:
            result.set_exception(error)

    if not _is_ip_address(host):
        # A process that has reached its limit of threads resolves the name on the calling thread.
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=look_up, name="sundial resolver", daemon=True).start()
            return result
    look_up()
    return result


def resolve_within(host: str, port: int, timeout: float) -> list[Target]:
    lookup = resolve(host, port)
    if not futures.wait([lookup], timeout).done:
        raise TimeoutError(f"looking up {host} timed out")
    return lookup.result()


def _is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def time_left(deadline: float) -> float:
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimeoutError("timed out")
    return left


def is_interruption(error: OSError, deadline: float) -> bool:
    """Recognises a TimeoutError that a signal handler raised. A socket raises its own only at the deadline."""
    clock_tolerance = 0.02
    return isinstance(error, TimeoutError) and error.errno is None and time.monotonic() < deadline - clock_tolerance


def connect_tcp(host: str, port: int, timeout: float, *, reserved_port: bool = False) -> socket.socket:
    """Tries the addresses of a host in turn, and divides the time among them."""
    deadline = time.monotonic() + timeout
    targets = resolve_within(host, port, timeout)
    connect = _connect_from_reserved_port if reserved_port else _connect
    for index, target in enumerate(targets[:-1]):
        share_ends = time.monotonic() + time_left(deadline) / (len(targets) - index)
        try:
            return connect(target, share_ends)
        except OSError as error:
            if is_interruption(error, share_ends):
                raise
    return connect(targets[-1], deadline)


def _connect_from_reserved_port(target: Target, deadline: float) -> socket.socket:
    return with_reserved_port(lambda source_port: _connect(target, deadline, source_port))


def with_reserved_port[T](use: Callable[[int], T]) -> T:
    """Calls `use` with ports below 1024, until it finds a free port."""
    for source_port in random.SystemRandom().sample(_RESERVED_PORTS, len(_RESERVED_PORTS)):
        try:
            return use(source_port)
        except PermissionError as error:
            raise PermissionError(error.errno, "reserved_port needs root or CAP_NET_BIND_SERVICE") from error
        except OSError as error:
            if error.errno not in (errno.EADDRINUSE, errno.EADDRNOTAVAIL):
                raise
    raise OSError(errno.EADDRINUSE, "all reserved ports are in use")


def _connect(target: Target, deadline: float, source_port: int = 0) -> socket.socket:
    family, address = target
    sock = socket.socket(family)
    try:
        if source_port:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            sock.bind(("", source_port))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.settimeout(time_left(deadline))
        sock.connect(address)
        return sock
    except BaseException:
        sock.close()
        raise
