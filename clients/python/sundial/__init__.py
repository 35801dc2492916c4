"""The client of the Sundial key-value store.

with sundial.Client(["localhost:9001", "localhost:9002", "localhost:9003"]) as kv:
    kv.put("mykey", "Hello World")
    print(kv.get("mykey"))
"""

import importlib
import sys
from typing import TYPE_CHECKING

# A copied folder bypasses pip's check of the version. This file must therefore use no syntax that older versions lack.
if sys.version_info < (3, 15):  # noqa: UP036
    raise ImportError(f"Sundial needs Python 3.15 or later; {sys.executable} is Python {sys.version.split()[0]}")

# At run time, `__getattr__` imports these names, so that `sundial.oncrpc` and `sundial.xdr` work without the store.
if TYPE_CHECKING:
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
    from ._settings import LiveSettings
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
    "LiveSettings",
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

_SUBMODULES = ("aio", "check", "codec", "oncrpc", "op", "xdr")
_NAMES_BY_MODULE = {
    "._blocking": ("Cancellation",),
    "._client": ("Client",),
    "._core.call_hooks": ("Call", "CallResult"),
    "._core.lists": ("Entry", "HistoryPage", "Version"),
    "._core.log": ("LogChange", "LogEntry", "LogPage"),
    "._core.stamps": ("Stamp",),
    "._core.transactions": ("Branch",),
    "._core.watch": ("Batch", "Change"),
    "._errors": (
        "CancelledError",
        "ClosedError",
        "CompactedError",
        "ConflictError",
        "DecodeError",
        "DeniedError",
        "Error",
        "LimitError",
        "LostError",
        "OtherClusterError",
        "RefusedError",
        "TakenError",
        "UnavailableError",
        "UncertainError",
        "WaitTimeoutError",
    ),
    "._jobs": ("Cache", "Registration", "Update"),
    "._keys": ("Span",),
    "._leases": ("Lease", "Lock"),
    "._namespace": ("Namespace",),
    "._recipes.cache_changes": ("CacheChanges",),
    "._recipes.typed": (
        "KeyValue",
        "TypedBatch",
        "TypedChange",
        "TypedLogChange",
        "TypedOpResult",
        "TypedPage",
        "TypedPair",
        "TypedTxnResult",
    ),
    "._settings": ("LiveSettings",),
    "._stream": ("Stream",),
}


def _load_store_client() -> None:
    # Every thread imports in the same order, so that two first uses cannot deadlock.
    importlib.import_module(".aio", __name__)
    for path, names in _NAMES_BY_MODULE.items():
        module = importlib.import_module(path, __name__)
        for name in names:
            globals().setdefault(name, getattr(module, name))
    globals().setdefault("Pair", importlib.import_module(".gen.kv", __name__).KvPair)


# Type checkers must not see `__getattr__`, or they would accept any misspelled name.
if not TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        if name in _SUBMODULES:
            return importlib.import_module(f".{name}", __name__)
        if name not in __all__ and name != "gen":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        # Each part of the client loads the errors. An `except` clause must not load the other parts, which can fail.
        for path, names in _NAMES_BY_MODULE.items():
            if name in names and __name__ + path in sys.modules:
                return globals().setdefault(name, getattr(importlib.import_module(path, __name__), name))
        _load_store_client()
        return globals()[name]

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
