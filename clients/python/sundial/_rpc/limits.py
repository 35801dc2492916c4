"""What a server allows its clients, and how it reports the clients that exceed it."""

import dataclasses
import logging
import time

from .udp_connection import DATAGRAM_BYTES_MAX, STOCK_DATAGRAM_BYTES

# In seconds.
_WARNING_INTERVAL = 60

log = logging.getLogger("sundial.oncrpc")


@dataclasses.dataclass(frozen=True, kw_only=True)
class ServerLimits:
    """A server's limits. Sizes are in bytes, and times in seconds."""

    #: The maximum size of a message over TCP. A larger call closes its connection. A larger reply becomes SYSTEM_ERR.
    record_bytes: int = 128 << 20
    #: The maximum size of a reply over UDP, up to 65,507. A larger reply becomes SYSTEM_ERR.
    udp_reply_bytes: int = STOCK_DATAGRAM_BYTES
    #: The memory for calls and replies above 64 KiB. It is raised to twice `record_bytes`. At this limit, or when
    #: the process has little free memory, such calls wait, but a few may finish.
    buffered_bytes: int = 256 << 20
    #: The maximum number of connections. At the limit, a new connection replaces the one that has been idle longest.
    #: It also does so if the process has only 64 file descriptors left.
    connections: int = 4096
    #: A connection is closed if a partly received call or an unsent reply makes no progress for this long. It
    #: gets at most 15 seconds while others wait for its room.
    stall_timeout: float = 600
    #: How long a stopping server waits for the running handler, and for clients to read their replies.
    stop_timeout: float = 5

    def __post_init__(self) -> None:
        for name, value in dataclasses.asdict(self).items():
            if not value > 0:
                raise ValueError(f"{name} must be positive; got {value!r}")
        if self.udp_reply_bytes > DATAGRAM_BYTES_MAX:
            raise ValueError(f"udp_reply_bytes must be at most {DATAGRAM_BYTES_MAX}; got {self.udp_reply_bytes}")


class ClientWarnings:
    """Logs the problems that clients cause, each kind at most once a minute, so that no client can flood the log."""

    def __init__(self) -> None:
        self._quiet_until: dict[str, float] = {}

    def warn(self, template: str, *values: object) -> None:
        now = time.monotonic()
        if now >= self._quiet_until.get(template, now):
            self._quiet_until[template] = now + _WARNING_INTERVAL
            log.warning(template, *values)
