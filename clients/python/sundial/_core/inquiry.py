"""Asks the other servers whether the cluster has lost a silent server (rule 2.5)."""

import time

from .._rpc_messages import RpcError, read_result
from ..gen import kv
from . import procedures
from .attempt import Attempt
from .connection import Connection
from .endpoint import Endpoint
from .tasks import call_later

_INTERVAL = 0.05


class Inquiry:
    """Polls other servers until the silent connection is closed, or its server responds on any connection."""

    def __init__(self, silent: Connection, endpoint: Endpoint) -> None:
        self._silent = silent
        self._endpoint = endpoint
        self._began = time.monotonic()

    @property
    def _is_over(self) -> bool:
        return self._silent.is_closed or self._endpoint.received_at >= self._began

    def ask(self, other: Connection) -> None:
        if self._is_over or other.is_closed:
            return
        attempt: Attempt = Attempt(procedures.STATUS, bytes, lambda: self._judge(attempt, other))
        other.submit(attempt, goes_first=True)

    def _judge(self, attempt: Attempt, other: Connection) -> None:
        if self._is_over:
            return
        try:
            status = read_result(attempt.reply(), kv.read_kv_status_res).status
        except RpcError:
            return
        if _continues_without(status, self._silent.server_id):
            self._silent.close(RpcError("TIMEOUT", "the server hangs, and the cluster continues without it"))
        else:
            call_later(_INTERVAL, self.ask, other)


def _continues_without(status: kv.KvServerStatus, server_id: int) -> bool:
    is_unreachable = any(member.server == server_id and not member.reachable for member in status.members)
    return is_unreachable and status.leader not in (0, server_id)
