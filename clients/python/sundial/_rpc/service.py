"""The types that generated dispatch tables and handlers use."""

import inspect
import struct
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

from .. import xdr
from .auth_sys import AuthSys

#: A function that takes a procedure's arguments and then the `Request`, and returns the result.
Handler = Callable[..., Any]

# RFC 5531 §9. An accepted reply has an empty verifier.
_ACCEPTED = (0, 0, 0)
_AUTH_ERROR = (1, 1)
_STATUS_WORDS = {
    "PROG_UNAVAIL": (*_ACCEPTED, 1),
    "PROG_MISMATCH": (*_ACCEPTED, 2),
    "PROC_UNAVAIL": (*_ACCEPTED, 3),
    "GARBAGE_ARGS": (*_ACCEPTED, 4),
    "SYSTEM_ERR": (*_ACCEPTED, 5),
    "RPC_MISMATCH": (1, 0),
    "AUTH_BADCRED": (*_AUTH_ERROR, 1),
    "AUTH_REJECTEDCRED": (*_AUTH_ERROR, 2),
    "AUTH_BADVERF": (*_AUTH_ERROR, 3),
    "AUTH_REJECTEDVERF": (*_AUTH_ERROR, 4),
    "AUTH_TOOWEAK": (*_AUTH_ERROR, 5),
    "AUTH_INVALIDRESP": (*_AUTH_ERROR, 6),
    "AUTH_FAILED": (*_AUTH_ERROR, 7),
}


class Refusal(Exception):
    """Raised by a handler to reply with a status of RFC 5531 §9, such as "AUTH_TOOWEAK" or "PROC_UNAVAIL".

    PROG_MISMATCH and RPC_MISMATCH also need the lowest and the highest supported version.
    """

    def __init__(self, code: str, versions: tuple[int, int] | None = None) -> None:
        if code not in _STATUS_WORDS:
            raise ValueError(f"code must be one of {', '.join(_STATUS_WORDS)}; got {code!r}")
        if code.endswith("_MISMATCH") != (versions is not None):
            raise ValueError(f"versions must be given for a mismatch, and only then; got {versions!r} for {code}")
        super().__init__(code, versions)
        self.code = code
        words = (*_STATUS_WORDS[code], *(versions or ()))
        #: The reply after its xid and message type.
        self._body = struct.pack(f">{len(words)}I", *words)


@dataclass(slots=True)
class Request:
    """Describes the call that a handler is executing."""

    transport: Literal["tcp", "udp"]
    #: The caller's IP address and port.
    peer: tuple[str, int]
    xid: int
    #: The identity that the caller claims, or None for AUTH_NONE. Nothing verifies it.
    credential: AuthSys | None
    is_one_way: bool = False

    def no_reply(self) -> None:
        """Marks the call as one-way. No reply is sent, whatever the handler returns or raises."""
        self.is_one_way = True


@dataclass(frozen=True, slots=True)
class Procedure:
    """One row of a dispatch table."""

    name: str
    read_args: Callable[[xdr.Reader], tuple[Any, ...]]
    write_result: Callable[[xdr.Writer, Any], None]
    handler: Handler | None


class Service:
    """The dispatch table of one version of a program. Generated functions such as `calc_v1_service` create it."""

    def __init__(self, name: str, prog: int, vers: int) -> None:
        self.name = name
        self.prog = prog
        self.vers = vers
        self.procedures: dict[int, Procedure] = {}
        # Procedure 0 serves for pings, and needs no handler (RFC 5531 §12.1).
        self.handle(0, f"{name}_NULL", lambda r: (), lambda w, v: None, lambda request: None)

    def handle(
        self,
        number: int,
        name: str,
        read_args: Callable[[xdr.Reader], tuple[Any, ...]],
        write_result: Callable[[xdr.Writer, Any], None],
        handler: Handler | None,
    ) -> None:
        """Sets a procedure. Without a handler, it is answered PROC_UNAVAIL."""
        if handler is not None and (not callable(handler) or inspect.iscoroutinefunction(handler)):
            raise TypeError(f"the handler of {name} must be a plain function; got {handler!r}")
        self.procedures[number] = Procedure(name, read_args, write_result, handler)
