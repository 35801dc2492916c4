import type { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { Pair } from "../../../../src/kv/protocol/model/pairs.ts";
import { recordBytes } from "../../../../src/kv/record-format/record-codec.ts";
import { deleteKey, type RangeQuery, rangeOf } from "../../../support/store-calls.ts";

/** One change: a value, or null for a removal. */
export interface Change {
  readonly key: string;
  readonly value: string | null;
  /** So many changes of the same transaction come behind it. Default: none. */
  readonly behind?: number;
}

export interface ModelPair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly keyVersion: number;
}

export function bytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

export function text(data: Uint8Array): string {
  return Buffer.from(data).toString("latin1");
}

export function readable(pair: Pair | undefined): ModelPair | undefined {
  return pair === undefined ? undefined : { ...pair, key: text(pair.key), value: text(pair.value) };
}

/** The store as simply as can be: the list of all changes, replayed for each question. */
export class StoreModel {
  readonly changes: Change[];

  constructor(changes: readonly Change[] = []) {
    this.changes = [...changes];
  }

  get revision(): number {
    return this.changes.length;
  }

  put(key: string, value: string): void {
    this.changes.push({ key, value });
  }

  /** False when there is no such key; then nothing changes. */
  delete(key: string): boolean {
    const exists = this.at(0).some((pair) => pair.key === key);
    if (exists) this.changes.push({ key, value: null });
    return exists;
  }

  /** Changes several keys at once. */
  transact(changes: readonly Change[]): void {
    changes.forEach((change, at) => {
      this.changes.push({ ...change, behind: changes.length - at - 1 });
    });
  }

  /** The latest revision up to this one that clients can see. */
  lastUpTo(revision: number): number {
    let last = revision;
    while (last > 0 && (this.changes[last - 1]!.behind ?? 0) > 0) last -= 1;
    return last;
  }

  /** What the records of the keys that exist take. */
  get liveBytes(): number {
    const living = new Map<string, number>();
    this.changes.forEach(({ key, value, behind = 0 }, at) => {
      const isTogether = behind > 0 || (this.changes[at - 1]?.behind ?? 0) > 0;
      if (value === null) living.delete(key);
      else living.set(key, recordBytes(key.length, value.length, isTogether));
    });
    return [...living.values()].reduce((sum, size) => sum + size, 0);
  }

  /** Does to a store what comes behind its revision: one change, or a transaction. */
  applyNext(store: MvccStore): void {
    const first = store.revision;
    const { behind = 0 } = this.changes[first]!;
    const changes = this.changes.slice(first, first + behind + 1);
    const [{ key, value } = { key: "", value: null }] = changes;
    if (changes.length > 1)
      store.changeTogether(
        changes.map((one) => ({
          at: store.locate(bytes(one.key)),
          value: one.value === null ? null : bytes(one.value),
        })),
      );
    else if (value === null) deleteKey(store, bytes(key));
    else store.put(bytes(key), bytes(value));
  }

  /** All pairs as of `revision` (0: now), in the order of their bytes. */
  at(revision: number): ModelPair[] {
    const pairs = new Map<string, ModelPair>();
    const end = revision === 0 ? this.changes.length : revision;
    this.changes.slice(0, end).forEach(({ key, value, behind = 0 }, at) => {
      const before = pairs.get(key);
      const modRevision = at + 1 + behind;
      if (value === null) {
        pairs.delete(key);
      } else {
        const createRevision = before?.createRevision ?? modRevision;
        pairs.set(key, {
          key,
          value,
          createRevision,
          modRevision,
          keyVersion: (before?.keyVersion ?? 0) + 1,
        });
      }
    });
    return [...pairs.values()].sort((a, b) => Buffer.compare(bytes(a.key), bytes(b.key)));
  }
}

/** Everything that can be read from the store, at all revisions that `revisions` names. */
export function contentOf(store: MvccStore, revisions: readonly number[] = [0]): (ModelPair | undefined)[][] {
  return revisions.map((revision) => rangeOf(store, everything(revision)).pairs.map(readable));
}

export function everything(revision: number = 0): RangeQuery {
  return range("", "", revision);
}

export function range(
  start: string,
  end: string,
  revision: number = 0,
  limit: number = 1_000_000,
  limitBytes: number = Number.POSITIVE_INFINITY,
): RangeQuery {
  return { start: bytes(start), end: bytes(end), revision, limit, limitBytes };
}
