import { decodeXdr } from "../../../xdr/index.ts";
import { type KvTxnResult, kvTxnArgsCodec } from "../../gen/kv.ts";
import { Replay } from "../state/replay.ts";
import type { UnreadResult } from "../state/transactions.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Searches } from "./searches.ts";

/**
 * The answer to a transaction that was sent again, or reads much. Where its results cannot be found in time, it has none.
 * @throws StoreDamagedError (the promise)
 */
export async function answerByReplay(
  store: MvccStore,
  searches: Searches,
  argBytes: Uint8Array,
  unread: UnreadResult,
): Promise<KvTxnResult> {
  const replay = new Replay(store, decodeXdr(kvTxnArgsCodec, argBytes), unread);
  await searches.complete(replay);
  return replay.result;
}
