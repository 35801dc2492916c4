"""Keeps the fields that an update's codec does not know, when the update replaces or moves a value (rule 17.3)."""

import re
from collections.abc import Collection
from functools import partial
from typing import Any

from .._errors import DecodeError
from .._keys import to_bytes
from .._unknown_fields import UnknownFields, with_unknown_fields
from ..codec import Codec

_NAMES_MAX = 10
_JSON_CONTAINER = re.compile(rb"\s*[{[]")


def keeping_fields(codec: Codec[Any], key: bytes, stored: bytes, data: bytes) -> bytes:
    """Returns `data` with the fields of `stored` that the codec does not know, or raises DecodeError."""
    result = _merge(codec, stored, data)
    if isinstance(result, bytes):
        return result
    raise DecodeError(
        f"the value of {key!r} cannot be decoded: the update would drop the fields {', '.join(result[:_NAMES_MAX])}; "
        "keep them in the type or validator. If it converts them, or they should be removed, "
        "pass drop_unknown=True to the codec"
    )


def with_moved_fields(codec: Codec[Any], deleted: Collection[bytes], created: dict[bytes, bytes]) -> dict[bytes, bytes]:
    """Gives each new key the unknown fields of the deleted value that reads the same.

    `created` has the puts that replace no value which the update has read. Returns those that are moves.
    """
    if all(_has_no_unknown_fields(codec, stored) for stored in deleted):
        return {}
    sources: dict[bytes | None, set[bytes]] = {}
    for stored in deleted:
        sources.setdefault(_reading_of(codec, stored), set()).add(stored)
    sources.pop(None, None)
    moved = {}
    for key, data in created.items():
        results = {keeping_fields(codec, key, stored, data) for stored in sources.get(_reading_of(codec, data), ())}
        if len(results) > 1:
            raise DecodeError(
                f"the value of {key!r} cannot be decoded: the update has deleted several such values, "
                "whose unknown fields differ; move each in an update of its own"
            )
        if results:
            moved[key] = results.pop()
    return moved


def _merge(codec: Codec[Any], stored: bytes, data: bytes) -> bytes | list[str]:
    if codec.drop_unknown:
        return data
    if codec.dropped_fields is not None and not isinstance(codec.dropped_fields, UnknownFields):
        try:
            return list(codec.dropped_fields(stored)) or data
        except Exception:
            # The callback could not decode the value either, and replaces it on purpose.
            return data
    if not _JSON_CONTAINER.match(stored):
        return data
    return with_unknown_fields(stored, data, partial(_rewrite, codec))


def _has_no_unknown_fields(codec: Codec[Any], stored: bytes) -> bool:
    """Whether that is certain without a search."""
    if codec.drop_unknown or not isinstance(codec.dropped_fields, UnknownFields | None):
        return _merge(codec, stored, stored) is stored
    return not _JSON_CONTAINER.match(stored) or _reading_of(codec, stored) == stored


def _rewrite(codec: Codec[Any], data: bytes) -> bytes:
    if isinstance(codec.dropped_fields, UnknownFields):
        return codec.dropped_fields.rewrite(data)
    return to_bytes(codec.encode(codec.decode(data)))


def _reading_of(codec: Codec[Any], data: bytes) -> bytes | None:
    """Returns the bytes that the codec writes back for a value, or None if it rejects the value."""
    try:
        return _rewrite(codec, data)
    except Exception:
        return None
