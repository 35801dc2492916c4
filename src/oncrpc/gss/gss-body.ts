import { decodeXdr, encodeXdr } from "../../xdr/index.ts";
import { AS_VIEWS } from "../../xdr/reader.ts";
import { RpcGssService, rpcGssIntegDataCodec, rpcGssPrivDataCodec } from "../gen/gss.ts";
import type { GssContext, GssProtection } from "../gss-context.ts";

const WORD_BYTES = 4;

export const SERVICES: Readonly<Record<GssProtection, RpcGssService>> = {
  none: RpcGssService.RPC_GSS_SVC_NONE,
  integrity: RpcGssService.RPC_GSS_SVC_INTEGRITY,
  privacy: RpcGssService.RPC_GSS_SVC_PRIVACY,
};

/** A number in network byte order, for signing. */
export function wordOf(value: number): Uint8Array {
  const bytes = new Uint8Array(WORD_BYTES);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}

/**
 * Signs or encrypts encoded arguments or results (RFC 2203 §5.3.2).
 * @returns the bytes to send instead of `body`
 */
export function sealBody(
  context: GssContext,
  protection: GssProtection,
  seqNum: number,
  body: Uint8Array,
): Uint8Array {
  if (protection === "none") return body;
  const numbered = new Uint8Array(WORD_BYTES + body.length);
  numbered.set(wordOf(seqNum));
  numbered.set(body, WORD_BYTES);
  if (protection === "privacy")
    return encodeXdr(rpcGssPrivDataCodec, { databodyPriv: context.wrap(numbered) });
  return encodeXdr(rpcGssIntegDataCodec, { databodyInteg: numbered, checksum: context.getMic(numbered) });
}

/**
 * Unwraps protected arguments or results.
 * @throws XdrError, or what `context` throws if verification fails, or Error if the body belongs to another
 *   call
 */
export function openBody(
  context: GssContext,
  protection: GssProtection,
  seqNum: number,
  sealed: Uint8Array,
): Uint8Array {
  if (protection === "none") return sealed;
  const numbered = protection === "privacy" ? decrypted(context, sealed) : verified(context, sealed);
  if (numbered.length < WORD_BYTES) throw new Error("there is no sequence number");
  const actual = new DataView(numbered.buffer, numbered.byteOffset).getUint32(0);
  if (actual !== seqNum) throw new Error(`it has the sequence number ${actual}, not ${seqNum}`);
  return numbered.subarray(WORD_BYTES);
}

function decrypted(context: GssContext, sealed: Uint8Array): Uint8Array {
  return context.unwrap(decodeXdr(rpcGssPrivDataCodec, sealed, AS_VIEWS).databodyPriv);
}

function verified(context: GssContext, sealed: Uint8Array): Uint8Array {
  const { databodyInteg, checksum } = decodeXdr(rpcGssIntegDataCodec, sealed, AS_VIEWS);
  context.verifyMic(databodyInteg, checksum);
  return databodyInteg;
}
