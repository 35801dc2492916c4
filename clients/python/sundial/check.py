"""The conditions of a transaction's `Branch`."""

from ._keys import Bytes, Span, bounds, to_bytes
from ._lease_ids import LeaseLike, lease_id
from .gen.kv import KvCheck, KvField, KvRelation


def _of_key(field: KvField, relation: KvRelation, key: Bytes, number: int = 0, value: Bytes = b"") -> KvCheck:
    return KvCheck(field, relation, to_bytes(key), b"", number, to_bytes(value))


def equals(key: Bytes, value: Bytes) -> KvCheck:
    """Holds if the key has this value."""
    return _of_key(KvField.KV_VALUE, KvRelation.KV_EQUAL, key, value=value)


def differs(key: Bytes, value: Bytes) -> KvCheck:
    """Holds if the key has a different value or does not exist."""
    return _of_key(KvField.KV_VALUE, KvRelation.KV_NOT_EQUAL, key, value=value)


def exists(key: Bytes) -> KvCheck:
    """Holds if the key exists."""
    return _of_key(KvField.KV_MOD_REVISION, KvRelation.KV_NOT_EQUAL, key)


def missing(key: Bytes) -> KvCheck:
    """Holds if the key does not exist."""
    return has_revision(key, 0)


def has_revision(key: Bytes, mod_revision: int) -> KvCheck:
    """Holds if the key was last changed at `mod_revision`. With 0, holds if the key does not exist."""
    return _of_key(KvField.KV_MOD_REVISION, KvRelation.KV_EQUAL, key, mod_revision)


def at_least(key: Bytes, number: int) -> KvCheck:
    """Holds if the key's value, a decimal integer, is at least `number`. A missing key counts as 0."""
    return _of_key(KvField.KV_NUMBER, KvRelation.KV_AT_LEAST, key, number)


def at_most(key: Bytes, number: int) -> KvCheck:
    """Holds if the key's value, a decimal integer, is at most `number`. A missing key counts as 0."""
    return _of_key(KvField.KV_NUMBER, KvRelation.KV_AT_MOST, key, number)


def has_lease(key: Bytes, lease: LeaseLike | None) -> KvCheck:
    """Holds if the key is attached to this lease. With None, holds if the key has no lease."""
    return _of_key(KvField.KV_KEY_LEASE, KvRelation.KV_EQUAL, key, value=lease_id(lease) if lease is not None else b"")


def count_at_least(span: Span, keys: int) -> KvCheck:
    """Holds if the range contains at least this many keys."""
    return KvCheck(KvField.KV_SPAN_COUNT, KvRelation.KV_AT_LEAST, *bounds(span), keys, b"")


def count_at_most(span: Span, keys: int) -> KvCheck:
    """Holds if the range contains at most this many keys."""
    return KvCheck(KvField.KV_SPAN_COUNT, KvRelation.KV_AT_MOST, *bounds(span), keys, b"")


def unchanged_since(span: Span, revision: int) -> KvCheck:
    """Holds if no key in the range was put or deleted after `revision`, usually the revision of a page."""
    return KvCheck(KvField.KV_SPAN_CHANGE, KvRelation.KV_AT_MOST, *bounds(span), revision, b"")
