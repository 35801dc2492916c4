"""Finishes the call of a thread that was suspended while it had borrowed a connection (see `loan`).

A shutdown or a release waits for earlier calls. In a signal handler, it would wait for the call that the handler has
interrupted, which cannot continue until the handler returns.
"""

from dataclasses import replace

from .delivery import call
from .engine import Engine, Operation
from .loan import PATIENCE


def stand_in_for_suspended_borrower(engine: Engine) -> None:
    loan = engine.servers.loan
    if loan is None or (suspended := loan.operation) is None:
        return
    if loan.has_ended or suspended.timeout - suspended.time_left < 2 * PATIENCE:
        return
    loan.recall()
    request = loan.request
    if loan.operation is not suspended:
        return
    if request is None or request.session is None:
        suspended.__exit__()
    elif not request.has_copy:
        request.has_copy = True
        # The arguments already contain the session, so the write is still applied only once.
        args = bytes(request.args)
        resend = replace(
            request.procedure, write_args=lambda writer, data: writer.data.extend(data), uses_session=False
        )
        copy = engine.start(Operation(engine, "call", suspended.time_left), lambda own: call(own, resend, args))
        copy.add_done_callback(lambda _: None if loan.has_ended else suspended.__exit__())
