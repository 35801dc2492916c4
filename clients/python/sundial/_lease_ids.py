import os
import re
from typing import Protocol


class _HasId(Protocol):
    @property
    def id(self) -> bytes: ...


#: A `Lease` of either client, or its id as 8 bytes or 16 hex digits.
LeaseLike = _HasId | bytes | str


def lease_id(lease: LeaseLike) -> bytes:
    value = getattr(lease, "id", lease)
    if isinstance(value, str) and re.fullmatch("[0-9a-fA-F]{16}", value.strip()):
        value = bytes.fromhex(value)
    # On the wire, zeros mean "no lease", which would make a key permanent.
    if not isinstance(value, bytes) or len(value) != 8 or not any(value):
        raise ValueError(f"expected a Lease, or a nonzero lease id of 8 bytes or 16 hex digits; got {lease!r}")
    return value


def new_lease_id() -> bytes:
    # A gateway to etcd ignores the first bit.
    return (int.from_bytes(os.urandom(8), "big") >> 1).to_bytes(8, "big")
