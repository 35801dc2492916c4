"""Makes sure that abandoned writes can no longer be applied (rule 10.1)."""

from collections.abc import Awaitable, Callable
from functools import partial

from .._errors import Error, UnavailableError, refusal
from ..gen import kv
from .abandoned_writes import Abandoned
from .engine import Operation

type Send = Callable[[Operation, kv.KvTxnArgs], Awaitable[kv.KvTxnRes]]

# After these responses, the sequence is used up: by this request, by the write itself, or together with its session.
_BARRED = (kv.KvStatus.KV_OK, kv.KvStatus.KV_INVALID, kv.KvStatus.KV_SEQUENCE_OLD, kv.KvStatus.KV_SESSION_EXPIRED)


async def bar(operation: Operation, session_ids: set[bytes], send: Send) -> None:
    """The requests outlive a caller that is cancelled, so that the next write does not have to start them again."""
    engine = operation.engine
    unbarred = engine.abandoned.by_session
    while waiting := [unbarred[session_id] for session_id in session_ids if session_id in unbarred]:
        operation.require_running()
        # Another caller's request may have a shorter timeout, so only the failure of an own request is final.
        own = [abandoned for abandoned in waiting if abandoned.barring is None or abandoned.barring.done()]
        for abandoned in own:
            request = Operation(engine, "cleanup", operation.time_left)
            abandoned.barring = engine.start(request, partial(_use_up, abandoned, send), for_caller=True)
        for abandoned in waiting:
            if abandoned.barring is not None and not abandoned.barring.done():
                await operation.wait_for(abandoned.barring)
        for abandoned in own:
            if abandoned.failure is not None:
                raise abandoned.failure
        if operation.time_left <= 0:
            raise UnavailableError(
                "the request was not sent, because no server has confirmed in time that an earlier, "
                "uncertain write has ended"
            )


async def _use_up(abandoned: Abandoned, send: Send, operation: Operation) -> None:
    """Sends an empty transaction, which needs no permission, with the sequence number of the abandoned write."""
    session = abandoned.session
    abandoned.failure = None
    try:
        result = (await send(operation, kv.KvTxnArgs(session.id, abandoned.sequence, [kv.KvBranch([], [])]))).result
    except Error as error:
        abandoned.failure = error
        return
    if result.status not in _BARRED:
        abandoned.failure = refusal(result)
        return
    operation.engine.abandoned.note_barred(session.id, abandoned.sequence)
    # The session of a first write was kept out of the pool, but now it is open.
    if abandoned.sequence == 1:
        operation.engine.sessions.give_back(session)
