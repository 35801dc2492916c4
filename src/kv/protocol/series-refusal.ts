import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import { AcceptStat } from "../../oncrpc/gen/rpc.ts";

/** Answers KV_PUT_SERIES with PROC_UNAVAIL on a gateway, or below level 17. The client then sends the puts one by one. */
export function refuseSeries(): never {
  throw new CallRefusal("KV_PUT_SERIES needs a native cluster at feature level 17", {
    acceptStat: AcceptStat.PROC_UNAVAIL,
  });
}
