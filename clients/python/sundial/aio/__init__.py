"""The asyncio client. Errors, `Span`, `Branch`, `check` and `op` come from `sundial`.

async with sundial.aio.Client(["localhost:9001", "localhost:9002", "localhost:9003"]) as kv:
    async with kv.lock("jobs"):
        await kv.put("mykey", "Hello World")
"""

from ._client import Client
from ._jobs import Cache, Registration, Update
from ._leases import Acquisition, Lease, Lock
from ._namespace import Namespace
from ._settings import LiveSettings
from ._stream import Stream

__all__ = [
    "Acquisition",
    "Cache",
    "Client",
    "Lease",
    "LiveSettings",
    "Lock",
    "Namespace",
    "Registration",
    "Stream",
    "Update",
]
