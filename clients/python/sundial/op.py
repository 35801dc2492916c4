"""The operations of a transaction's `Branch`. Each has a result with `pairs`, `more` and `number`."""

from ._keys import Bytes, Span, bounds, includes_locks, to_bytes
from ._lease_ids import LeaseLike, lease_id
from .gen.kv import KV_SPARE_LOCKS, KvOp, KvOpKind

_NO_LEASE = bytes(8)


def _of_key(kind: KvOpKind, key: Bytes, value: Bytes = b"", number: int = 0, lease: LeaseLike | None = None) -> KvOp:
    return KvOp(kind, to_bytes(key), b"", to_bytes(value), number, lease_id(lease) if lease is not None else _NO_LEASE)


def put(key: Bytes, value: Bytes, *, lease: LeaseLike | None = None, keep_lease: bool = False) -> KvOp:
    """Sets a key to a value, and attaches it to `lease` if given.

    With `keep_lease`, the key keeps its expiry. If the key is missing, the transaction raises ConflictError.
    """
    if keep_lease and lease is not None:
        raise ValueError("keep_lease and lease cannot be combined")
    return _of_key(KvOpKind.KV_OP_PUT_KEEP_LEASE if keep_lease else KvOpKind.KV_OP_PUT, key, value, lease=lease)


def put_numbered(prefix: Bytes, value: Bytes, *, lease: LeaseLike | None = None) -> KvOp:
    """Creates a key from the prefix and an increasing number in 16 hex digits. The result has that `number`."""
    return _of_key(KvOpKind.KV_OP_PUT_NUMBERED, prefix, value, lease=lease)


def get(key: Bytes) -> KvOp:
    """Reads a key. The result's `pairs` is empty if the key does not exist."""
    return _of_key(KvOpKind.KV_OP_GET, key)


def delete(key: Bytes) -> KvOp:
    """Deletes a key. The result's `number` is 1 if the key existed."""
    return _of_key(KvOpKind.KV_OP_DELETE, key)


def add(key: Bytes, number: int) -> KvOp:
    """Adds `number` to the key's value, a decimal integer. The result's `number` is the new value."""
    return _of_key(KvOpKind.KV_OP_ADD, key, number=number)


def get_span(span: Span, *, limit: int = 0) -> KvOp:
    """Reads up to 1000 `pairs` of a key range, including lock entries. The result's `more` is True if more follow."""
    return KvOp(KvOpKind.KV_OP_RANGE, *bounds(span), b"", limit, _NO_LEASE)


def delete_span(span: Span, *, limit: int = 0, with_locks: bool = False, without_locks: bool = False) -> KvOp:
    """Deletes a key range. The result's `number` is the number of deleted keys.

    The range must have an end, so an empty prefix cannot delete the whole store by accident.
    Lock entries are spared. `with_locks` deletes them too, and their holders lose the locks, even this client.
    """
    value = b"" if includes_locks(with_locks, without_locks) else bytes([KV_SPARE_LOCKS])
    return KvOp(KvOpKind.KV_OP_DELETE_SPAN, *bounds(span), value, limit, _NO_LEASE)
