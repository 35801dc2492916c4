"""spec.x in Python. implementations.ts describes the commands."""

import asyncio
import contextlib
import dataclasses
import os
import sys
import time
from typing import Any

import spec

from sundial import oncrpc

own_data: dict[str, list[object]] = {}


class Counter:
    value = 0

    def add(self, amount: int, request: oncrpc.Request) -> int:
        self.value += amount
        return self.value

    def post(self, amount: int, request: oncrpc.Request) -> None:
        request.no_reply()
        self.value += amount

    def nap(self, ms: int, request: oncrpc.Request) -> None:
        time.sleep(ms / 1000)
        self.value += 1

    def hold(self, path: str, request: oncrpc.Request) -> int:
        print("holding", flush=True)
        while not os.path.exists(path):
            time.sleep(0.002)
        return self.value


def fail(way: int, request: oncrpc.Request) -> bytes:
    if way == 1:
        return bytes(5)
    raise {
        0: oncrpc.Refusal("AUTH_TOOWEAK"),
        2: ValueError("as told"),
        3: oncrpc.RpcError("PROG_UNAVAIL"),
        4: asyncio.CancelledError(),
        5: GeneratorExit(),
        6: SystemExit(3),
    }[way]


def open_files(count: int, request: oncrpc.Request) -> None:
    with contextlib.ExitStack() as files:
        for _ in range(count):
            files.enter_context(open(os.devnull))


def work(job: spec.Job, request: oncrpc.Request) -> int:
    time.sleep(0.02)
    return len(job.data)


def print_ports(server: oncrpc.Server) -> None:
    print(*(address[1] for address in (server.tcp_address, server.udp_address) if address), flush=True)


def serve(options: dict[str, int]) -> None:
    counter = Counter()
    service = spec.spec_v1_service(
        size=lambda data, request: len(data),
        fail=fail,
        zeros=lambda count, request: bytes(count),
        hold=counter.hold,
        add=counter.add,
        post=counter.post,
        nap=counter.nap,
        work=work,
        open=open_files,
        tree=lambda tree, request: tree,
        color=lambda color, request: color,
        negate=lambda number, request: spec.Quota(-number),
    )
    default = oncrpc.ServerLimits()
    limits = oncrpc.ServerLimits(
        record_bytes=options.get("record", default.record_bytes),
        buffered_bytes=options.get("buffered", default.buffered_bytes),
        connections=options.get("connections", default.connections),
        stall_timeout=options.get("stallMs", 0) / 1000 or default.stall_timeout,
        stop_timeout=options.get("stopMs", 0) / 1000 or default.stop_timeout,
    )
    decoding = oncrpc.SERVER_DECODING
    if "depth" in options:
        decoding = dataclasses.replace(decoding, depth_limit=options["depth"])
    if "lenient" in options:
        decoding = dataclasses.replace(decoding, allow_unknown_enums=True, allow_trailing_bytes=True)
    if "recursion" in options:
        sys.setrecursionlimit(options["recursion"])
    own_data.update((f"item/{n}", [n, f"{n:150}"]) for n in range(2400 * options.get("heapMib", 0)))
    register = options.get("register") != 0
    # The benchmarks also run this program on the latest release, which lacks these parameters.
    newer: dict[str, Any] = {}
    if options.get("replace") == 1:
        newer["replace_registration"] = True
    if options.get("cache") == 0:
        newer["duplicate_cache"] = False
    oncrpc.serve(
        [service], host="127.0.0.1", register=register, decoding=decoding, limits=limits, on_ready=print_ports, **newer
    )


def send(port: str, path: str) -> None:
    with oncrpc.connect(f"127.0.0.1:{port}", spec.SPEC, spec.SPEC_V1) as rpc:
        client = spec.SpecV1Client(rpc.one_way())
        client.hold(path)
        for _ in range(1000):
            client.add(1)
        print("closing", flush=True)


def notify(port: str) -> None:
    with oncrpc.connect(f"127.0.0.1:{port}", spec.SPEC, spec.SPEC_V1) as rpc:
        while input() == "post":
            spec.SpecV1Client(rpc.one_way()).post(1)
            print("posted", flush=True)


match sys.argv[1:]:
    case ["serve", *options]:
        serve({name: int(value) for name, value in (option.split("=") for option in options)})
    case ["send", port, path]:
        send(port, path)
    case ["notify", port]:
        notify(port)
