"""Decodes 1,000 pairs with generated code and with xdrlib: decode.py ROUNDS REPEATS. Prints the CPU times in µs."""

import importlib
import json
import sys
import time
import timeit
import warnings

from client_job import RANGE_KEYS, key_at, value_at

from sundial import xdr
from sundial.gen import kv

# The standard library no longer has xdrlib, so requirements.txt installs its last version.
with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
    Unpacker = importlib.import_module("xdrlib").Unpacker

PAIRS = [kv.KvPair(key_at(number), value_at(number, 100), 70_000, 80_000 + number, 3) for number in range(RANGE_KEYS)]
MESSAGE = kv.KvRangeOk(PAIRS, True, 90_000)
DATA = xdr.encode(kv.write_kv_range_ok, MESSAGE)


def with_generated_code() -> kv.KvRangeOk:
    return xdr.decode(kv.read_kv_range_ok, DATA)


def with_xdrlib() -> kv.KvRangeOk:
    """Makes the same objects, but checks neither bounds nor padding."""
    u = Unpacker(DATA)
    pairs = [
        kv.KvPair(u.unpack_opaque(), u.unpack_opaque(), u.unpack_uhyper(), u.unpack_uhyper(), u.unpack_uhyper())
        for _ in range(u.unpack_uint())
    ]
    message = kv.KvRangeOk(pairs, u.unpack_bool(), u.unpack_uhyper())
    u.done()
    return message


def main(rounds: int, repeats: int) -> None:
    sides = {"sundial": with_generated_code, "peer": with_xdrlib}
    times: dict[str, list[float]] = {side: [] for side in sides}
    for side, decode in sides.items():
        if decode() != MESSAGE:
            raise ValueError(f"{side} has decoded a different message")
    for _ in range(rounds):
        for side, decode in sides.items():
            times[side].append(1e6 * timeit.timeit(decode, timer=time.process_time, number=repeats) / repeats)
    print(json.dumps(times))


main(*map(int, sys.argv[1:]))
