"""The client of the Sundial key-value store.

with sundial.Client(["localhost:9001", "localhost:9002", "localhost:9003"]) as kv:
    kv.put("mykey", "Hello World")
    print(kv.get("mykey"))
"""

from . import aio, check, oncrpc, op, xdr
from ._blocking import Cancellation
from ._client import Client
from ._core.lists import Entry, HistoryPage, Version
from ._core.transactions import Branch
from ._core.watch import Batch, Change
from ._errors import (
    CancelledError,
    ClosedError,
    CompactedError,
    ConflictError,
    DeniedError,
    Error,
    LimitError,
    LostError,
    OtherClusterError,
    RefusedError,
    TakenError,
    UnavailableError,
    UncertainError,
    WaitTimeoutError,
)
from ._keys import Span
from ._leases import Lease, Lock
from ._stream import Stream
from .gen.kv import KvPair as Pair

__all__ = [
    "Batch",
    "Branch",
    "Cancellation",
    "CancelledError",
    "Change",
    "Client",
    "ClosedError",
    "CompactedError",
    "ConflictError",
    "DeniedError",
    "Entry",
    "Error",
    "HistoryPage",
    "Lease",
    "LimitError",
    "Lock",
    "LostError",
    "OtherClusterError",
    "Pair",
    "RefusedError",
    "Span",
    "Stream",
    "TakenError",
    "UnavailableError",
    "UncertainError",
    "Version",
    "WaitTimeoutError",
    "aio",
    "check",
    "oncrpc",
    "op",
    "xdr",
]
