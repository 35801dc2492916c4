import { allAtOnce, type Steps } from "../../../base/steps.ts";
import { decodeXdr } from "../../../xdr/index.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import type { HashKey } from "../store/index/key-hash.ts";
import type { KeyImage } from "../store/index/key-image.ts";
import { MvccStore } from "../store/mvcc-store.ts";
import { itemCodec } from "./section.ts";
import { Sections } from "./sections.ts";
import type { SessionLimits } from "./sessions.ts";
import { StateMachine } from "./state-machine.ts";

export interface StateLimits {
  /** What keys and their history may take in memory. Default: anything. */
  readonly indexBytes?: number;
  /** See `RecoveryOptions`. */
  readonly cacheBytes?: number;
  /** Fewer deleted keys are not looked for. Default: what is worth it. */
  readonly purgedMin?: number;
  /** See `KeyIndex`. */
  readonly hashKey?: HashKey;
  /** Others than all servers have, for simulations. */
  readonly sessions?: SessionLimits;
}

/**
 * The state machine as its last checkpoint left it.
 *
 * @param image  of the key index. Default: all records are read.
 * @throws StoreDamagedError, StoreTooLargeError
 */
export function openStateMachine(records: RecordStore, limits?: StateLimits, image?: KeyImage): StateMachine {
  return allAtOnce(openingStateMachine(records, limits, image));
}

/** The same in steps. */
export function* openingStateMachine(
  records: RecordStore,
  { indexBytes: indexLimitBytes, hashKey, purgedMin, cacheBytes, ...limits }: StateLimits = {},
  image?: KeyImage,
): Steps<StateMachine> {
  const store = yield* MvccStore.opening(records, { indexLimitBytes, hashKey, purgedMin, cacheBytes, image });
  const sections = new Sections(limits.sessions);
  sections.restore(
    store.recoveredSessions.map(({ id, state }) => [toLatin1(id), decodeXdr(itemCodec, state)]),
  );
  return new StateMachine(store, sections, store.recovered);
}
