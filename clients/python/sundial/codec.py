"""Codecs, which convert the values of a namespace to and from bytes."""

import json as _json
import math
import reprlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, overload

from . import xdr as _xdr
from ._keys import to_bytes
from ._unknown_fields import UnknownFields

# Any float can be written with this many significant digits.
_FLOAT_DIGITS_MAX = 17


@dataclass(frozen=True)
class Codec[V]:
    """A pair of functions. `decode` rejects a value by raising any exception."""

    encode: Callable[[V], bytes]
    decode: Callable[[bytes], V]
    #: For a format other than JSON, names the fields of a stored value that `decode` ignores. An update that has read
    #: it cannot write it back. Without this function, an update keeps such fields of JSON objects.
    dropped_fields: Callable[[bytes], Sequence[str]] | None = None
    #: Lets an update remove those fields.
    drop_unknown: bool = field(default=False, kw_only=True)


BYTES: Codec[bytes] = Codec(to_bytes, bytes, drop_unknown=True)
#: Text in UTF-8.
TEXT: Codec[str] = Codec(str.encode, bytes.decode, drop_unknown=True)


@overload
def json() -> Codec[Any]: ...
@overload
def json[V](validate: Callable[[Any], V], *, drop_unknown: bool = False) -> Codec[V]: ...
def json(validate: Callable[[Any], Any] | None = None, *, drop_unknown: bool = False) -> Codec[Any]:
    """Stores values as JSON. `validate` receives each parsed value, and returns it or raises an exception.

    Writing a value that would be read back as a different value raises ValueError. An update keeps the stored
    fields that `validate` ignores, unless `drop_unknown` is set.
    """
    encode, decode = partial(_encode_json, validate), partial(_decode_json, validate)
    if validate is None or drop_unknown:
        return Codec(encode, decode, drop_unknown=True)
    return Codec(encode, decode, UnknownFields(partial(_rewrite_json, validate)))


def xdr[V](write: Callable[[_xdr.Writer, V], None], read: Callable[[_xdr.Reader], V]) -> Codec[V]:
    """Stores values in XDR, given the two functions that rpcgen-ts has generated for a type."""
    return Codec(partial(_xdr.encode, write), partial(_xdr.decode, read))


def _dump_json(value: object) -> bytes:
    text = _json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    # UTF-8 cannot encode a lone surrogate, which JavaScript may have stored. Python's escape for it is also JSON's.
    return text.encode(errors="backslashreplace")


def _rewrite_json(validate: Callable[[Any], object], data: bytes) -> bytes:
    return _dump_json(validate(_json.loads(data)))


def _encode_json(validate: Callable[[Any], object] | None, value: object) -> bytes:
    data = _dump_json(value)
    if (decoded := _decode_json(validate, data)) != value:
        raise ValueError(
            f"{reprlib.repr(value)} would be read back as {reprlib.repr(decoded)}; "
            "use lists, string keys, and values that the validator does not change"
        )
    return data


def _parse_float(literal: str) -> float:
    """Rejects a number that is too precise, too large or too small for a float (rule 17.2)."""
    number = float(literal)
    if len(literal) <= _FLOAT_DIGITS_MAX and 0 < abs(number) < math.inf:
        return number
    mantissa = literal.lower().partition("e")[0]
    digits = len(mantissa.replace(".", "").strip("-0"))
    if digits > _FLOAT_DIGITS_MAX or math.isinf(number) or (number == 0 and digits > 0):
        raise ValueError(
            f"the number {literal} would be rounded to {number}; store it as a string, or use another codec"
        )
    return number


def _reject_constant(literal: str) -> None:
    raise ValueError(f"{literal} is not valid JSON")


_JSON_DECODER = _json.JSONDecoder(parse_float=_parse_float, parse_constant=_reject_constant)


def _decode_json(validate: Callable[[Any], object] | None, data: bytes) -> object:
    value = _JSON_DECODER.decode(data.decode())
    return value if validate is None else validate(value)
