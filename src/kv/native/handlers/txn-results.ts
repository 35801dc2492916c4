import { decodeXdr } from "../../../xdr/index.ts";
import { AS_VIEWS } from "../../../xdr/reader.ts";
import { type KvTxnResult, kvTxnArgsCodec } from "../../gen/kv.ts";
import type { LockedState } from "../state/lock-entries.ts";
import type { UnreadResult } from "../state/transactions.ts";
import { TxnResults } from "../state/txn-results.ts";
import type { Reader } from "../store/cold/disk-queue.ts";
import type { Searches } from "./searches.ts";

/**
 * Rebuilds a transaction's results from history, because it was retried, or because reading them while it was applied
 * would have delayed other writes. If that times out, the response has no results. Rejects with StoreDamagedError or
 * StoreUnreadableError.
 * @param reader  the connection whose turns at the disk are used
 */
export async function answerFromHistory(
  state: LockedState,
  searches: Searches,
  argBytes: Uint8Array,
  unread: UnreadResult,
  reader: Reader,
): Promise<KvTxnResult> {
  const { store } = state;
  const results = new TxnResults(state, decodeXdr(kvTxnArgsCodec, argBytes, AS_VIEWS), unread);
  if (results.revision >= store.oldestRevision) store.pastReaders.add(results);
  try {
    await searches.complete(results, reader);
  } finally {
    store.pastReaders.delete(results);
  }
  return results.result;
}
