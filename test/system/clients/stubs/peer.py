"""Uses what rpcgen-ts generates for Python; see ../stubs.test.ts."""

import dataclasses
import importlib
import struct
import sys
from collections.abc import Callable, Iterator

import calc
import device as d
import gauntlet as g

from sundial import oncrpc, xdr


def leaves(value: object) -> Iterator[str]:
    if isinstance(value, str):
        value = value.encode("utf-8", "surrogateescape")
    if isinstance(value, (list, tuple)):
        for item in value:
            yield from leaves(item)
    elif dataclasses.is_dataclass(value):
        yield from leaves([getattr(value, field.name) for field in dataclasses.fields(value)])
    elif isinstance(value, bytes) and value:
        yield value.hex()
    elif isinstance(value, (int, float)) and value and value == value:
        yield struct.pack(">d", value).hex()


def codecs() -> None:
    for line in sys.stdin:
        name, data = line.rstrip("\n").split(" ")
        file, kind = name.split(".")
        module = importlib.import_module(file)
        try:
            value = xdr.decode(getattr(module, f"read_{kind}"), bytes.fromhex(data))
        except xdr.XdrError as error:
            print(error.code)
            continue
        try:
            print(xdr.encode(getattr(module, f"write_{kind}"), value).hex(), ",".join(leaves(value)))
        except xdr.XdrError as error:
            print(error.code)


def gauntlet(address: str) -> None:
    with oncrpc.connect(address, g.GAUNTLET, g.GAUNTLET_V2, credential=oncrpc.AuthSys(7, 8, [9], "peer")) as rpc:
        client = g.GauntletV2Client(rpc)
        client.null()
        entries = None
        for number in range(3_000):
            entries = g.GauntletEntry(number, entries)
        assert entries is not None
        echoed: g.GauntletEntry | None = client.list_(entries)
        total = 0
        while echoed is not None:
            total, echoed = total + echoed.id, echoed.next
        print(total, client.bytes_(g.GauntletBytes(b"abc", b"", "größe")).name)
        calls: list[Callable[[], object]] = [
            lambda: client.fail(0),
            lambda: g.GauntletV4Client(rpc).only(1),
            lambda: client.bytes_(g.GauntletBytes(b"abc", bytes(65), "")),
        ]
        for call in calls:
            try:
                print(call())
            except (oncrpc.RpcError, xdr.XdrError) as error:
                print(error.code)


def add(address: str) -> None:
    try:
        with oncrpc.connect(address, calc.CALC, calc.CALC_V1) as rpc:
            print(calc.CalcV1Client(rpc).add(calc.CalcArgs(40, 2)).value)
    except oncrpc.RpcError as error:
        print(error.code)


def device(address: str, timeout_ms: str, options: list[str]) -> None:
    decoding = xdr.DecodeOptions(
        allow_trailing_bytes="trailing" in options,
        allow_non_zero_padding="padding" in options,
        allow_unknown_enums="enums" in options,
    )
    after = 1 if "fragments" in options else None
    try:
        with oncrpc.connect(address, d.DEVICE, d.DEVICE_V1, decoding=decoding, last_fragment_after=after) as rpc:
            status = d.DeviceV1Client(rpc).query(timeout=int(timeout_ms) / 1000)
            print(str(status.is_on).lower(), int(status.state), status.name)
    except oncrpc.RpcError as error:
        print("error:", error)


match sys.argv[1:]:
    case ["codecs"]:
        codecs()
    case ["gauntlet", address]:
        gauntlet(address)
    case ["add", address]:
        add(address)
    case ["device", address, timeout_ms, *options]:
        device(address, timeout_ms, options)
