/** The budgets of bulk changes. */
import { assertPolicy } from "../../../base/assert-policy.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../../gen/kv.ts";

/** The most steps in one transaction of a change in batches. */
export const BATCH_STEPS: number = KV_OPS_MAX / 2;
/** A batch is sent when it has reached this size. */
export const BATCH_BYTES: number = 512 << 10;
/** The number of batches in flight while they are fast. */
export const CONCURRENT_BATCHES = 4;
/** If a batch takes longer than this, batches are sent one at a time, so that they do not time out on a slow link. */
export const FAST_BATCH_MS = 750;
/** A plan's steps move to a temporary file whenever they have reached this size. */
export const PLAN_MEMORY_BYTES: number = 4 << 20;

assertPolicy(KV_ITEM_MAX < PLAN_MEMORY_BYTES, "an atomic change needs no temporary file");
