import { allAtOnce, type Steps } from "../../../base/steps.ts";
import { decodeXdr } from "../../../xdr/index.ts";
import { AS_VIEWS } from "../../../xdr/reader.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { HashKey } from "../../record-format/key-hash.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import type { KeyImage } from "../store/index/key-image.ts";
import { MvccStore } from "../store/mvcc-store.ts";
import { itemCodec } from "./section.ts";
import { Sections } from "./sections.ts";
import type { SessionLimits } from "./sessions.ts";
import { StateMachine } from "./state-machine.ts";

export interface StateLimits {
  /** The memory limit for the index of keys and their history. Default: unlimited. */
  readonly indexBytes?: number;
  /** The size of the record cache. See `RecoveryOptions`. */
  readonly cacheBytes?: number;
  /** The minimum number of deleted keys that justifies a scan to purge them. Default: chosen by the store. */
  readonly purgedMin?: number;
  /** The key for the index's hash function. See `KeyIndex`. */
  readonly hashKey?: HashKey;
  /** Overrides the standard limits of the session table, for simulations. */
  readonly sessions?: SessionLimits;
}

/**
 * Loads the state machine from its last checkpoint.
 * @param image a saved copy of the key index. Without it, the index is rebuilt from all records.
 * @throws StoreDamagedError, StoreTooLargeError
 */
export function openStateMachine(records: RecordStore, limits?: StateLimits, image?: KeyImage): StateMachine {
  return allAtOnce(openingStateMachine(records, limits, image));
}

/** Like `openStateMachine`, but yields between steps so that the caller can do other work. */
export function* openingStateMachine(
  records: RecordStore,
  { indexBytes: indexLimitBytes, hashKey, purgedMin, cacheBytes, ...limits }: StateLimits = {},
  image?: KeyImage,
): Steps<StateMachine> {
  const store = yield* MvccStore.opening(records, { indexLimitBytes, hashKey, purgedMin, cacheBytes, image });
  const sections = new Sections(limits.sessions);
  sections.restore(
    store.recoveredStateItems
      .splice(0)
      .map(({ id, state }) => [toLatin1(id), decodeXdr(itemCodec, state, AS_VIEWS)]),
  );
  return new StateMachine(store, sections, store.recovered);
}
