"""The client of the Sundial key-value store.

with sundial.Client(["localhost:9001", "localhost:9002", "localhost:9003"]) as kv:
    kv.put("mykey", "Hello World")
    print(kv.get("mykey"))
"""

from . import aio, check, codec, oncrpc, op, xdr
from ._blocking import Cancellation
from ._client import Client
from ._core.call_hooks import Call, CallResult
from ._core.lists import Entry, HistoryPage, Version
from ._core.log import LogChange, LogEntry, LogPage
from ._core.stamps import Stamp
from ._core.transactions import Branch
from ._core.watch import Batch, Change
from ._errors import (
    CancelledError,
    ClosedError,
    CompactedError,
    ConflictError,
    DecodeError,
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
from ._jobs import Cache, Registration, Update
from ._keys import Span
from ._leases import Lease, Lock
from ._namespace import Namespace
from ._recipes.cache_changes import CacheChanges
from ._recipes.typed import (
    KeyValue,
    TypedBatch,
    TypedChange,
    TypedLogChange,
    TypedOpResult,
    TypedPage,
    TypedPair,
    TypedTxnResult,
)
from ._stream import Stream
from .gen.kv import KvPair as Pair

__all__ = [
    "Batch",
    "Branch",
    "Cache",
    "CacheChanges",
    "Call",
    "CallResult",
    "Cancellation",
    "CancelledError",
    "Change",
    "Client",
    "ClosedError",
    "CompactedError",
    "ConflictError",
    "DecodeError",
    "DeniedError",
    "Entry",
    "Error",
    "HistoryPage",
    "KeyValue",
    "Lease",
    "LimitError",
    "Lock",
    "LogChange",
    "LogEntry",
    "LogPage",
    "LostError",
    "Namespace",
    "OtherClusterError",
    "Pair",
    "RefusedError",
    "Registration",
    "Span",
    "Stamp",
    "Stream",
    "TakenError",
    "TypedBatch",
    "TypedChange",
    "TypedLogChange",
    "TypedOpResult",
    "TypedPage",
    "TypedPair",
    "TypedTxnResult",
    "UnavailableError",
    "UncertainError",
    "Update",
    "Version",
    "WaitTimeoutError",
    "aio",
    "check",
    "codec",
    "oncrpc",
    "op",
    "xdr",
]
