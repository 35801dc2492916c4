"""The attempts to open one connection (rule 2.1)."""

import asyncio
from collections.abc import Callable

from .._rpc_messages import RpcError
from .._sockets import Target
from .dial import Dial, Link
from .endpoint import Endpoint
from .loop_delay import LoopDelay


class DialRace:
    """Opens spares beside a silent dial, and uses whichever responds first.

    Silence does not tell why. The server may be slow, and would only get slower if each handshake were abandoned. Or
    the next connection may reach another server behind the same name or proxy.

    In the end, `on_link` takes over a socket, or `on_failure` must call `cancel`. Until then, `on_setback` is called
    whenever the waiting calls should move on. A connection with `only` is itself a spare, and gets none.
    """

    def __init__(
        self,
        endpoint: Endpoint,
        loop_delay: LoopDelay,
        on_link: Callable[[Link], None],
        on_failure: Callable[[RpcError], None],
        on_setback: Callable[[RpcError], None],
        only: Target | None,
    ) -> None:
        self._endpoint = endpoint
        self._loop_delay = loop_delay
        self._on_link = on_link
        self._on_failure = on_failure
        self._on_setback = on_setback
        #: The dial that calls wait for, or that has succeeded.
        self._current: Dial | None = None
        #: The spare that was opened because the current dial is late.
        self._fresh: Dial | None = None
        #: The oldest dial that the calls have given up on.
        self._slow: Dial | None = None
        self._only = only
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
            self._current = self._start()

    def _start(self) -> Dial:
        dial = Dial(self._endpoint, self._loop_delay, self, self._only)
        self._dials = [*(other for other in self._dials if other.unfinished), dial]
        return dial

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
        if dial not in (self._current, self._fresh, self._slow):
            link.sock.close()
            return
        self._keep_only(dial)
        self._on_link(link)

    def on_failure(self, dial: Dial, failure: RpcError) -> None:
        dial.cancel()
        if dial is self._fresh:
            self._fresh = None
        elif dial is self._slow:
            self._slow = None
            if self._current is None:
                self._on_failure(failure)
        elif dial is self._current and self._slow is None:
            self._on_failure(failure)
        elif dial is self._current:
            self._set_back(dial, failure)

    def on_late(self, dial: Dial) -> None:
        if dial is self._current and self._only is None and not self._is_cancelled:
            self._fresh = self._start()

    def on_silence(self, dial: Dial, failure: RpcError) -> None:
        if dial is not self._current:
            return
        if self._slow is None:
            self._slow = dial
        else:
            dial.cancel()
        self._set_back(dial, failure)

    def is_overtaken(self, dial: Dial) -> bool:
        """The first round trip precedes the costly part of TLS, so a race that it decides costs one handshake."""
        return any(other is not None and other.steps > dial.steps for other in (self._current, self._fresh))

    def on_step(self, dial: Dial) -> None:
        """Lets the dial that is ahead win. The slow dial stays in the race until it is behind."""
        if dial is self._fresh:
            self._current, self._fresh = dial, self._current
        if dial is self._current:
            self._close_fresh()
        racing = [one for one in (self._current, self._slow) if one is not None]
        if dial in racing and all(other is dial or other.steps < dial.steps for other in racing):
            self._keep_only(dial)

    def _close_fresh(self) -> None:
        if self._fresh is not None:
            self._fresh.cancel()
            self._fresh = None

    def _set_back(self, dial: Dial, failure: RpcError) -> None:
        if dial.target is not None:
            self._endpoint.host.avoid(dial.target)
        self._current = None
        self._close_fresh()
        self._on_setback(failure)

    def _keep_only(self, winner: Dial) -> None:
        for dial in (self._current, self._fresh, self._slow):
            if dial is not None and dial is not winner:
                dial.cancel()
        self._current, self._fresh, self._slow = winner, None, None
        if winner not in self._dials:
            self._dials.append(winner)
