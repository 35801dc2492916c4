import type { XdrWriter } from "../../xdr/index.ts";
import { AcceptStat, AuthFlavor, MsgType, type OpaqueAuth, opaqueAuthCodec, ReplyStat } from "../gen/rpc.ts";

/*
 * A hand-written codec for the most common reply header: MSG_ACCEPTED, an empty verifier and SUCCESS. It is on the hot
 * path of clients and servers. It produces the same bytes as `rpcMsgCodec`, which handles the other replies; a property
 * test checks that they agree.
 */

/** Bytes of the header: xid, REPLY, MSG_ACCEPTED, verifier (flavor and length 0), SUCCESS. */
export const SUCCESS_HEADER_BYTES = 24;

/** Writes the header; the results follow it. */
export function encodeSuccessHeader(writer: XdrWriter, xid: number): void {
  writer.uint32(xid);
  writer.uint32(MsgType.REPLY);
  writer.uint32(ReplyStat.MSG_ACCEPTED);
  writer.uint32(AuthFlavor.AUTH_NONE);
  writer.uint32(0);
  writer.uint32(AcceptStat.SUCCESS);
}

/** Writes the header of a reply with a non-empty verifier. */
export function encodeVerifiedHeader(writer: XdrWriter, xid: number, verifier: OpaqueAuth): void {
  writer.uint32(xid);
  writer.uint32(MsgType.REPLY);
  writer.uint32(ReplyStat.MSG_ACCEPTED);
  opaqueAuthCodec.encode(writer, verifier);
  writer.uint32(AcceptStat.SUCCESS);
}

/** Whether `message` begins with the header of a successful reply with an empty verifier. */
export function hasSuccessHeader(message: Uint8Array): boolean {
  if (message.length < SUCCESS_HEADER_BYTES) return false;
  // Check that the message type (byte 7) is REPLY, and that every other header byte after the xid is zero.
  if (message[7] !== MsgType.REPLY || (message[4]! | message[5]! | message[6]!) !== 0) return false;
  for (let at = 8; at < SUCCESS_HEADER_BYTES; at += 4)
    if ((message[at]! | message[at + 1]! | message[at + 2]! | message[at + 3]!) !== 0) return false;
  return true;
}
