import { KV_HISTORY_BYTES, KV_QUOTA_BYTES } from "../../gen/kv.ts";

const GIB = 2 ** 30;

/** The defaults of the cluster-wide limits. They do not apply to a cluster that release 0.1.0 created. */
export const DEFAULT_LIMITS: ReadonlyMap<number, number> = new Map([
  [KV_HISTORY_BYTES, GIB],
  [KV_QUOTA_BYTES, 8 * GIB],
]);
