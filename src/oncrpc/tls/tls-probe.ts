import { encodeXdr, voidCodec, XdrReader, XdrWriter } from "../../xdr/index.ts";
import { RpcProtocolError } from "../errors.ts";
import { AuthFlavor, MsgType, type OpaqueAuth, opaqueAuthCodec, RPC_VERSION } from "../gen/rpc.ts";
import { encodeCallHeader } from "../message/call-header.ts";
import { AUTH_NONE } from "../message/credential.ts";
import { beginRecord, endRecord } from "../message/record-writer.ts";
import { decodeReply, replyXid } from "../message/reply.ts";

/*
 * The AUTH_TLS probe, with which a client requests TLS (RFC 9289 §4.1). It is a call of procedure 0 with an AUTH_TLS
 * credential. A server that supports TLS replies with the verifier STARTTLS, and the handshake follows on the same
 * connection.
 */

/** The verifier of a server that is ready for TLS. */
export const STARTTLS: OpaqueAuth = { flavor: AuthFlavor.AUTH_NONE, body: Buffer.from("STARTTLS", "ascii") };

const AUTH_TLS = encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.AUTH_TLS, body: new Uint8Array(0) });

/** The offsets and values of the call header fields (RFC 5531 §9) that identify an AUTH_TLS probe. */
const PROBE_WORDS: readonly (readonly [at: number, value: number])[] = [
  [4, MsgType.CALL],
  [8, RPC_VERSION],
  [20, 0],
  [24, AuthFlavor.AUTH_TLS],
];
const CREDENTIAL_END = 32;

/** Whether a message is an AUTH_TLS probe. The dispatcher validates the rest of the message. */
export function isTlsProbe(message: Uint8Array): boolean {
  if (message.length < CREDENTIAL_END || message[27] !== AuthFlavor.AUTH_TLS) return false;
  return PROBE_WORDS.every(
    ([at, value]) => message[at + 3] === value && (message[at]! | message[at + 1]! | message[at + 2]!) === 0,
  );
}

/** Whether the verifier of a call, whose credential has no body, is AUTH_NONE without a body. */
export function hasEmptyVerifier(message: Uint8Array): boolean {
  return message.subarray(CREDENTIAL_END, CREDENTIAL_END + 8).every((byte) => byte === 0);
}

/** The program version to which a probe or null call is addressed. Procedure 0 never has an effect (RFC 5531 §12.1). */
interface ProgramVersion {
  readonly prog: number;
  readonly vers: number;
}

/** Encodes an AUTH_TLS probe as a record. */
export function encodeTlsProbe(xid: number, program: ProgramVersion): Uint8Array {
  return encodeCall(xid, program, AUTH_TLS);
}

/** Encodes a call of procedure 0 as a record. */
export function encodeNullCall(xid: number, program: ProgramVersion): Uint8Array {
  return encodeCall(xid, program, encodeXdr(opaqueAuthCodec, AUTH_NONE));
}

function encodeCall(xid: number, { prog, vers }: ProgramVersion, credential: Uint8Array): Uint8Array {
  const writer = new XdrWriter();
  const start = beginRecord(writer);
  encodeCallHeader(writer, xid, { prog, vers, proc: 0 }, credential);
  endRecord(writer, start);
  return writer.copy();
}

/**
 * Checks the reply to an AUTH_TLS probe. Even a PROG_UNAVAIL reply can offer TLS (RFC 9289 §4.1).
 *
 * @returns the reason why TLS is unavailable, or undefined if the handshake may start
 * @throws RpcProtocolError if `record` is not a reply to the probe
 */
export function refusalOfTls(record: Uint8Array, xid: number): string | undefined {
  if (replyXid(record) !== xid)
    throw new RpcProtocolError("BAD_MESSAGE", "the message is not the reply to the AUTH_TLS probe");
  let verifier: OpaqueAuth | undefined;
  const watch = {
    onVerifier: (seen: OpaqueAuth): void => {
      verifier = seen;
    },
  };
  let reason = "it treated the AUTH_TLS probe as an ordinary call";
  try {
    decodeReply(new XdrReader(record), record, { name: "AUTH_TLS probe", result: voidCodec }, watch);
  } catch (error) {
    if (error instanceof RpcProtocolError) throw error;
    reason = (error as Error).message;
  }
  return verifier !== undefined && isStartTls(verifier) ? undefined : reason;
}

function isStartTls({ flavor, body }: OpaqueAuth): boolean {
  return flavor === STARTTLS.flavor && Buffer.compare(body, STARTTLS.body) === 0;
}
