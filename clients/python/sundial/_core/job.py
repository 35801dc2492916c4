"""The retry loop of caches, registrations and candidates (section 19)."""

from collections.abc import Awaitable, Callable

from .._errors import Error, UnavailableError, UncertainError, is_outage
from .engine import Operation

_PAUSE = 0.2
#: The longest pause between the attempts of a job that the servers reject.
REJECTED_PAUSE_MAX = 2

_ENDS_JOB = ("CLOSED", "ABORTED", "OTHER_CLUSTER", "FUTURE_REVISION", "OUT_OF_LIMITS", "TOO_LARGE")
# The job itself acts on these responses.
_RESULTS = ("CONFLICT", "GONE", "COMPACTED", "NO_SPACE")


class Job:
    def __init__(self, *, wait_for_cluster: bool = False) -> None:
        #: Whether the job outlasts an outage even before its first success.
        self.waits_for_cluster = wait_for_cluster
        #: True once the cache has been loaded, the key has been put, or the candidate has joined the queue.
        self.has_succeeded = False
        #: The reason why the servers deny or refuse the job's requests, until a request succeeds again.
        self.denial: Error | None = None

    async def retry[T](self, operation: Operation, request: Callable[[], Awaitable[T]]) -> T:
        """Repeats a request of `operation` until it succeeds, or fails with an error that the job does not retry."""
        engine = operation.engine
        denial: Error | None = None
        is_first_failure = True
        pause = _PAUSE
        key = object()
        try:
            while True:
                try:
                    result = await request()
                    break
                except Error as error:
                    if not self._retries(error):
                        raise
                    failure = error
                if not isinstance(failure, (UnavailableError, UncertainError)):
                    denial = failure
                if not is_outage(failure):
                    engine.outages.rejected_requests.add(key)
                    engine.servers.retire_denied_connections()
                    pause = min(2 * pause, REJECTED_PAUSE_MAX)
                # The certificate's files may have been renewed already, so a new connection gets a try before a report.
                if not is_first_failure:
                    self.denial = denial or self.denial
                    engine.outages.note_failed_round(failure)
                    await operation.pause(pause)
                is_first_failure = False
                operation.restart_timeout()
        finally:
            engine.outages.rejected_requests.discard(key)
        self.denial = None
        if not is_first_failure:
            engine.outages.note_response()
        return result

    def _retries(self, error: Error) -> bool:
        if not self.has_succeeded:
            return self.waits_for_cluster and is_outage(error)
        return error.code not in _ENDS_JOB + _RESULTS
