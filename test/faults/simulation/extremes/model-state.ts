/** The state of the plain model: sorted maps that are copied for nothing, so that all of its past can be kept. */
import sortedBtree from "sorted-btree";
import { KV_OPS_MAX, type KvPair, type KvRight, type KvStatus } from "../../../../src/kv/gen/kv.ts";
import { StoreLeaseKind } from "../../../../src/kv/gen/store.ts";

const BTree: typeof sortedBtree.default = sortedBtree.default;
/** Bytes are latin1 strings here, which have the same order. */
export type Sorted<Value> = InstanceType<typeof BTree<string, Value>>;

export const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
export const bytes = (latin1: string): Buffer => Buffer.from(latin1, "latin1");

export interface Pair extends KvPair {
  /** The name of its lease, see `leaseName`. */
  readonly lease: string | undefined;
}

export interface Lease {
  readonly kind: StoreLeaseKind;
  readonly ttlMs: number;
  readonly deadlineMs: number;
}

/** A lease and the place of a lock can have the same id. */
export function leaseName(id: Uint8Array, isPlace: boolean = false): string {
  return `${isPlace ? "p" : "l"}${text(id)}`;
}

export function isLockEntry({ lease }: Pair): boolean {
  return lease?.startsWith("p") === true;
}

export interface State {
  revision: number;
  /** The oldest revision that can be read; 0: all can. */
  oldest: number;
  pairs: Sorted<Pair>;
  /** When each key that does not exist was deleted. */
  deleted: Sorted<number>;
  leases: Sorted<Lease>;
  rights: readonly KvRight[];
  rightsVersion: number;
  settings: ReadonlyMap<number, number>;
}

export function emptyState(): State {
  const trees = {
    pairs: new BTree<string, Pair>(),
    deleted: new BTree<string, number>(),
    leases: new BTree<string, Lease>(),
  };
  return { ...trees, revision: 0, oldest: 0, rights: [], rightsVersion: 0, settings: new Map() };
}

export function copyOf(state: State): State {
  return {
    ...state,
    pairs: state.pairs.clone(),
    deleted: state.deleted.clone(),
    leases: state.leases.clone(),
  };
}

/** The entries with `start` <= key < `end`, `limit` at most; an empty `end` is no bound. */
export function within<Value>(
  tree: Sorted<Value>,
  start: Uint8Array,
  end: Uint8Array,
  limit: number = Number.POSITIVE_INFINITY,
): [string, Value][] {
  const [low, high] = [text(start), text(end)];
  if (high === "") return tree.size === 0 ? [] : tree.getRange(low, tree.maxKey()!, true, limit);
  return low < high ? tree.getRange(low, high, false, limit) : [];
}

/** How many keys each lease has. */
export function keyCounts({ pairs }: State): Map<string, number> {
  const counts = new Map<string, number>();
  pairs.forEachPair((_, { lease }) => {
    if (lease !== undefined) counts.set(lease, (counts.get(lease) ?? 0) + 1);
  });
  return counts;
}

/** The write is refused, and changes nothing. */
export class Refused {
  readonly status: KvStatus;

  constructor(status: KvStatus) {
    this.status = status;
  }
}

/** What a key is to be; a `value` of null deletes it. */
export interface Wish {
  readonly value: Uint8Array | null;
  readonly lease: string | undefined;
}

/** What a watcher is to hear of. */
export interface Event {
  readonly revision: number;
  readonly key: string;
  readonly pair: Pair | undefined;
  readonly previous: Pair | undefined;
}

/** Makes the changes as one revision. Leases that end with their keys end, unless they were to get some. */
export function change(state: State, wishes: ReadonlyMap<string, Wish>): Event[] {
  const revision = state.revision + wishes.size;
  const events = [...wishes].map(([key, { value, lease: wished }]): Event => {
    const previous = state.pairs.get(key);
    if (value === null) {
      state.pairs.delete(key);
      state.deleted.set(key, revision);
      return { revision, key, pair: undefined, previous };
    }
    const lease = previous?.lease?.startsWith("p") ? previous.lease : wished;
    const { createRevision = revision, keyVersion = 0 } = previous ?? {};
    const pair = {
      key: bytes(key),
      value,
      createRevision,
      modRevision: revision,
      keyVersion: keyVersion + 1,
      lease,
    };
    state.pairs.set(key, pair);
    state.deleted.delete(key);
    return { revision, key, pair, previous };
  });
  state.revision = revision;
  const wishedLeases = new Set([...wishes.values()].map(({ lease }) => lease));
  const losers = events
    .flatMap(({ previous }) => previous?.lease ?? [])
    .filter((name) => !wishedLeases.has(name));
  const counts = losers.length === 0 ? undefined : keyCounts(state);
  for (const name of losers)
    if (state.leases.get(name)?.kind !== StoreLeaseKind.STORE_LEASE && !counts!.has(name))
      state.leases.delete(name);
  return events;
}

/** Whether each lease that gets keys has room for them. */
export function leasesHaveRoom(state: State, wishes: ReadonlyMap<string, Wish>): boolean {
  if ([...wishes.values()].every(({ lease }) => lease === undefined)) return true;
  const counts = keyCounts(state);
  const count = (lease: string | undefined, more: number): void => {
    if (lease !== undefined) counts.set(lease, (counts.get(lease) ?? 0) + more);
  };
  for (const [key, { lease }] of wishes) {
    count(state.pairs.get(key)?.lease, -1);
    count(lease, 1);
  }
  return [...counts.values()].every((keys) => keys <= KV_OPS_MAX);
}
