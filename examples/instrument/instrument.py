"""A simulated power supply that speaks VXI-11. With rpcbind running, PyVISA finds it as TCPIP::127.0.0.1::INSTR.

pip install clients/python pyvisa pyvisa-py
python3 examples/instrument/instrument.py
python3 -c 'import pyvisa; print(pyvisa.ResourceManager("@py").open_resource("TCPIP::127.0.0.1::INSTR").query("*IDN?"))'
"""

import itertools
from dataclasses import dataclass

from gen import vxi11
from gen.vxi11 import DeviceError

from sundial import oncrpc


@dataclass
class Link:
    command: bytes = b""
    response: bytes = b""


links: dict[int, Link] = {}
link_ids = itertools.count(1)
settings = {b"*IDN": b"Sundial,Simulated supply,0,1.0", b"VOLT": b"0"}


def execute(command: bytes) -> bytes:
    """Executes a query such as "VOLT?", or a setting such as "VOLT 1.5". Returns the response."""
    name, _, value = command.strip().upper().partition(b" ")
    if name == b"VOLT":
        settings[name] = value
    elif name.endswith(b"?") and name[:-1] in settings:
        return settings[name[:-1]] + b"\n"
    return b""


def create_link(args: vxi11.LinkArgs, request: oncrpc.Request) -> vxi11.LinkResult:
    lid = next(link_ids)
    links[lid] = Link()
    return vxi11.LinkResult(DeviceError.NO_ERROR, lid, abort_port=0, max_recv_size=1024)


def write(args: vxi11.WriteArgs, request: oncrpc.Request) -> vxi11.WriteResult:
    link = links.get(args.lid)
    if link is None:
        return vxi11.WriteResult(DeviceError.INVALID_LINK, 0)
    link.command += args.data
    if args.flags & vxi11.FLAG_END:
        link.response = execute(link.command)
        link.command = b""
    return vxi11.WriteResult(DeviceError.NO_ERROR, len(args.data))


def read(args: vxi11.ReadArgs, request: oncrpc.Request) -> vxi11.ReadResult:
    link = links.get(args.lid)
    if link is None:
        return vxi11.ReadResult(DeviceError.INVALID_LINK, 0, b"")
    if not link.response:
        return vxi11.ReadResult(DeviceError.IO_TIMEOUT, 0, b"")
    data = link.response[: args.request_size]
    link.response = link.response[args.request_size :]
    return vxi11.ReadResult(DeviceError.NO_ERROR, vxi11.REASON_COUNT if link.response else vxi11.REASON_END, data)


def destroy_link(lid: int, request: oncrpc.Request) -> DeviceError:
    return DeviceError.INVALID_LINK if links.pop(lid, None) is None else DeviceError.NO_ERROR


service = vxi11.device_core_v1_service(
    create_link=create_link, device_write=write, device_read=read, destroy_link=destroy_link
)
oncrpc.serve([service], host="127.0.0.1", on_ready=lambda server: print("ready", flush=True))
