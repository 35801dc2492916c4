import { KV_OPS_MAX, type KvOp } from "../../gen/kv.ts";
import {
  countDeleted,
  deletionsOf,
  type KvDeleteRangeOptions,
  type KvKeysDeleted,
  type SendTransaction,
  sendForResults,
} from "./transaction.ts";

/** Deletes a range of any size, in as many transactions as it takes. */
export async function* deleteKeys(
  send: SendTransaction,
  range: KvDeleteRangeOptions,
): AsyncGenerator<KvKeysDeleted, void> {
  const [span, ...last] = deletionsOf(range) as [KvOp, ...KvOp[]];
  yield* deleteBatches(send, { ...span, number: KV_OPS_MAX });
  if (last.length === 0) return;
  const { revision, results } = await sendForResults(send, [{ checks: [], ops: last }]);
  if (countDeleted(results) > 0) yield { keys: countDeleted(results), revision };
}

async function* deleteBatches(send: SendTransaction, batch: KvOp): AsyncGenerator<KvKeysDeleted, void> {
  let isDone = false;
  while (!isDone) {
    const { revision, results } = await sendForResults(send, [{ checks: [], ops: [batch] }]);
    isDone = !results[0]!.more;
    yield { keys: countDeleted(results), revision };
  }
}
