import { decodeXdr } from "../../../xdr/index.ts";
import { type KvTxnResult, kvTxnArgsCodec } from "../../gen/kv.ts";
import type { LockedState } from "../state/lock-entries.ts";
import type { UnreadResult } from "../state/transactions.ts";
import { TxnResults } from "../state/txn-results.ts";
import { APPLYING } from "../store/cold/disk-queue.ts";
import type { Searches } from "./searches.ts";

/** The reader for all retried transactions, which take their turns at the disk like one connection. */
const RETRIES = Symbol("retries");

/**
 * Rebuilds a transaction's results from history, because it was retried or reads too much to do so while it is applied.
 * If that times out, the response has no results. Rejects with StoreDamagedError if the store is damaged.
 */
export async function answerFromHistory(
  state: LockedState,
  searches: Searches,
  argBytes: Uint8Array,
  unread: UnreadResult,
): Promise<KvTxnResult> {
  const results = new TxnResults(state, decodeXdr(kvTxnArgsCodec, argBytes), unread);
  await searches.complete(results, unread.isFirst ? APPLYING : RETRIES);
  return results.result;
}
