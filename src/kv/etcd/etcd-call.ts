import { Deadline } from "../platform/deadline.ts";

/** The deadline and state of one client call, shared by all the etcd requests that it needs. */
export class EtcdCall extends Deadline {
  /** The store's revision in etcd's latest response to this call, or 0 before the first response. */
  revision = 0;
  /** True if a write was sent and may have taken effect. */
  mayBeApplied = false;
}
