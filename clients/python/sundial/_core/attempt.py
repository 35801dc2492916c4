"""One request to one server."""

import math
from collections.abc import Callable

from .. import xdr
from .._rpc_messages import RpcError


class Attempt:
    """One request and its outcome.

    `encode` is called when the request is about to be sent. It returns the arguments, or None to send nothing.
    """

    __slots__ = ("deadline", "encode", "on_done", "outcome", "procedure", "sent_at", "xid")

    def __init__(
        self, procedure: int, encode: Callable[[], bytes | bytearray | None], on_done: Callable[[], object]
    ) -> None:
        self.procedure = procedure
        self.encode = encode
        self.on_done = on_done
        #: None until the request is sent.
        self.xid: int | None = None
        self.sent_at = math.inf
        #: The deadline of a queued attempt that may yield to younger attempts.
        self.deadline = math.inf
        self.outcome: xdr.Reader | RpcError | None = None

    def finish(self, outcome: xdr.Reader | RpcError) -> None:
        self.outcome = outcome
        self.on_done()

    def reply(self) -> xdr.Reader:
        if isinstance(self.outcome, xdr.Reader):
            return self.outcome
        failure = self.outcome or RpcError("TIMEOUT", "nothing was sent" if self.xid is None else "no response")
        raise RpcError(failure.code, failure.args[1], self.xid is not None)
