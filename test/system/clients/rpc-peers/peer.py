"""The servers and clients of the tests of Python's RPC runtime. peer.go has the same commands; see rpc-peers.ts."""

import dataclasses
import functools
import os
import queue
import sys
import threading
import time
from collections.abc import Callable

import calc
import gauntlet
import probe
import rstat
import twin

from sundial import oncrpc, xdr


def same[T](value: T, request: oncrpc.Request) -> T:
    return value


def wait_for_file(path: str) -> None:
    while not os.path.exists(path):
        time.sleep(0.002)


def wrapped(value: int, bits: int) -> int:
    """Converts a number to a signed type, as C does."""
    return (value + (1 << bits - 1)) % (1 << bits) - (1 << bits - 1)


class Twin:
    """The port of ../../interop/c/twin-server.c."""

    def __init__(self) -> None:
        self.counter = 0
        self.jobs: dict[int, twin.Job] = {}

    def next(self, request: oncrpc.Request) -> int:
        self.counter += 1
        return self.counter

    def slow_next(self, delay_ms: int, request: oncrpc.Request) -> None:
        before = self.counter
        time.sleep(delay_ms / 1000)
        self.counter = before + 1

    def hold(self, path: str, request: oncrpc.Request) -> int:
        wait_for_file(path)
        return self.next(request)

    def post(self, amount: int, request: oncrpc.Request) -> None:
        request.no_reply()
        self.counter += amount

    def put(self, job: twin.Job, request: oncrpc.Request) -> None:
        self.jobs[job.id % 16] = job

    def get(self, job_id: int, request: oncrpc.Request) -> twin.JobRes:
        if job_id % 16 not in self.jobs:
            return twin.JobRes(13)  # type: ignore[arg-type]
        return twin.JobRes(twin.TwinStat.TWIN_OK, self.jobs[job_id % 16])

    def convert(self, args: twin.Operands, request: oncrpc.Request) -> twin.Converted:
        left, right = args.left, args.right
        return twin.Converted(
            difference=(left - right) % 2**32,
            wide_difference=(left - right) % 2**64,
            product=wrapped(left * right, 32),
            quotient=int(left / right),
            short_sum=wrapped(left + right, 16),
            byte_sum=(left + right) % 256,
            common_bits=bool(left & right),
            negated=[-left % 2**32, -right % 2**32],
        )

    def hash(self, data: bytes, request: oncrpc.Request) -> int:
        value = 0
        for byte in data:
            value = (value * 31 + byte) & 0xFFFF_FFFF
        return value

    def service(self) -> oncrpc.Service:
        return twin.twin_v1_service(
            next=self.next,
            slow_next=self.slow_next,
            hold=self.hold,
            post=self.post,
            put=self.put,
            get=self.get,
            convert=self.convert,
            hash=self.hash,
        )


def whoami(request: oncrpc.Request) -> str:
    auth = request.credential
    claim = "none" if auth is None else f"{auth.machine} {auth.uid} {auth.gid} {list(auth.gids)}"
    return f"{request.transport} {request.peer[0]} {request.peer[1]} {request.xid} {claim}"


def refuse(way: int, request: oncrpc.Request) -> None:
    raise [
        oncrpc.Refusal("AUTH_TOOWEAK"),
        oncrpc.Refusal("AUTH_REJECTEDVERF"),
        oncrpc.Refusal("PROG_UNAVAIL"),
        oncrpc.Refusal("PROG_MISMATCH", (2, 4)),
        oncrpc.Refusal("GARBAGE_ARGS"),
        # The failure of a call to another server.
        oncrpc.RpcError("PROG_UNAVAIL"),
    ][way]


def hold(path: str, request: oncrpc.Request) -> None:
    print("holding", flush=True)
    wait_for_file(path)


def fail(when: int, request: oncrpc.Request) -> None:
    raise ValueError("as told")


def all_services() -> list[oncrpc.Service]:
    posted: list[int] = []

    def post(left: int, right: int, request: oncrpc.Request) -> None:
        request.no_reply()
        posted.append(left * right)

    return [
        Twin().service(),
        calc.calc_v1_service(add=lambda args, request: calc.CalcResult(True, args.left + args.right)),
        gauntlet.gauntlet_v2_service(
            scalars=same,
            bytes_=same,
            arrays=same,
            choice=same,
            flag=same,
            list_=same,
            tree=same,
            everything=same,
            fail=fail,
        ),
        gauntlet.gauntlet_v4_service(only=same),
        probe.echo_v3_service(data=same),
        probe.echo_v5_service(data=same),
        probe.probe_v1_service(
            whoami=whoami,
            refuse=refuse,
            zeros=lambda count, request: bytes(count),
            hold=hold,
            post=post,
            total=lambda request: sum(posted),
        ),
    ]


def print_ports(server: oncrpc.Server) -> None:
    print(*(address[1] if address else 0 for address in (server.tcp_address, server.udp_address)), flush=True)


def serve(options: dict[str, str]) -> None:
    host = options.get("host", "0.0.0.0")
    if not options.keys() - {"host"}:
        oncrpc.serve(all_services(), host=host, on_ready=print_ports)
        return
    limits = oncrpc.ServerLimits(
        record_bytes=int(options.get("record", 4 << 20)),
        buffered_bytes=int(options.get("buffered", 256 << 20)),
        connections=int(options.get("connections", 4096)),
        stall_timeout=int(options.get("stall-ms", 600_000)) / 1000,
        stop_timeout=int(options.get("stop-ms", 600_000)) / 1000,
    )
    oncrpc.serve(all_services(), host=host, decoding=xdr.STRICT, limits=limits, on_ready=print_ports)


def serve_as_in_c() -> None:
    decoding = dataclasses.replace(oncrpc.SERVER_DECODING, allow_unknown_enums=True, allow_trailing_bytes=True)
    oncrpc.serve(
        all_services(), replace_registration=True, duplicate_cache=False, decoding=decoding, on_ready=print_ports
    )


def serve_each_transport() -> None:
    ready: queue.SimpleQueue[oncrpc.Server] = queue.SimpleQueue()
    thread = threading.Thread(
        target=lambda: oncrpc.serve(all_services(), udp=False, replace_registration=True, on_ready=ready.put)
    )
    thread.start()
    first = ready.get()
    oncrpc.serve(all_services(), tcp=False, on_ready=print_ports)
    first.stop()
    thread.join()


def connect(
    protocol: str, address: str, prog: int, vers: int, decoding: xdr.DecodeOptions = xdr.STRICT
) -> oncrpc.Connection:
    if protocol == "tcp":
        return oncrpc.connect(address, prog, vers, timeout=100, decoding=decoding)
    return oncrpc.connect_udp(address, prog, vers, timeout=100, retransmit_after=0.05, decoding=decoding)


def print_outcome(call: Callable[[], object]) -> None:
    try:
        print(call())
    except oncrpc.RpcError as error:
        print(error)


def add(protocol: str, address: str) -> int | None:
    with connect(protocol, address, calc.CALC, calc.CALC_V1) as rpc:
        return calc.CalcV1Client(rpc).add(calc.CalcArgs(40, 2)).value


def read_boot_time(protocol: str, address: str) -> int:
    # Debian's server sends more than rstat.x describes.
    decoding = xdr.DecodeOptions(allow_trailing_bytes=True)
    with connect(protocol, address, rstat.RSTATPROG, rstat.RSTATVERS_TIME, decoding) as rpc:
        return rstat.RstatversTimeClient(rpc).stats().boottime.tv_sec


def batch(protocol: str, address: str) -> None:
    with connect(protocol, address, probe.PROBE, probe.PROBE_V1) as rpc:
        client = probe.ProbeV1Client(rpc)
        one_way = probe.ProbeV1Client(rpc.one_way())
        for number in range(10):
            one_way.post(number, 2)
        print_outcome(client.total)
        one_way.missing()
        print_outcome(client.total)
        print_outcome(client.total)
        # Nothing follows this call but the close.
        one_way.post(5, 2)


def add_after_timeout(address: str) -> int | None:
    with oncrpc.connect_udp(address, calc.CALC, calc.CALC_V1, timeout=100, retransmit_after=100) as rpc:
        client = calc.CalcV1Client(rpc)
        print_outcome(lambda: client.add(calc.CalcArgs(0, 0), timeout=0.5))
        return client.add(calc.CalcArgs(40, 2)).value


match sys.argv[1:]:
    case ["serve", *options]:
        serve(dict(option.split("=") for option in options))
    case ["serve-as-in-c"]:
        serve_as_in_c()
    case ["serve-each-transport"]:
        serve_each_transport()
    case ["add", protocol, *addresses]:
        for address in addresses:
            print_outcome(functools.partial(add, protocol, address))
    case ["boot-time", protocol, address]:
        print_outcome(lambda: read_boot_time(protocol, address))
    case ["batch", protocol, address]:
        batch(protocol, address)
    case ["add-after-timeout", address]:
        print(add_after_timeout(address))
