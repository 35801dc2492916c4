import { encodeXdr, voidCodec, XdrReader, XdrWriter } from "../../xdr/index.ts";
import { RpcProtocolError } from "../errors.ts";
import { AuthFlavor, MsgType, type OpaqueAuth, opaqueAuthCodec, RPC_VERSION } from "../gen/rpc.ts";
import { encodeCallHeader } from "../message/call-header.ts";
import { AUTH_NONE } from "../message/credential.ts";
import { beginRecord, endRecord } from "../message/record-writer.ts";
import { decodeReply, replyXid } from "../message/reply.ts";

/*
 * The question whether a server has TLS, and its answer (RFC 9289 §4.1): a call of procedure 0 with a
 * credential of the flavor AUTH_TLS, and a reply with a verifier that says STARTTLS. The handshake follows on
 * the same connection.
 */

/** The verifier of a server that is ready for TLS. */
export const STARTTLS: OpaqueAuth = { flavor: AuthFlavor.AUTH_NONE, body: Buffer.from("STARTTLS", "ascii") };

const AUTH_TLS = encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.AUTH_TLS, body: new Uint8Array(0) });

/** The words of a call, each four bytes, that make it a probe (RFC 5531 §9). */
const PROBE_WORDS: readonly (readonly [at: number, value: number])[] = [
  [4, MsgType.CALL],
  [8, RPC_VERSION],
  [20, 0],
  [24, AuthFlavor.AUTH_TLS],
];
const CREDENTIAL_END = 32;

/** Whether a message asks for TLS. The dispatcher decides whether it does so properly. */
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

/** What the two calls below are for; they do nothing in any program (RFC 5531 §12.1). */
interface ProgramVersion {
  readonly prog: number;
  readonly vers: number;
}

/** The record that asks for TLS. */
export function encodeTlsProbe(xid: number, program: ProgramVersion): Uint8Array {
  return encodeCall(xid, program, AUTH_TLS);
}

/** The record of a call of procedure 0. */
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
 * Whether the reply to a probe says that TLS may begin. It may say so and PROG_UNAVAIL at once (RFC 9289
 * §4.1).
 *
 * @returns undefined: it does; else why not
 * @throws RpcProtocolError when `record` is not a reply to the probe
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
