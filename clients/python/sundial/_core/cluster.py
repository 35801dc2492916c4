import math
from collections.abc import Sequence
from dataclasses import dataclass, field

from .._errors import LimitError
from .._rpc_messages import RpcError
from .._sockets import parse_address
from .call_hooks import OnCall
from .certificates import Certificates
from .outages import OnOutage
from .rare_warnings import RareWarnings

TIMEOUT_MAX = 240


@dataclass
class Cluster:
    """A client's settings and its cluster id. They hold on every event loop, and survive fork() and pickling."""

    addresses: list[str]
    certificates: Certificates | None
    timeout: float
    try_timeout: float | None
    prefer_nearest: bool
    #: The id of the cluster that the client is bound to, or 0 before that.
    id: int = 0
    discover_members: bool = False
    learned_addresses: Sequence[str] = ()
    on_outage: OnOutage | None = None
    #: Whether a member of any cluster has responded. Until then, the addresses may be wrong.
    has_reached_server: bool = False
    call_hooks: Sequence[OnCall] = ()
    report_lock_waits: bool = False
    warnings: RareWarnings = field(default_factory=RareWarnings)

    @property
    def all_addresses(self) -> list[str]:
        return list(dict.fromkeys([*self.addresses, *self.learned_addresses]))

    def bind_to(self, cluster_id: int) -> None:
        """Binds the client to a cluster, unless it is already bound (rule 1.3)."""
        self.id = self.id or cluster_id

    def is_other(self, cluster_id: int) -> bool:
        """Whether the client is bound to a different cluster. The id 0 means that a server's cluster is unknown."""
        return cluster_id not in (self.id, 0) and self.id != 0


def other_cluster_failure(may_have_run: bool = False) -> RpcError:
    reason = "the server's cluster id has changed; create a new client to use that cluster"
    return RpcError("OTHER_CLUSTER", reason, may_have_run)


def checked_addresses(addresses: Sequence[str]) -> list[str]:
    if isinstance(addresses, str) or not (unique := list(dict.fromkeys(addresses))):
        raise ValueError('servers must be a list of at least one address, such as ["localhost:9001"]')
    for address in unique:
        if parse_address(address)[1] == 0 and not address.startswith("unix:"):
            raise ValueError(f"{address!r} has no port")
    return unique


def seconds(name: str, value: float) -> float:
    """Checks that an option is a number, and not for example the text of an environment variable."""
    if not hasattr(value, "__float__"):
        raise TypeError(f"{name} must be a number of seconds; got {value!r}")
    return float(value)


def ttl_milliseconds(ttl: float) -> int:
    """Converts a TTL for a request. The servers check its exact limits."""
    milliseconds = seconds("ttl", ttl) * 1000
    if not math.isfinite(milliseconds):
        raise LimitError(f"ttl must be between 2 seconds and 30 days; got {ttl}")
    return round(milliseconds)


def checked_timeout(timeout: float, name: str = "timeout", limit: float = TIMEOUT_MAX) -> float:
    if not 0 < seconds(name, timeout) <= limit:
        raise ValueError(f"{name} must be greater than 0 and at most {limit} seconds; got {timeout}")
    return float(timeout)
