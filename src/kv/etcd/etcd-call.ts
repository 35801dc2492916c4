import { Deadline } from "../platform/deadline.ts";
import type { ResultClaim } from "./result-budget.ts";

/** The deadline and state of one client call, shared by all the etcd requests that it needs. */
export class EtcdCall extends Deadline {
  /** The store's revision in etcd's latest response to this call, or 0 before the first response. */
  revision = 0;
  /** True if a write was sent and may have taken effect. */
  mayBeApplied = false;
  /** The room for the call's results, or undefined if the call reads no data and never waits for room. */
  claim: ResultClaim | undefined;
}
