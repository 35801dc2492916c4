import { isLast, modRevisionOf } from "../../src/kv/native/store/change.ts";
import { MvccStore } from "../../src/kv/native/store/mvcc-store.ts";
import type { KeyChange, Pair } from "../../src/kv/protocol/model/pairs.ts";
import type { FinalStore } from "./histories/check-store.ts";
import { MemoryRecordStore } from "./memory-record-store.ts";
import { rangeOf } from "./store-calls.ts";

/** A store as its clients can read it: never as of the middle of a transaction. */
export interface ReadStore extends FinalStore {
  lastUpTo(revision: number): number;
}

/** A store to which everything happens that happens to those of a cluster, but that is never compacted. */
export class WholeHistory {
  readonly store: MvccStore = MvccStore.open(new MemoryRecordStore());

  /** Makes the changes that the store of a server has made since. Whether they are the right ones is known to the model. */
  follow(done: MvccStore): void {
    const { store } = this;
    let together: KeyChange[] = [];
    done.changes.scan(store.revision + 1, done.revision, (change) => {
      const value = change.keyVersion === 0 ? null : Uint8Array.from(change.value);
      together.push({ at: store.locate(Uint8Array.from(change.key)), value });
      if (!isLast(change)) return true;
      store.changeTogether(together);
      together = [];
      return true;
    });
  }

  get read(): ReadStore {
    const { store } = this;
    const lastUpTo = (revision: number): number => store.changes.lastUpTo(Math.min(revision, store.revision));
    return {
      revision: store.revision,
      lastUpTo,
      get: (key, revision) => store.get(key, lastUpTo(revision)),
      search: (query) => store.search({ ...query, revision: lastUpTo(query.revision) }),
    };
  }

  /** Tells for a key, and a revision in which clients see a change of it, the number that the store has for that change alone. */
  numbers(): (key: string, revision: number) => number {
    const numbers = new Map<string, number>();
    if (this.store.revision > 0)
      this.store.changes.scan(1, this.store.revision, (change) => {
        const name = `${Buffer.from(change.key).toString("latin1")} ${modRevisionOf(change)}`;
        if (change.together !== undefined) numbers.set(name, change.recordRevision);
        return true;
      });
    return (key, revision) => numbers.get(`${key} ${revision}`) ?? revision;
  }

  /** At which revision another store shows something else than this one, of those that can be read there; undefined: at none. */
  differsFrom(other: MvccStore): number | undefined {
    for (let revision = Math.max(1, other.oldestRevision); revision <= other.revision; revision++)
      if (contentOf(other, revision) !== contentOf(this.store, revision)) return revision;
    return undefined;
  }
}

function contentOf(store: MvccStore, revision: number): string {
  const none = new Uint8Array(0);
  const all = {
    start: none,
    end: none,
    limit: Number.POSITIVE_INFINITY,
    limitBytes: Number.POSITIVE_INFINITY,
  };
  const textOf = ({ key, modRevision, createRevision, keyVersion }: Pair): string =>
    `${Buffer.from(key).toString("latin1")} ${modRevision} ${createRevision} ${keyVersion}`;
  return rangeOf(store, { ...all, revision })
    .pairs.map(textOf)
    .join();
}
