"""The first attempt of a call whose thread has borrowed a connection (see `loan`)."""

import time
import types
from collections.abc import Generator

from .._rpc_messages import read_plain_success
from ..gen.kv import KvStatus
from .abandoned_writes import written_keys
from .connection import Connection
from .engine import Engine, Operation
from .loan import PATIENCE, Loan, Request
from .procedures import Procedure, Response
from .tasks import call_from_thread

#: A write with one of these results is recorded in its session. Other refusals can come before the log.
RECORDED_STATUSES = (KvStatus.KV_OK, KvStatus.KV_NOT_FOUND, KvStatus.KV_CONFLICT)


def attempt[Args, Res: Response](
    operation: Operation, loan: Loan[Connection], procedure: Procedure[Args, Res], args: bytearray
) -> Res | None:
    """Returns an ordinary response, or None if the event loop has to continue with `loan.request`."""
    engine = operation.engine
    now = time.monotonic()
    patience = min(PATIENCE, (operation.deadline - now) / 2, engine.cluster.try_timeout or PATIENCE)
    if (
        patience <= 0
        or (procedure.uses_session and engine.abandoned.by_session)
        or loan.endpoint is not engine.servers.preferred
        or (engine.nearest and engine.nearest.is_survey_due)
    ):
        return None
    session = engine.sessions.take() if procedure.uses_session else None
    if session is not None:
        session.write_into(args)
    request = loan.request = Request(procedure, args, session, now)
    # In this order, a shutdown either sees the request or prevents it.
    if loan.is_recalled and not request.has_copy:
        return None
    loan.exchange(request, patience)
    response = read_plain_success(request.received, loan.xid, procedure.read_response)
    if (
        response is None
        or response.header.cluster != engine.cluster.id
        or response.result.status not in RECORDED_STATUSES
    ):
        return None
    loan.request = None
    loan.endpoint.received_at = loan.endpoint.completed_at = time.monotonic()
    if session is not None:
        engine.sessions.give_back(session)
    return response


def abandon(engine: Engine, loan: Loan[Connection], args: object) -> None:
    """Records a write that an exception has interrupted before the event loop could take it over."""
    if (request := loan.request) is not None and (session := request.session) is not None:
        call_from_thread(engine.loop, engine.abandoned.add, session, session.sequence, written_keys(args))


@types.coroutine
def move_to_loop() -> Generator[None]:
    """Suspends the call, which makes the blocking client resume it on the event loop."""
    yield
