import type { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import type { Pair } from "../../../src/kv/protocol/model/pairs.ts";
import { rangeOf } from "../store-calls.ts";
import { type HistoryEvent, isWrite, type RangeEvent, type SeenPair, type WriteEvent } from "./event.ts";
import { shortValue } from "./recorder.ts";

/** What the store of a server says in the end: the order in which everything happened. */
export interface FinalStore {
  readonly revision: number;
  get(key: Uint8Array, revision: number): Pair | undefined;
  search: MvccStore["search"];
}

/**
 * Holds a history against the store that it has led to, which still has all of its past: each answer is what the store shows
 * at the revision that it names, and what was refused is nowhere.
 *
 * @param events  in which no value was put twice
 * @returns what is wrong
 */
export function checkStore(events: readonly HistoryEvent[], store: FinalStore): string[] {
  const made = revisionsOfValues(
    events.filter(isWrite).map(({ key }) => key),
    store,
  );
  return events.flatMap((event) => {
    const isTrue = isWrite(event) ? wasDone(event, store, made) : wasThere(event, store);
    return isTrue ? [] : [`the store in the end knows nothing of this: ${JSON.stringify(event)}`];
  });
}

/** At which revisions the store shows each value, by `key=value`. */
export function revisionsOfValues(keys: Iterable<string>, store: FinalStore): Map<string, number[]> {
  const made = new Map<string, number[]>();
  for (const key of new Set(keys)) {
    for (let revision = store.revision; revision > 0; revision--) {
      const pair = store.get(Buffer.from(key), revision);
      if (pair === undefined) continue;
      revision = pair.modRevision;
      const name = `${key}=${shortValue(pair.value)}`;
      made.set(name, [revision, ...(made.get(name) ?? [])]);
    }
  }
  return made;
}

function wasDone(event: WriteEvent, store: FinalStore, made: ReadonlyMap<string, number[]>): boolean {
  const { key, outcome } = event;
  const revisions = event.op === "put" ? (made.get(`${key}=${event.value}`) ?? []) : [];
  switch (outcome.kind) {
    case "ok": {
      if (event.op === "put") return revisions.join() === `${outcome.revision}`;
      const before = outcome.revision === 1 ? undefined : store.get(Buffer.from(key), outcome.revision - 1);
      const after = store.get(Buffer.from(key), outcome.revision);
      return after === undefined && before?.modRevision === outcome.prevRevision;
    }
    case "unknown":
      return revisions.length <= 1;
    default:
      return revisions.length === 0;
  }
}

function wasThere(event: Exclude<HistoryEvent, WriteEvent>, store: FinalStore): boolean {
  if (event.outcome.kind === "future") return event.at !== undefined;
  if (event.outcome.kind === "failed") return true;
  const revision = event.at ?? event.outcome.revision;
  if (revision === undefined) return true;
  if (event.op === "range") return isSame(event.outcome.pairs, pairsAt(revision, event, store));
  const pair = revision === 0 ? undefined : store.get(Buffer.from(event.key), revision);
  return isSame(event.outcome.pair === null ? [] : [event.outcome.pair], pair === undefined ? [] : [pair]);
}

/** As many as the answer had; one more where it said that there are none. */
function pairsAt(revision: number, { start, end, outcome }: RangeEvent, store: FinalStore): readonly Pair[] {
  // Revision 0 has nothing; to the store it would mean "now".
  if (outcome.kind !== "ok" || revision === 0) return [];
  const limit = outcome.pairs.length + (outcome.more ? 0 : 1);
  const bounds = { start: Buffer.from(start), end: Buffer.from(end) };
  return rangeOf(store, { ...bounds, limit, limitBytes: Number.POSITIVE_INFINITY, revision }).pairs;
}

function isSame(seen: readonly SeenPair[], pairs: readonly Pair[]): boolean {
  return (
    seen.length === pairs.length &&
    seen.every(({ key, value, modRevision, createRevision, keyVersion }, at) => {
      const pair = pairs[at]!;
      return (
        key === Buffer.from(pair.key).toString("latin1") &&
        value === shortValue(pair.value) &&
        modRevision === pair.modRevision &&
        createRevision === pair.createRevision &&
        keyVersion === pair.keyVersion
      );
    })
  );
}
