"""The loads of ../../clients.ts in Python. Prints one line of JSON."""

import importlib
import json
import re
import sys
import time
import timeit
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import sundial
from sundial import xdr
from sundial.gen import kv

KEYS, VALUE = 1000, bytes(range(256))


def load(store: str, address: str, operation: str, total: int) -> object:
    """A fifth as many calls go before those that are measured."""
    host, port = address.split(":")
    is_etcd = store == "etcd"
    client: Any = importlib.import_module("pyetcd").client(host, int(port)) if is_etcd else sundial.Client([address])

    def run(calls: int) -> int:
        moved = 0
        for number in range(calls):
            key = f"bench/{number % KEYS:08}"
            if operation == "put":
                client.put(key, VALUE)
                moved += len(VALUE)
            else:
                moved += len(client.get(key)[0] if is_etcd else client.get(key).value)
        return moved

    run(total // 5)
    began = time.perf_counter()
    return {"bytes": run(total), "seconds": time.perf_counter() - began}


def scan(address: str, limit: int) -> object:
    pairs = sum(1 for _ in sundial.Client([address]).scan(sundial.Span.prefix("scan/"), limit=limit))
    return {"pairs": pairs, "peakKib": int(re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[0])}


def decode() -> object:
    """Both sides make the same objects. xdrlib checks neither bounds nor padding."""
    warnings.simplefilter("ignore", DeprecationWarning)
    unpacker = importlib.import_module("xdrlib").Unpacker
    statuses = {int(status): status for status in kv.KvStatus}

    def header(u: Any) -> kv.KvHeader:  # noqa: ANN401
        return kv.KvHeader(u.unpack_uhyper(), u.unpack_uint(), u.unpack_uhyper(), u.unpack_uhyper())

    def pair(u: Any) -> kv.KvPair:  # noqa: ANN401
        return kv.KvPair(u.unpack_opaque(), u.unpack_opaque(), u.unpack_uhyper(), u.unpack_uhyper(), u.unpack_uhyper())

    def get_res(data: bytes) -> object:
        u = unpacker(data)
        res = kv.KvGetRes(header(u), kv.KvGetResult(statuses[u.unpack_enum()], pair(u)))
        u.done()
        return res

    def range_ok(data: bytes) -> object:
        u = unpacker(data)
        ok = kv.KvRangeOk([pair(u) for _ in range(u.unpack_uint())], u.unpack_bool(), u.unpack_uhyper())
        u.done()
        return ok

    def numbers(data: bytes) -> object:
        u = unpacker(data)
        ok = kv.KvLeaseRenewOk(u.unpack_array(u.unpack_uint))
        u.done()
        return ok

    def compare(value: object, name: str, theirs: Callable[[bytes], object], count: int) -> object:
        data, read = xdr.encode(getattr(kv, f"write_{name}"), value), getattr(kv, f"read_{name}")
        assert xdr.decode(read, data) == theirs(data) == value
        sides = {"sundial": lambda: xdr.decode(read, data), "peer": lambda: theirs(data)}
        rounds = [{side: count / timeit.timeit(one, number=count) for side, one in sides.items()} for _ in range(9)]
        return {side: [one[side] for one in rounds] for side in sides}

    one = kv.KvPair(b"bench/00000001", VALUE, 70_000, 80_000, 3)
    res = kv.KvGetRes(kv.KvHeader(2**50, 1, 2, 80_000), kv.KvGetResult(kv.KvStatus.KV_OK, one))
    return {
        "a get of 256 bytes": compare(res, "kv_get_res", get_res, 20_000),
        "a range of 1,000 pairs": compare(kv.KvRangeOk([one] * 1000, True, 9), "kv_range_ok", range_ok, 40),
        "1,000 ints": compare(kv.KvLeaseRenewOk(list(range(1000))), "kv_lease_renew_ok", numbers, 400),
    }


match sys.argv[1:]:
    case ["decode"]:
        print(json.dumps(decode()))
    case ["scan", address, limit]:
        print(json.dumps(scan(address, int(limit))))
    case [store, operation, address, total]:
        print(json.dumps(load(store, address, operation, int(total))))
