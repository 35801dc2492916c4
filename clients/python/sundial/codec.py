"""Codecs, which convert the values of a namespace to and from bytes."""

from __future__ import annotations

import json as _json
import reprlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, Generic, TypeVar, overload

from . import xdr as _xdr
from ._keys import to_bytes

V = TypeVar("V")


@dataclass(frozen=True)
class Codec(Generic[V]):
    """A pair of functions. `decode` rejects a value by raising any exception."""

    encode: Callable[[V], bytes]
    decode: Callable[[bytes], V]


BYTES: Codec[bytes] = Codec(to_bytes, bytes)
#: Text in UTF-8.
TEXT: Codec[str] = Codec(str.encode, bytes.decode)


@overload
def json() -> Codec[Any]: ...
@overload
def json(validate: Callable[[Any], V]) -> Codec[V]: ...
def json(validate: Callable[[Any], Any] | None = None) -> Codec[Any]:
    """Stores values as JSON. `validate` receives each parsed value, and returns it or raises an exception.

    Writing a value that would be read back as a different value raises ValueError.
    """
    return Codec(partial(_encode_json, validate), partial(_decode_json, validate))


def xdr(write: Callable[[_xdr.Writer, V], None], read: Callable[[_xdr.Reader], V]) -> Codec[V]:
    """Stores values in XDR, given the two functions that rpcgen-ts has generated for a type."""
    return Codec(partial(_xdr.encode, write), partial(_xdr.decode, read))


def _encode_json(validate: Callable[[Any], object] | None, value: object) -> bytes:
    data = _json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()
    if (decoded := _decode_json(validate, data)) != value:
        raise ValueError(
            f"{reprlib.repr(value)} would be read back as {reprlib.repr(decoded)}; "
            "use lists, string keys, and values that the validator does not change"
        )
    return data


def _decode_json(validate: Callable[[Any], object] | None, data: bytes) -> object:
    value = _json.loads(data)
    return value if validate is None else validate(value)
