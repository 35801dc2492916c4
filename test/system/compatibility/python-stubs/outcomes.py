"""Prints what the stubs of sample.x make of seeded values and of damaged input; see ../python-stubs.test.ts."""

import functools
import random
import sys
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import sample as s

from sundial import xdr

ROUNDS = 4
LENIENT = xdr.DecodeOptions(allow_non_zero_padding=True, allow_trailing_bytes=True, allow_unknown_enums=True)

chance = random.Random(int(sys.argv[1]))


def integer(bits: int, *, signed: bool) -> int:
    low = -(2 ** (bits - 1)) if signed else 0
    return chance.choice([0, low, low + 2**bits - 1, low + chance.getrandbits(bits)])


def blob() -> bytes:
    return chance.randbytes(chance.randrange(10))


def text() -> str:
    return "".join(chance.choices("aé\0\udcff", k=chance.randrange(4)))


def some[T](make: Callable[[], T]) -> list[T]:
    return [make() for _ in range(chance.randrange(4))]


int32 = functools.partial(integer, 32, signed=True)
uint32 = functools.partial(integer, 32, signed=False)
int64 = functools.partial(integer, 64, signed=True)
uint64 = functools.partial(integer, 64, signed=False)


def values() -> dict[str, object]:
    def item() -> s.EndsInNumber:
        return s.EndsInNumber(blob(), text(), uint64(), int32())

    real = chance.random
    numbers = s.Numbers(int32(), uint32(), int64(), uint64(), real(), real())
    full = s.EndsInBytes(int32(), uint64(), text(), blob())
    return {
        "numbers": numbers,
        "ends_in_number": item(),
        "ends_in_bytes": full,
        "arrays": s.Arrays(some(int32), [uint32(), uint32()], some(int64), some(uint64), some(real), [real()]),
        "page": s.Page(some(item), s.Content(s.Kind.FULL, full), chance.choice([numbers, None]), b"abc", True),
    }


def variants(data: bytes) -> Iterator[bytes]:
    """Yields the data, the data with a tail, each prefix, and the data with each byte changed."""
    yield data
    yield data + bytes(4)
    for at in range(len(data)):
        yield data[:at]
        yield data[:at] + bytes([(data[at] + chance.choice([1, 2, 4, 128, 255])) % 256]) + data[at + 1 :]


def outcome(work: Callable[..., object], *args: object) -> str:
    try:
        return ascii(work(*args))
    except xdr.XdrError as error:
        return f"{error.code} {error}"


def print_decodings() -> None:
    for _ in range(ROUNDS):
        for name, value in values().items():
            for data in variants(xdr.encode(getattr(s, f"write_{name}"), value)):
                for options in (xdr.STRICT, LENIENT):
                    print(name, data.hex(), outcome(xdr.decode, getattr(s, f"read_{name}"), data, options))


def print_unusual_encodings() -> None:
    numbers: list[Any] = [-1, 2**31, 2**32, 2**64, 1e300, True, "1", None]
    for field in "abcdef":
        for number in numbers:
            arrays = s.Arrays([0, 0], [0, 0], [0, 0], [0, 0], [0, 0], [0])
            getattr(arrays, field)[-1] = number
            print(field, outcome(xdr.encode, s.write_arrays, arrays))
    for data in (bytes(10), bytearray(b"abc"), memoryview(b"abcde"), memoryview(bytes(8)).cast("I")):
        print(outcome(xdr.encode, s.write_blob, data))


if sys.argv[2:] == ["plain"]:
    # Each shortcut starts by allocating its result.
    with mock.patch.object(xdr, "allocate", side_effect=xdr.ShortcutMiss) as allocate:
        print_decodings()
    assert allocate.called
else:
    print_decodings()
print_unusual_encodings()
