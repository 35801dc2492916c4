"""The operations of a transaction's `Branch`. Each has a result with `pairs`, `more` and `number`."""

from ._keys import Bytes, Span, bounds, to_bytes
from ._leases import Lease
from .gen.kv import KvOp, KvOpKind

_NO_LEASE = bytes(8)


def _of_key(kind: KvOpKind, key: Bytes, value: Bytes = b"", number: int = 0, lease: Lease | None = None) -> KvOp:
    return KvOp(kind, to_bytes(key), b"", to_bytes(value), number, lease.id if lease else _NO_LEASE)


def put(key: Bytes, value: Bytes, *, lease: Lease | None = None) -> KvOp:
    return _of_key(KvOpKind.KV_OP_PUT, key, value, lease=lease)


def put_numbered(prefix: Bytes, value: Bytes, *, lease: Lease | None = None) -> KvOp:
    """Puts a new key: the prefix and `number`, which is greater than all before it, in 16 hex digits."""
    return _of_key(KvOpKind.KV_OP_PUT_NUMBERED, prefix, value, lease=lease)


def get(key: Bytes) -> KvOp:
    """`pairs` has one or none."""
    return _of_key(KvOpKind.KV_OP_GET, key)


def delete(key: Bytes) -> KvOp:
    """`number` is 1 if there was such a key."""
    return _of_key(KvOpKind.KV_OP_DELETE, key)


def add(key: Bytes, number: int) -> KvOp:
    """`number` is the sum."""
    return _of_key(KvOpKind.KV_OP_ADD, key, number=number)


def get_span(span: Span, *, limit: int = 0) -> KvOp:
    """`pairs` has up to 1000, and `more` says whether there are more."""
    return KvOp(KvOpKind.KV_OP_RANGE, *bounds(span), b"", limit, _NO_LEASE)


def delete_span(span: Span, *, limit: int = 0) -> KvOp:
    """`number` is how many keys are gone. The span must have an end, so an empty prefix deletes nothing."""
    return KvOp(KvOpKind.KV_OP_DELETE_SPAN, *bounds(span), b"", limit, _NO_LEASE)
