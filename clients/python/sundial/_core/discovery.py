"""Implements `discover_members` (rule 1.5)."""

import asyncio
import contextlib

from .. import xdr
from .._rpc_messages import RpcError, read_result
from ..gen import kv
from . import procedures
from .attempt import Attempt
from .call_hooks import Call, CallReport
from .cluster import Cluster, checked_addresses
from .connection import Connection
from .endpoint import Endpoint
from .servers import Servers
from .tasks import call_later

_INTERVAL = 2
# A server that was removed from the cluster cannot respond to this with its outdated list.
_REQUEST = xdr.encode(kv.write_kv_members_args, kv.KvMembersArgs(kv.KvConsistency.KV_LINEARIZABLE))


class Discovery:
    def __init__(self, cluster: Cluster, servers: Servers) -> None:
        self._cluster = cluster
        self._servers = servers
        self._timer: asyncio.TimerHandle | None = None
        self._pending: list[tuple[Connection, Attempt, CallReport]] = []
        self._has_response = False
        #: The time of the last failover before the last request.
        self._failed_over_at: float | None = None

    def note_response(self, endpoint: Endpoint) -> None:
        """Requests the members after the client's first response, and after the first one that follows a failover."""
        if self._failed_over_at != self._servers.failed_over_at:
            self._refresh([endpoint])

    def _tick(self) -> None:
        # An idle client does not fail over, so its preferred server may be gone.
        self._refresh([self._servers.preferred] if self._has_response else self._servers.endpoints)

    def _refresh(self, endpoints: list[Endpoint]) -> None:
        if self._servers.is_closed:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer = call_later(_INTERVAL, self._tick)
        self._failed_over_at = self._servers.failed_over_at
        self._has_response = False
        for connection, attempt, report in self._pending:
            connection.withdraw(attempt)
            report.end("UNAVAILABLE")
        self._pending = [self._ask(endpoint) for endpoint in endpoints]

    def _ask(self, endpoint: Endpoint) -> tuple[Connection, Attempt, CallReport]:
        report = CallReport(Call("members", background=True), self._cluster.call_hooks, self._cluster.warnings)
        report.note_attempt(endpoint.address)
        connection = self._servers.connection(endpoint, "data")
        attempt: Attempt = Attempt(procedures.MEMBERS, lambda: _REQUEST, lambda: self._learn(attempt, report))
        connection.submit(attempt, goes_first=True)
        return connection, attempt, report

    def _learn(self, attempt: Attempt, report: CallReport) -> None:
        try:
            response = read_result(attempt.reply(), kv.read_kv_members_res)
        except RpcError:
            report.end("CLOSED" if self._servers.is_closed else "UNAVAILABLE")
            return
        report.end(response.result.status.name.removeprefix("KV_"))
        if response.result.ok is None or response.header.cluster != self._cluster.id:
            return
        self._has_response = True
        # A gateway lists etcd's members.
        if response.header.server == 0:
            return
        addresses = []
        for member in response.result.ok.members:
            with contextlib.suppress(ValueError):
                addresses += checked_addresses([member.address])
        self._cluster.learned_addresses = addresses
        self._servers.update_endpoints()
