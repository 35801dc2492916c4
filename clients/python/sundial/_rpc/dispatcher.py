"""Turns a call into its reply, on any transport."""

import struct
from collections.abc import Iterable
from typing import Literal

from .. import _rpc_messages as messages
from .. import xdr
from .._sockets import format_address
from .auth_sys import AuthSys, read_auth_sys
from .limits import ClientWarnings, log
from .message_room import LARGE_BYTES
from .reply_writer import LargeReplyWriter
from .service import Procedure, Refusal, Request, Service

_RPC_VERSION = 2
_AUTH_NONE, _AUTH_SYS = 0, 1
_CALL = 0
# A call begins with its xid, the message type, the RPC version, the program, the version and the procedure.
_HEADER = struct.Struct(">6I")
_RPC_VERSION_END = 12
_CREDENTIAL_AT = _HEADER.size
# An empty credential and an empty verifier.
_ANONYMOUS = bytes(16)
_ANONYMOUS_END = _CREDENTIAL_AT + len(_ANONYMOUS)
# Room for the record mark, the xid and the message type. For a success, four zero words follow.
_REPLY = struct.Struct(">4xII")
_SUCCESS = struct.Struct(">4xII16x")
MARK_BYTES = 4
# The part of a call that has its program, version and procedure.
_PROCEDURE = slice(12, 24)

#: A reply, after room for a record mark. One that ends with a large value has that value as a separate part.
Reply = bytearray | tuple[bytearray, list[bytes]]


class BadStream(Exception):
    """The input is not RPC, or exceeds a limit, so it cannot be answered."""


class Abandoned(BaseException):
    """Interrupts a handler that keeps the server from stopping."""


class Dispatcher:
    """Checks a call's header in the order of RFC 5531 §9, decodes its arguments and runs its handler."""

    def __init__(self, services: Iterable[Service], decoding: xdr.DecodeOptions, warnings: ClientWarnings) -> None:
        self._decoding = decoding
        self._warnings = warnings
        #: The name of the procedure whose handler is running.
        self.running: str | None = None
        #: The size of the largest reply of each procedure that has had a large one.
        self._largest_replies: dict[bytes, int] = {}
        self.services: dict[tuple[int, int], Service] = {}
        for service in services:
            if (service.prog, service.vers) in self.services:
                raise ValueError(f"{service.name}: program {service.prog} version {service.vers} is served twice")
            self.services[service.prog, service.vers] = service

    def largest_reply_to(self, call: bytes) -> int:
        """Returns 0 if no reply of the called procedure has been large. The size of the next one cannot be known."""
        return self._largest_replies.get(call[_PROCEDURE], 0)

    def dispatch(
        self, message: bytes, transport: Literal["tcp", "udp"], peer: tuple[str, int], reply_limit: int
    ) -> Reply | None:
        """Returns the reply, or None for a one-way call. Raises BadStream."""
        size = len(message)
        xid, message_type, rpc_version, prog, vers, proc = _HEADER.unpack_from(message.ljust(_CREDENTIAL_AT))
        # Another version of RPC may have a shorter header.
        if message_type != _CALL or size < (_CREDENTIAL_AT if rpc_version == _RPC_VERSION else _RPC_VERSION_END):
            raise BadStream("the message is not a call")
        request = Request(transport, peer, xid, None)
        try:
            if rpc_version != _RPC_VERSION:
                raise Refusal("RPC_MISMATCH", (_RPC_VERSION, _RPC_VERSION))
            args = xdr.Reader(message, self._decoding)
            if message[_CREDENTIAL_AT:_ANONYMOUS_END] == _ANONYMOUS:
                args.at = _ANONYMOUS_END
            else:
                request.credential, args.at = _authenticate(message)
            service = self.services.get((prog, vers))
            if service is None:
                raise self._refuse_version(prog)
            procedure = service.procedures.get(proc)
            if procedure is None:
                raise Refusal("PROC_UNAVAIL")
            return self._execute(procedure, args, request, reply_limit)
        except Refusal as refusal:
            return None if request.is_one_way else bytearray(_REPLY.pack(xid, messages.REPLY) + refusal._body)

    def _refuse_version(self, prog: int) -> Refusal:
        versions = [vers for served, vers in self.services if served == prog]
        return Refusal("PROG_MISMATCH", (min(versions), max(versions))) if versions else Refusal("PROG_UNAVAIL")

    def _execute(self, procedure: Procedure, args: xdr.Reader, request: Request, reply_limit: int) -> Reply | None:
        if procedure.handler is None:
            self._warnings.warn("%s has no handler, but %s called it", procedure.name, format_address(*request.peer))
            raise Refusal("PROC_UNAVAIL")
        try:
            try:
                values = procedure.read_args(args)
                args.finish()
            except xdr.XdrError as error:
                caller = format_address(*request.peer)
                self._warnings.warn("cannot decode the arguments of %s from %s: %s", procedure.name, caller, error)
                raise Refusal("GARBAGE_ARGS") from None
            try:
                self.running = procedure.name
                result = procedure.handler(*values, request)
            finally:
                self.running = None
            if request.is_one_way:
                return None
            largest = self._largest_replies.get(args.data[_PROCEDURE], 0) if self._largest_replies else 0
            reply = LargeReplyWriter() if largest else xdr.Writer()
            reply.allow_unknown_enums = self._decoding.allow_unknown_enums
            reply.data += _SUCCESS.pack(request.xid, messages.REPLY)
            procedure.write_result(reply, result)
            encoded: Reply
            if type(reply) is LargeReplyWriter and reply.tail:
                encoded = (reply.head, reply.tail)
                size = len(reply.head) + sum(map(len, reply.tail))
            else:
                encoded = reply.data
                size = len(encoded)
            if size - MARK_BYTES > reply_limit:
                raise ValueError(
                    f"the reply has {size - MARK_BYTES} bytes; the limit is {reply_limit} (see ServerLimits)"
                )
            if size > LARGE_BYTES:
                self._largest_replies[args.data[_PROCEDURE]] = max(size, largest)
            return encoded
        except Refusal, Abandoned, SystemExit, KeyboardInterrupt:
            raise
        except BaseException:
            # Some failures are no Exception, such as asyncio's CancelledError.
            log.exception("%s failed for a call from %s", procedure.name, format_address(*request.peer))
            raise Refusal("SYSTEM_ERR") from None


def _authenticate(message: bytes) -> tuple[AuthSys | None, int]:
    """Returns the call's credential, and the offset of its arguments."""
    r = xdr.Reader(message)
    r.at = _CREDENTIAL_AT
    flavor, body = _read_auth(r, "AUTH_BADCRED")
    _read_auth(r, "AUTH_BADVERF")
    if flavor == _AUTH_NONE:
        return None, r.at
    if flavor != _AUTH_SYS:
        raise Refusal("AUTH_REJECTEDCRED")
    try:
        return xdr.decode(read_auth_sys, body), r.at
    except xdr.XdrError:
        raise Refusal("AUTH_BADCRED") from None


def _read_auth(r: xdr.Reader, code_if_malformed: str) -> tuple[int, bytes]:
    try:
        return r.uint32(), r.opaque(messages.AUTH_BYTES_MAX, "opaque_auth")
    except xdr.XdrError:
        raise Refusal(code_if_malformed) from None
