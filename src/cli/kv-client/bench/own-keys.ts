/** Keeps `bench put` from replacing data, and from leaving its own behind. */
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { quoteData } from "../data-text.ts";
import { type LoadPlan, loadKey } from "./load.ts";

const KEYS_PER_DELETION = 10_000;

/** @throws CommandFailure USAGE if the store has a key among those of the plan */
export async function requireUnusedKeys(kv: KvClient, plan: LoadPlan): Promise<void> {
  const { pairs } = await kv.range({ ...spanOf(plan, 0, plan.keySpace), limit: 1 });
  if (pairs[0] === undefined) return;
  throw new CommandFailure(
    ExitCode.USAGE,
    `the benchmark would replace or delete keys that exist, such as ${quoteData(pairs[0].key, false)}; delete them, or add --overwrite`,
  );
}

export async function deleteKeys(kv: KvClient, plan: LoadPlan): Promise<void> {
  for (let first = 0; first < Math.min(plan.total, plan.keySpace); first += KEYS_PER_DELETION)
    await kv.deleteRange(spanOf(plan, first, KEYS_PER_DELETION));
}

/** Returns the range of up to `count` keys that the plan writes, from the key with the number `first`. */
function spanOf(
  { total, keySpace, keySize }: LoadPlan,
  first: number,
  count: number,
): { start: string; end: string } {
  const last = Math.min(first + count, total, keySpace) - 1;
  return { start: loadKey(first, keySize), end: `${loadKey(last, keySize)}\0` };
}
