"""The client of the Sundial key-value store.

with sundial.Client(["localhost:9001", "localhost:9002", "localhost:9003"]) as kv:
    kv.put("mykey", "Hello World")
    print(kv.get("mykey"))
"""

from . import check, op
from ._client import Branch, Client
from ._errors import (
    ClosedError,
    CompactedError,
    ConflictError,
    DeniedError,
    Error,
    LostError,
    OtherClusterError,
    RefusedError,
    TakenError,
    UnavailableError,
    UncertainError,
)
from ._keys import Span
from ._leases import Lease, Lock
from ._watch import Batch, Change
from .gen.kv import KvPair as Pair

__all__ = [
    "Batch",
    "Branch",
    "Change",
    "Client",
    "ClosedError",
    "CompactedError",
    "ConflictError",
    "DeniedError",
    "Error",
    "Lease",
    "Lock",
    "LostError",
    "OtherClusterError",
    "Pair",
    "RefusedError",
    "Span",
    "TakenError",
    "UnavailableError",
    "UncertainError",
    "check",
    "op",
]
