import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import { AcceptStat } from "../../oncrpc/gen/rpc.ts";

/** Answers KV_PUT_SERIES as an older server does, so that a client needs only one fallback. */
export function refuseSeries(): never {
  throw new CallRefusal("KV_PUT_SERIES needs a native cluster at feature level 17", {
    acceptStat: AcceptStat.PROC_UNAVAIL,
  });
}
