import {
  type AcceptedReplyData,
  AcceptStat,
  type AuthStat,
  type RejectedReply,
  RejectStat,
} from "../gen/rpc.ts";
import { encodeDenial, encodeFailure } from "../message/refusal.ts";
import type { CallOrigin, ServedCall } from "./call-origin.ts";
import type { RefusedWith } from "./call-refusal.ts";

/** The fields of a call that are needed to send an error reply. */
type Repliable = Pick<ServedCall, "origin" | "xid" | "verifier">;

/** Replies with the status from a handler's `CallRefusal`. */
export function refuse(call: Repliable, refusedWith: RefusedWith): void {
  if ("authStat" in refusedWith) denyAuth(call.xid, refusedWith.authStat, call.origin);
  else if ("mismatchInfo" in refusedWith)
    fail(call, { stat: AcceptStat.PROG_MISMATCH, mismatch: refusedWith.mismatchInfo });
  else fail(call, { stat: refusedWith.acceptStat });
}

/** Sends a MSG_ACCEPTED reply with an error status. */
export function fail({ origin, xid, verifier }: Repliable, failure: AcceptedReplyData): void {
  const start = origin.beginReply();
  encodeFailure(origin.writer, xid, failure, verifier);
  origin.endReply(start);
}

export function denyAuth(xid: number, authError: AuthStat, origin: CallOrigin): void {
  denyWith(xid, { stat: RejectStat.AUTH_ERROR, authError }, origin);
}

export function denyWith(xid: number, denial: RejectedReply, origin: CallOrigin): void {
  const start = origin.beginReply();
  encodeDenial(origin.writer, xid, denial);
  origin.endReply(start);
}
