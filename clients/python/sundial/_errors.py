from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from .gen.kv import KvStatus


class Error(Exception):
    """What a call of the store raises. Unless it is an UncertainError, the call has written nothing.

    `code` is the same in the clients of all languages, and never changes its meaning; the message may.
    """

    code = ""


class UnavailableError(Error):
    """No server answered in time, or none has a majority."""

    code = "UNAVAILABLE"
    #: Every try would fail in the same way, as with a certificate that is not trusted.
    is_lasting = False


class UncertainError(Error):
    """The write was sent and no answer came: it may or may not have been applied."""

    code = "UNCERTAIN"


class DeniedError(Error):
    """The caller has no right to this call."""

    code = "DENIED"


class ClosedError(Error):
    code = "CLOSED"


class LostError(Error):
    """A lock or a lease can no longer be relied on."""

    code = "GONE"


class ConflictError(Error):
    """A condition does not hold."""

    code = "CONFLICT"

    def __init__(self, message: str, mod_revision: int | None = None, failed: Sequence[int] = ()) -> None:
        super().__init__(message)
        #: Of a put or delete: that of the key now; 0: there is no such key.
        self.mod_revision = mod_revision
        #: Of a transaction: for each branch, the index of its first check that does not hold.
        self.failed = failed


class TakenError(ConflictError):
    """Somebody else holds the lock."""


class RefusedError(Error):
    """The servers refuse the call. `code` is a kv_status without its KV_, such as NO_SPACE or INVALID."""


class CompactedError(RefusedError):
    """The history that was asked for is no longer kept."""

    code = "COMPACTED"


class OtherClusterError(RefusedError):
    """The servers belong to another cluster than before, such as one that was restored from a backup."""

    code = "OTHER_CLUSTER"


class Result(Protocol):
    status: KvStatus
    message: str | None


def refusal(result: Result) -> RefusedError:
    message = result.message or ""
    # KV_GET is older than the status.
    if result.status == KvStatus.KV_COMPACTED or message.startswith("history was compacted"):
        return CompactedError(message)
    error = (OtherClusterError if result.status == KvStatus.KV_OTHER_CLUSTER else RefusedError)(message)
    error.code = result.status.name.removeprefix("KV_")
    return error


def conflict(mod_revision: int) -> ConflictError:
    found = f"the key has revision {mod_revision}" if mod_revision else "there is no such key"
    return ConflictError(f"the condition does not hold: {found}", mod_revision)
