import type { XdrWriter } from "../../xdr/index.ts";
import { AUTH_BODY_MAX, AuthFlavor, MsgType, RPC_VERSION } from "../gen/rpc.ts";

/*
 * A hand-written codec for call headers, which are on the hot path of clients and servers. It produces the same bytes
 * as the generated `rpcMsgCodec`; a property test checks that they agree.
 */

/** The byte offsets of the fields in a call header (RFC 5531 §9). */
const XID = 0;
const MTYPE = 4;
const RPCVERS = 8;
const PROG = 12;
const VERS = 16;
const PROC = 20;
const CRED = 24;

/**
 * Writes the header of a call; the arguments follow it.
 * @param credential  an encoded `opaque_auth`
 * @param sign  makes the verifier, see `CallCredential`. Default: AUTH_NONE
 */
export function encodeCallHeader(
  writer: XdrWriter,
  xid: number,
  procedure: { readonly prog: number; readonly vers: number; readonly proc: number },
  credential: Uint8Array,
  sign?: (header: Uint8Array) => Uint8Array,
): void {
  const start = writer.position;
  writer.uint32(xid);
  writer.uint32(MsgType.CALL);
  writer.uint32(RPC_VERSION);
  writer.uint32(procedure.prog);
  writer.uint32(procedure.vers);
  writer.uint32(procedure.proc);
  writer.encoded(credential);
  if (sign !== undefined) {
    writer.encoded(sign(writer.viewFrom(start)));
    return;
  }
  writer.uint32(AuthFlavor.AUTH_NONE);
  writer.uint32(0);
}

/** Whether a message is a call, as its mtype says. */
export function isCall(message: Uint8Array): boolean {
  return message.length >= RPCVERS && word(message, MTYPE) === MsgType.CALL;
}

/** The outcome of parsing a call header. */
export const CallStatus = {
  /** The header is valid. */
  OK: 0,
  /** The message is not a CALL, or ends before the procedure number. It cannot be answered. */
  NOT_A_CALL: 1,
  /** `rpcvers` is not 2; of the header only `xid` is known. */
  BAD_RPC_VERSION: 2,
  /** The credential is not an `opaque_auth`. */
  BAD_CREDENTIAL: 3,
  /** The verifier is not an `opaque_auth`. */
  BAD_VERIFIER: 4,
} as const;
export type CallStatus = (typeof CallStatus)[keyof typeof CallStatus];

/** A parsed call header. One instance is reused for many calls. Offsets count from the start of the message. */
export class CallHeader {
  xid = 0;
  prog = 0;
  vers = 0;
  proc = 0;
  credFlavor = 0;
  /** The start and end offsets of the body of the credential, without padding. */
  credStart = 0;
  credEnd = 0;
  /** Where the arguments begin. */
  argsStart = 0;

  /** Reads the call header in `message`, checking it in the order that RFC 5531 requires. */
  read(message: Uint8Array): CallStatus {
    if (message.length < PROG) return CallStatus.NOT_A_CALL;
    this.xid = word(message, XID) >>> 0;
    if (word(message, MTYPE) !== MsgType.CALL) return CallStatus.NOT_A_CALL;
    if (word(message, RPCVERS) !== RPC_VERSION) return CallStatus.BAD_RPC_VERSION;
    if (message.length < CRED) return CallStatus.NOT_A_CALL;
    this.prog = word(message, PROG) >>> 0;
    this.vers = word(message, VERS) >>> 0;
    this.proc = word(message, PROC) >>> 0;
    const verf = authEnd(message, CRED);
    if (verf < 0) return CallStatus.BAD_CREDENTIAL;
    this.credFlavor = word(message, CRED);
    this.credStart = CRED + 8;
    this.credEnd = this.credStart + word(message, CRED + 4);
    this.argsStart = authEnd(message, verf);
    return this.argsStart < 0 ? CallStatus.BAD_VERIFIER : CallStatus.OK;
  }
}

/** Returns the end offset of the `opaque_auth` at `start`, or −1 if it is truncated, too long or badly padded. */
function authEnd(message: Uint8Array, start: number): number {
  const bodyStart = start + 8;
  if (bodyStart > message.length) return -1;
  const length = word(message, start + 4);
  if (length < 0 || length > AUTH_BODY_MAX) return -1;
  const end = bodyStart + ((length + 3) & ~3);
  if (end > message.length) return -1;
  for (let at = bodyStart + length; at < end; at++) if (message[at] !== 0) return -1;
  return end;
}

function word(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}
