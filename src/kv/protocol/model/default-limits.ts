import { KV_HISTORY_BYTES, KV_QUOTA_BYTES } from "../../gen/kv.ts";

const GIB = 2 ** 30;

/** The limits until somebody sets others. A cluster that release 0.1.0 began has none. */
export const DEFAULT_LIMITS: ReadonlyMap<number, number> = new Map([
  [KV_HISTORY_BYTES, GIB],
  [KV_QUOTA_BYTES, 8 * GIB],
]);
