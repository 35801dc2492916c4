"""A server's life: listening, registering, the main loop and the graceful stop."""

import contextlib
import os
import selectors
import socket
import threading
import time
from collections.abc import Callable, Iterable

from .. import xdr
from .._sockets import format_address
from .dispatcher import Abandoned, Dispatcher
from .forks import in_forked_children
from .limits import ClientWarnings, ServerLimits, log
from .rpcbind import Entry, Registration, universal_address
from .service import Service
from .stop_signals import stopping_on_signals
from .tcp_listener import TcpListener
from .udp_listener import UdpListener

#: How `serve` decodes by default. Like a C server, it accepts any padding, and deep nesting within Python's recursion
#: limit.
SERVER_DECODING = xdr.DecodeOptions(depth_limit=1000, allow_non_zero_padding=True)
_DEFAULT_LIMITS = ServerLimits()
# In seconds.
_CHECK_INTERVAL_MAX = 1.0


def serve(
    services: Iterable[Service],
    *,
    host: str = "0.0.0.0",
    port: int = 0,
    tcp: bool = True,
    udp: bool = True,
    register: bool = True,
    replace_registration: bool = False,
    duplicate_cache: bool = True,
    decoding: xdr.DecodeOptions = SERVER_DECODING,
    limits: ServerLimits = _DEFAULT_LIMITS,
    stop_on_signals: bool = True,
    on_ready: Callable[[Server], object] | None = None,
) -> None:
    """Serves over TCP and UDP until the server is stopped. Handlers run one at a time, on the calling thread.

    The host "::" serves both IPv4 and IPv6. With port 0, each transport gets a free port. With `register`, the
    services are registered with this machine's rpcbind until the end. If a server that is still running has registered
    one of them, `serve` fails, unless `replace_registration` is true. Without an rpcbind, the server logs a warning and
    serves anyway.

    A retransmitted UDP call runs only once, unless `duplicate_cache` is false. If its xid is below 65,536, a copy that
    arrives after the reply counts as the call of a new client.

    `decoding` replaces all defaults. To change one, pass `dataclasses.replace(SERVER_DECODING, depth_limit=50)`.

    `on_ready` is called once clients can connect. It gets the `Server`, which has the ports and can be stopped. On the
    main thread, SIGINT, SIGTERM and SIGHUP also stop the server, unless `stop_on_signals` is false.

    A child that is forked meanwhile, as by multiprocessing, has neither the server's sockets nor its signal handlers.

    Raises OSError if it cannot listen, and RpcError if the registration is refused.
    """
    if not tcp and not udp:
        raise ValueError("serve needs a transport, but tcp and udp are both false")
    with contextlib.ExitStack() as signals, contextlib.ExitStack() as resources:
        server = Server(services, decoding, limits, resources)
        resources.enter_context(in_forked_children(server._leave_to_parent))
        if stop_on_signals and threading.current_thread() is threading.main_thread():
            signals.enter_context(stopping_on_signals(server.stop, server._abandon, limits.stop_timeout))
        if tcp:
            server._listen_tcp(host, port)
        if udp:
            server._listen_udp(host, port, duplicate_cache)
        with contextlib.ExitStack() as registered:
            if register:
                registration = Registration(server._entries())
                registration.add(replace_registration)
                registered.callback(registration.remove)
            if on_ready is not None:
                on_ready(server)
            with contextlib.suppress(Abandoned):
                server._answer_calls()
        if server._is_in_child:
            raise RuntimeError(
                "a forked child cannot continue its parent's server; end the child, or fork before serve"
            )
        server._send_last_replies()


class Server:
    """A running server, which `serve` passes to `on_ready`."""

    def __init__(
        self,
        services: Iterable[Service],
        decoding: xdr.DecodeOptions,
        limits: ServerLimits,
        resources: contextlib.ExitStack,
    ) -> None:
        #: The IP address and port for TCP, or None if it is not served.
        self.tcp_address: tuple[str, int] | None = None
        #: The IP address and port for UDP, or None if it is not served.
        self.udp_address: tuple[str, int] | None = None
        self._limits = limits
        self._resources = resources
        self._warnings = ClientWarnings()
        self._dispatcher = Dispatcher(services, decoding, self._warnings)
        self._tcp: TcpListener | None = None
        self._udp: UdpListener | None = None
        self._stop_deadline: float | None = None
        self._is_in_child = False
        self._selector = resources.enter_context(selectors.DefaultSelector())
        woken, self._waker = (resources.enter_context(end) for end in socket.socketpair())
        self._selector.register(woken, selectors.EVENT_READ, lambda: None)
        # The sockets that bring new work.
        self._sources = [woken]

    def stop(self) -> None:
        """Makes `serve` return after the running call. It does not wait, and any thread or handler may call it."""
        if self._stop_deadline is not None:
            return
        self._stop_deadline = time.monotonic() + self._limits.stop_timeout
        if self._tcp is not None:
            self._tcp.is_stopping = True
        with contextlib.suppress(OSError):
            self._waker.send(b"\0")

    def _abandon(self) -> None:
        self._stop_deadline = time.monotonic()
        if self._dispatcher.running is not None:
            log.warning("interrupting the handler of %s, because the server is stopping", self._dispatcher.running)
            raise Abandoned

    def _leave_to_parent(self) -> None:
        """Closes a forked child's descriptors. It must not read, write or unregister them: the parent shares them."""
        self._is_in_child = True
        self._stop_deadline = time.monotonic()
        self._selector.close()
        for sock in (*self._sources, self._waker):
            sock.close()
        if self._tcp is not None:
            self._tcp.leave_to_parent()

    def _listen_tcp(self, host: str, port: int) -> None:
        sock = self._bind(host, port, socket.SOCK_STREAM)
        sock.listen(socket.SOMAXCONN)
        self._tcp = TcpListener(sock, self._selector, self._dispatcher, self._limits, self._warnings)
        self._resources.callback(self._tcp.close)
        self.tcp_address = sock.getsockname()[:2]

    def _listen_udp(self, host: str, port: int, has_cache: bool) -> None:
        sock = self._bind(host, port, socket.SOCK_DGRAM)
        self._udp = UdpListener(sock, self._dispatcher, self._limits.udp_reply_bytes, has_cache)
        self._selector.register(sock, selectors.EVENT_READ, self._udp.on_ready)
        self.udp_address = sock.getsockname()[:2]

    def _bind(self, host: str, port: int, kind: socket.SocketKind) -> socket.socket:
        if not 0 <= port < 65536:
            raise ValueError(f"port must be between 0 and 65535; got {port}")
        try:
            found = socket.getaddrinfo(host or "0.0.0.0", port, type=kind)
            family, _, _, _, address = min(found, key=lambda one: one[0] != socket.AF_INET)
            sock = self._resources.enter_context(socket.socket(family, kind))
            # On Windows, and for UDP, the option would let two servers share the port.
            if kind == socket.SOCK_STREAM and os.name == "posix":
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if family == socket.AF_INET6:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            sock.bind(address)
        except OSError as error:
            raise type(error)(error.errno, f"cannot listen on {format_address(host, port)}: {error.strerror}") from None
        sock.setblocking(False)
        self._sources.append(sock)
        return sock

    def _entries(self) -> list[Entry]:
        addresses = {}
        for protocol, address in (("tcp", self.tcp_address), ("udp", self.udp_address)):
            if address is not None:
                host, port = address
                addresses[f"{protocol}6" if ":" in host else protocol] = universal_address(host, port)
                if host == "::":
                    addresses[protocol] = universal_address("0.0.0.0", port)
        return [Entry(*served, *at) for served in self._dispatcher.services for at in addresses.items()]

    def _answer_calls(self) -> None:
        interval = min(self._limits.stall_timeout / 4, _CHECK_INTERVAL_MAX)
        check_at = 0.0
        udp = self._udp
        while self._stop_deadline is None:
            # Stalls are judged by this time, so that the time of a slow handler does not count against other clients.
            now = time.monotonic()
            for key, _ in self._selector.select(0 if udp is not None and udp.waiting else interval):
                if self._stop_deadline is None:
                    key.data()
            if udp is not None and udp.waiting and self._stop_deadline is None:
                udp.answer_next()
            if now >= check_at and self._tcp is not None:
                check_at = now + interval
                self._tcp.close_stalled(now)
                self._tcp.check_waits(now)
                self._tcp.spare.release_if_idle()
            if self._tcp is not None:
                self._tcp.answer_queued()

    def _send_last_replies(self) -> None:
        for sock in self._sources:
            self._selector.unregister(sock)
            sock.close()
        while self._tcp is not None and self._stop_deadline is not None:
            self._tcp.close_finished()
            left = self._stop_deadline - time.monotonic()
            if left <= 0 or not self._tcp.connections:
                return
            for key, _ in self._selector.select(min(left, _CHECK_INTERVAL_MAX)):
                key.data()
