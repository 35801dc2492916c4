"""The credential that clients send and servers read."""

import os
import socket
from collections.abc import Sequence
from dataclasses import dataclass

from .. import _rpc_messages as messages
from .. import xdr


@dataclass(frozen=True)
class AuthSys:
    """The credential AUTH_SYS (RFC 5531, appendix A)."""

    uid: int
    gid: int
    gids: Sequence[int] = ()
    machine: str = ""

    @staticmethod
    def of_process() -> AuthSys:
        return AuthSys(os.geteuid(), os.getegid(), os.getgroups()[:16], socket.gethostname())

    def encode(self) -> bytes:
        body, w = xdr.Writer(), xdr.Writer()
        body.uint32(0)
        body.string(self.machine, 255, "machine")
        body.uint32(self.uid)
        body.uint32(self.gid)
        for gid in body.array(list(self.gids), 16, "gids"):
            body.uint32(gid)
        w.uint32(1)
        w.opaque(bytes(body.data), messages.AUTH_BYTES_MAX, "credential")
        return bytes(w.data)


def read_auth_sys(body: xdr.Reader) -> AuthSys:
    body.uint32()  # the stamp
    machine = body.string(255, "machine")
    uid = body.uint32()
    gid = body.uint32()
    gids = tuple(body.uint32() for _ in range(body.count(16, 4, "gids")))
    return AuthSys(uid, gid, gids, machine)
