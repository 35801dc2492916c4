"""The attempts to open one connection (rule 2.1)."""

import asyncio
from collections.abc import Callable

from .._rpc_messages import RpcError
from .._sockets import Target
from .dial import Dial, Link
from .endpoint import Endpoint
from .loop_delay import LoopDelay


class DialRace:
    """Keeps one silent dial open while calls try fresh ones, and uses whichever responds first.

    Silence does not tell why. The server may be slow, and would only get slower if each handshake were abandoned. Or
    the next connection may reach another server behind the same name or proxy.

    In the end, `on_link` takes over a socket, or `on_failure` must call `cancel`. Until then, `on_setback` is called
    whenever the waiting calls should move on.
    """

    def __init__(
        self,
        endpoint: Endpoint,
        loop_delay: LoopDelay,
        on_link: Callable[[Link], None],
        on_failure: Callable[[RpcError], None],
        on_setback: Callable[[RpcError], None],
    ) -> None:
        self._endpoint = endpoint
        self._loop_delay = loop_delay
        self._on_link = on_link
        self._on_failure = on_failure
        self._on_setback = on_setback
        #: The dial that calls wait for, or that has succeeded.
        self._current: Dial | None = None
        self._slow: Dial | None = None
        self._dials: list[Dial] = []
        self._is_cancelled = False
        self.dial()

    @property
    def target(self) -> Target | None:
        """The address that has accepted the current dial."""
        return None if self._current is None else self._current.target

    @property
    def has_slow_dial(self) -> bool:
        return self._slow is not None

    @property
    def is_on_helper_thread(self) -> bool:
        return self._current is not None and self._current.is_on_helper_thread

    def dial(self) -> None:
        """Starts a fresh dial, unless there is a current one."""
        if self._current is None and not self._is_cancelled:
            self._current = Dial(self._endpoint, self._loop_delay, self)
            self._dials = [*(dial for dial in self._dials if dial.unfinished), self._current]

    def cancel(self) -> None:
        self._is_cancelled = True
        for dial in self._dials:
            dial.cancel()

    def close_without_loop(self) -> None:
        for dial in self._dials:
            if dial.sock is not None and not dial.is_on_helper_thread:
                dial.sock.close()

    async def wait_ended(self) -> None:
        if unfinished := [work for dial in self._dials for work in dial.unfinished]:
            await asyncio.wait(unfinished)

    def on_link(self, dial: Dial, link: Link) -> None:
        if dial not in (self._current, self._slow):
            link.sock.close()
            return
        self._keep_only(dial)
        self._on_link(link)

    def on_failure(self, dial: Dial, failure: RpcError) -> None:
        dial.cancel()
        if dial is self._slow:
            self._slow = None
            if self._current is None:
                self._on_failure(failure)
        elif dial is self._current and self._slow is None:
            self._on_failure(failure)
        elif dial is self._current:
            self._set_back(dial, failure)

    def on_silence(self, dial: Dial, failure: RpcError) -> None:
        if dial is not self._current:
            return
        if self._slow is None:
            self._slow = dial
        else:
            dial.cancel()
        self._set_back(dial, failure)

    def on_resume(self, dial: Dial) -> None:
        if dial is self._slow:
            self._keep_only(dial)

    def _set_back(self, dial: Dial, failure: RpcError) -> None:
        if dial.target is not None:
            self._endpoint.host.avoid(dial.target)
        self._current = None
        self._on_setback(failure)

    def _keep_only(self, winner: Dial) -> None:
        for dial in (self._current, self._slow):
            if dial is not None and dial is not winner:
                dial.cancel()
        self._current, self._slow = winner, None
        if winner not in self._dials:
            self._dials.append(winner)
