/** A store whose next pass takes several commits, and removes both new records and survivors of an earlier pass. */
import * as assert from "uvu/assert";
import type { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { contentOf, StoreModel } from "../store-model.ts";

const KEYS = 3_500;
const FIRST_COMPACTION = 3_000;
export const COMPACTED = 7_700;
export const REVISION = 8_000;
const CHECKPOINT_CHANGES = 500;

const model = new StoreModel();
const living = new Set<string>();
const random = seededRandom(1);
while (model.revision < REVISION) {
  const key = `key ${Math.floor(random() * KEYS)}`;
  const isDeletion = random() < 0.95 && living.delete(key);
  if (!isDeletion) living.add(key);
  model.changes.push({ key, value: isDeletion ? null : `value ${model.revision}` });
}

export const KEY_COUNT: number = living.size;
/** The records that remain when the history has been cleaned and purged. */
export const FINAL_RECORDS: number = (() => {
  const changedLater = new Set(model.changes.slice(COMPACTED).map(({ key }) => key));
  const last = new Map(model.changes.slice(0, COMPACTED).map(({ key, value }) => [key, value]));
  return (
    [...last].filter(([key, value]) => value !== null || changedLater.has(key)).length + REVISION - COMPACTED
  );
})();
const READ_AT = [COMPACTED, REVISION];
const EXPECTED = READ_AT.map((revision) => model.at(revision));

export function checkpoint(store: MvccStore): Promise<void> {
  return store.checkpoint({ logId: 3, appliedIndex: store.revision, appliedTerm: 2, logTimeMs: 1 }, []);
}

export async function writeUpTo(store: MvccStore, revision: number): Promise<void> {
  while (store.revision < revision) {
    model.applyNext(store);
    if (store.revision % CHECKPOINT_CHANGES === 0) await checkpoint(store);
  }
}

export async function age(store: MvccStore): Promise<void> {
  await writeUpTo(store, FIRST_COMPACTION);
  store.compact(FIRST_COMPACTION);
  await writeUpTo(store, REVISION);
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  store.compact(COMPACTED);
  await checkpoint(store);
}

/** Takes a step of cleaning or purging, and returns false if none was left. */
export async function step({ reclaimer }: MvccStore): Promise<boolean> {
  if (reclaimer.isToBeCleaned) await reclaimer.clean();
  else if (reclaimer.isToBePurged(REVISION)) await reclaimer.purge(REVISION);
  else return false;
  return true;
}

export function assertContent(store: MvccStore): void {
  assert.equal(contentOf(store, READ_AT), EXPECTED);
}
