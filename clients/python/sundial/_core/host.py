"""The addresses of a server's host name (rule 2.1)."""

import asyncio
import socket
from concurrent import futures

from .._background import hidden_loop
from .._sockets import Target, resolve

# A working name server responds within this time.
_LOOKUP_PATIENCE = 0.25


class Host:
    """Runs one lookup at a time, and uses the previous addresses while the name servers are slow or down."""

    def __init__(self, name: str, port: int) -> None:
        self.name = name
        self._port = port
        self._lookup: futures.Future[list[Target]] | None = None
        self._known: list[Target] = []
        #: The addresses whose servers have failed, with the latest failure last.
        self._avoided: list[Target] = []

    def continue_from(self, other: Host) -> None:
        """Starts with the addresses that another event loop has looked up."""
        self._lookup = other._lookup
        self._known = other._known

    def start_lookup(self) -> futures.Future[list[Target]]:
        if self._lookup is not None:
            if not self._lookup.done():
                return self._lookup
            if self._lookup.exception() is None:
                self._known = self._lookup.result()
        with hidden_loop():
            self._lookup = resolve(self.name, self._port)
        return self._lookup

    async def targets(self) -> list[Target]:
        """Returns the addresses in the order in which to try them."""
        lookup = asyncio.wrap_future(self.start_lookup())
        try:
            await asyncio.wait([lookup], timeout=_LOOKUP_PATIENCE if self._known else None)
            if lookup.done():
                self._known = lookup.result()
        except socket.gaierror as error:
            if error.errno != socket.EAI_AGAIN or not self._known:
                raise
        finally:
            lookup.cancel()
        self._avoided = [target for target in self._avoided if target in self._known]
        return [target for target in self._known if target not in self._avoided] + self._avoided

    def avoid(self, target: Target) -> None:
        """Makes new connections try this address last."""
        self._avoided = [*(other for other in self._avoided if other != target), target]

    @property
    def has_several_servers(self) -> bool:
        """One IPv4 and one IPv6 address are assumed to belong to the same server."""
        return len(set(self._known)) > len({family for family, _ in self._known})
