"""ONC RPC (RFC 5531) for the clients and servers that `rpcgen-ts --target python` generates.

with oncrpc.connect("localhost:7000", CALC, CALC_V1) as rpc:
    print(CalcV1Client(rpc).add(CalcArgs(40, 2)))

oncrpc.serve([calc_v1_service(add=lambda args, request: args.left + args.right)], port=7000)
"""

import contextlib
import functools
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from concurrent import futures

from . import _rpc_messages as messages
from . import xdr
from ._rpc import rpcbind
from ._rpc.auth_sys import AuthSys
from ._rpc.connection import Caller, Connection
from ._rpc.limits import ServerLimits
from ._rpc.server import SERVER_DECODING, Server, serve
from ._rpc.service import Handler, Refusal, Request, Service
from ._rpc.udp_connection import RETRANSMIT_AFTER, STOCK_DATAGRAM_BYTES, UdpConnection
from ._rpc_messages import RpcError
from ._sockets import (
    Target,
    connect_tcp,
    format_address,
    is_interruption,
    parse_address,
    resolve,
    resolve_within,
    time_left,
)

__all__ = [
    "SERVER_DECODING",
    "AuthSys",
    "Caller",
    "Connection",
    "Dialer",
    "Handler",
    "Refusal",
    "Request",
    "RpcError",
    "Server",
    "ServerLimits",
    "Service",
    "connect",
    "connect_udp",
    "parse_address",
    "serve",
]

#: Takes a host, a port and a timeout in seconds, and returns a connected stream socket.
Dialer = Callable[[str, int, float], socket.socket]

# In seconds. A host's second address family may be unreachable.
_OTHER_FAMILY_TIMEOUT = 5
# In seconds. This lookup only improves an error message.
_OTHER_PROTOCOL_TIMEOUT = 1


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
    began = time.monotonic()
    deadline = began + timeout
    auth = messages.AUTH_NONE if credential is None else credential.encode()
    host, port = parse_address(address)
    # The step that is in progress, for an error message.
    subject = address
    with contextlib.ExitStack() as failed:
        try:
            if address.startswith("unix:"):
                sock = failed.enter_context(socket.socket(socket.AF_UNIX))
                sock.settimeout(timeout)
                sock.connect(address.removeprefix("unix:"))
            else:
                target = host
                if not port:
                    subject = f"rpcbind at {format_address(host, rpcbind.PORT)}"
                    target, port = _find_service(dialer, host, prog, vers, deadline, decoding)
                    subject = f"{format_address(target, port)}, which rpcbind lists for program {prog}"
                dial = dialer or functools.partial(connect_tcp, reserved_port=reserved_port)
                sock = dial(target, port, time_left(deadline))
            elapsed = time.monotonic() - began
            connection = Connection(
                sock,
                auth,
                timeout,
                record_limit,
                decoding,
                last_fragment_after=last_fragment_after,
                connect_time=elapsed,
            )
            failed.enter_context(connection)
            if tls is not None:
                connection._start_tls(prog, vers, tls, host, deadline)
        except OSError as error:
            if is_interruption(error, deadline):
                raise
            raise _connect_failure(subject, error) from error
        failed.pop_all()
        return connection


def connect_udp(
    address: str,
    prog: int,
    vers: int,
    *,
    credential: AuthSys | None = None,
    timeout: float = 25,
    retransmit_after: float = RETRANSMIT_AFTER,
    call_limit: int = STOCK_DATAGRAM_BYTES,
    decoding: xdr.DecodeOptions = xdr.STRICT,
    reserved_port: bool = False,
) -> Connection:
    """Like `connect`, but makes the calls over UDP. The address is "host:port" or "host".

    A call without a reply is sent again after `retransmit_after` seconds, and then at doubling intervals. A server
    without a reply cache executes every copy that arrives.

    `call_limit` is the maximum size of a call, up to 65,507 bytes. The default is what libtirpc's servers accept.
    """
    if address.startswith("unix:"):
        raise ValueError(f"UDP needs host:port or host; got {address!r}")
    if not retransmit_after > 0:
        raise ValueError(f"retransmit_after must be a positive number of seconds; got {retransmit_after!r}")
    deadline = time.monotonic() + timeout
    auth = messages.AUTH_NONE if credential is None else credential.encode()
    host, port = parse_address(address)
    try:
        targets = resolve_within(host, port or rpcbind.PORT, timeout)
        if port:
            target = _first_that_answers(targets, prog, vers, deadline)
        else:
            target = _find_udp_service(host, targets, prog, vers, deadline, decoding)
        return UdpConnection(
            target,
            auth,
            timeout,
            decoding,
            call_limit=call_limit,
            retransmit_after=retransmit_after,
            reserved_port=reserved_port,
        )
    except OSError as error:
        if is_interruption(error, deadline):
            raise
        raise _connect_failure(address, error) from error


def _connect_failure(subject: str, error: OSError) -> RpcError:
    return RpcError(messages.socket_failure(error, "CONNECT_FAILED", False).code, f"{subject}: {error}")


def _find_service(
    dialer: Dialer | None, host: str, prog: int, vers: int, deadline: float, decoding: xdr.DecodeOptions
) -> tuple[str, int]:
    """Returns the host and port of a service. rpcbind answers only for the address family in which it is called."""
    sock = (dialer or connect_tcp)(host, rpcbind.PORT, time_left(deadline))
    if port := _find_tcp_port(sock, prog, vers, deadline, decoding):
        return host, port
    missing = _not_registered(host, prog, vers, "TCP")
    # A dialer resolves names itself, and cannot carry UDP.
    if dialer is not None:
        raise RpcError("NOT_REGISTERED", missing)
    deadline = min(deadline, time.monotonic() + _OTHER_FAMILY_TIMEOUT)
    targets: list[Target] = []
    with _ignoring_failure(deadline):
        targets = resolve(host, rpcbind.PORT).result(time_left(deadline))
        for family, (other, *_) in targets:
            if family != sock.family:
                sock = connect_tcp(other, rpcbind.PORT, time_left(deadline))
                if port := _find_tcp_port(sock, prog, vers, deadline, decoding):
                    return other, port
                break
    deadline = min(deadline, time.monotonic() + _OTHER_PROTOCOL_TIMEOUT)
    for target in targets:
        with _ignoring_failure(deadline):
            if _find_udp_port(target, prog, vers, deadline, decoding):
                missing += "; it is registered for UDP, so use connect_udp"
                break
    raise RpcError("NOT_REGISTERED", missing)


def _find_udp_service(
    host: str, targets: list[Target], prog: int, vers: int, deadline: float, decoding: xdr.DecodeOptions
) -> Target:
    """Asks the rpcbind at each of a host's addresses in turn."""
    answered: list[str] = []
    failures: list[RpcError] = []
    for index, (family, address) in enumerate(targets):
        share_ends = _end_of_share(deadline, len(targets) - index, is_optional=bool(answered))
        try:
            if port := _find_udp_port((family, address), prog, vers, share_ends, decoding):
                return family, (address[0], port, *address[2:])
            answered.append(address[0])
        except RpcError as error:
            failures.append(error)
        except OSError as error:
            if is_interruption(error, share_ends):
                raise
            failures.append(_connect_failure(address[0], error))
    if not answered:
        raise RpcError(failures[0].code, f"rpcbind on {host}: {failures[0].args[1]}") from failures[0]
    missing = _not_registered(host, prog, vers, "UDP")
    deadline = min(deadline, time.monotonic() + _OTHER_PROTOCOL_TIMEOUT)
    for other in answered:
        with _ignoring_failure(deadline):
            if _find_tcp_port(connect_tcp(other, rpcbind.PORT, time_left(deadline)), prog, vers, deadline, decoding):
                missing += "; it is registered for TCP, so use connect"
                break
    raise RpcError("NOT_REGISTERED", missing)


def _first_that_answers(targets: list[Target], prog: int, vers: int, deadline: float) -> Target:
    """Chooses among a host's addresses by calling procedure 0. The last address needs no call."""
    for index, target in enumerate(targets[:-1]):
        share_ends = _end_of_share(deadline, len(targets) - index)
        with (
            _ignoring_failure(share_ends),
            UdpConnection(target, messages.AUTH_NONE, time_left(share_ends), xdr.STRICT) as probe,
        ):
            try:
                probe.call(prog, vers, 0, xdr.Writer(), xdr.Reader.void)
            except RpcError as error:
                # Any reply shows that the server is there.
                if error.code in ("CONNECT_FAILED", "TIMEOUT"):
                    continue
            return target
    return targets[-1]


def _end_of_share(deadline: float, addresses_left: int, *, is_optional: bool = False) -> float:
    """Returns the deadline for one of a host's addresses. The last address gets all the time, unless it is optional."""
    if addresses_left == 1 and not is_optional:
        return deadline
    now = time.monotonic()
    return now + min((deadline - now) / addresses_left, _OTHER_FAMILY_TIMEOUT)


@contextlib.contextmanager
def _ignoring_failure(deadline: float) -> Iterator[None]:
    try:
        yield
    except (OSError, RpcError, futures.TimeoutError) as error:
        if isinstance(error, OSError) and is_interruption(error, deadline):
            raise


def _not_registered(host: str, prog: int, vers: int, protocol: str) -> str:
    return f"rpcbind on {host} has no program {prog} with version {vers} for {protocol}"


def _find_tcp_port(sock: socket.socket, prog: int, vers: int, deadline: float, decoding: xdr.DecodeOptions) -> int:
    enough = messages.PORT_REPLY_BYTES
    with Connection(sock, messages.AUTH_NONE, time_left(deadline), 4096, decoding, last_fragment_after=enough) as rpc:
        return rpcbind.find_port(rpc, sock.family, "tcp", prog, vers)


def _find_udp_port(target: Target, prog: int, vers: int, deadline: float, decoding: xdr.DecodeOptions) -> int:
    with UdpConnection(target, messages.AUTH_NONE, time_left(deadline), decoding) as rpc:
        return rpcbind.find_port(rpc, target[0], "udp", prog, vers)
