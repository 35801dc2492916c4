/** Turns the reads and writes of an update into a transaction. Keys are Latin-1 strings here, so that they can index maps. */
import { type KvBranch, type KvCheck, KvField, KvOpKind, KvRelation } from "../../gen/kv.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { AFTER_UNCERTAIN_ATTEMPT, hasCode } from "../calls/try-failure.ts";
import type { ClientCore } from "../client-core.ts";
import { KvUncertainError } from "../errors.ts";
import { ownPair } from "../keys/results.ts";
import { opOf, requireLimits } from "../keys/transaction.ts";

/** The state of a key, or undefined if the key does not exist. */
type Version = { readonly value: Uint8Array; readonly modRevision: number } | undefined;

interface KeyRange {
  readonly start: string;
  readonly end: string;
}

/** A range that an attempt has read. */
export interface RangeRead extends KeyRange {
  /** The `modRevision` of each key in the range, without lock entries. */
  readonly modRevisions: ReadonlyMap<string, number>;
}

/** The state of some keys at one revision. */
export interface Snapshot {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, Version>;
  /** If the snapshot is the result of a successful commit, the streak of that commit. */
  readonly streak?: Streak;
}

/** Commits that each build on the previous commit's result, without a pause. */
export interface Streak {
  readonly length: number;
  readonly commitsLeft: number;
}

/** The reads and writes of one attempt. */
export interface Footprint {
  readonly reads: Map<string, Version>;
  readonly ranges: RangeRead[];
  /** The new values. A deletion is undefined. */
  readonly writes: Map<string, Uint8Array | undefined>;
  /** The keys that were deleted at any point. They lose their leases, even if they were then put again. */
  readonly deleted: Set<string>;
}

export interface Commit {
  readonly isApplied: boolean;
  /** The keys that the attempt has read, as they are after the commit. */
  readonly snapshot: Snapshot | undefined;
}

const EMPTY = new Uint8Array(0);

const LIMIT_ADVICE =
  "an update needs a condition for each tx.get, but only one for a tx.range, and an operation for each write";

/**
 * Applies the writes, unless something that was read at `revision` has changed.
 * @param refetches  whether a failed commit reads the keys again, which saves the next attempt a round trip
 */
export async function commit(
  core: ClientCore,
  footprint: Footprint,
  revision: number,
  limits: () => KvCallOptions,
  refetches: boolean = footprint.reads.size > 0,
): Promise<Commit> {
  const names = [...footprint.reads.keys()];
  const branches = [guardedWrites(footprint, revision)];
  if (refetches)
    branches.push({ checks: [], ops: names.map((name) => opOf(KvOpKind.KV_OP_GET, bytesOf(name))) });
  try {
    requireLimits(branches, LIMIT_ADVICE);
    const ok = await core.transact(branches, limits());
    if (ok.branch === 0) return { isApplied: true, snapshot: afterWrites(footprint, ok.revision) };
    const keys = new Map(ok.results.map(({ pairs: [pair] }, at) => [names[at]!, pair && ownPair(pair)]));
    return { isApplied: false, snapshot: { revision: ok.revision, keys } };
  } catch (error) {
    if (refetches && hasCode(error, "TOO_LARGE", "OUT_OF_LIMITS"))
      return commit(core, footprint, revision, limits, false);
    if (hasCode(error, "COMPACTED") && AFTER_UNCERTAIN_ATTEMPT.has(error as Error))
      throw new KvUncertainError(
        "the update may or may not have been applied: a response was lost, and history was then compacted",
        [],
      );
    if (hasCode(error, "CONFLICT", "COMPACTED")) return { isApplied: false, snapshot: undefined };
    throw error;
  }
}

function guardedWrites({ reads, ranges, writes, deleted }: Footprint, revision: number): KvBranch {
  const keyChecks = [...reads].map(
    ([name, version]): KvCheck => ({
      field: KvField.KV_MOD_REVISION,
      relation: KvRelation.KV_EQUAL,
      key: bytesOf(name),
      end: EMPTY,
      number: version?.modRevision ?? 0,
      value: EMPTY,
    }),
  );
  const rangeChecks = ranges.map(
    ({ start, end }): KvCheck => ({
      field: KvField.KV_SPAN_CHANGE,
      relation: KvRelation.KV_AT_MOST,
      key: bytesOf(start),
      end: bytesOf(end),
      number: revision,
      value: EMPTY,
    }),
  );
  const ops = [...writes].map(([name, value]) => {
    if (value === undefined) return opOf(KvOpKind.KV_OP_DELETE, bytesOf(name));
    return opOf(deleted.has(name) ? KvOpKind.KV_OP_PUT : KvOpKind.KV_OP_PUT_KEEP_LEASE, bytesOf(name), value);
  });
  return { checks: [...keyChecks, ...rangeChecks], ops };
}

function afterWrites({ reads, writes }: Footprint, revision: number): Snapshot {
  const keys = new Map(reads);
  for (const [name, value] of writes) keys.set(name, value && { value, modRevision: revision });
  return { revision, keys };
}

export function isInRange({ start, end }: KeyRange, name: string): boolean {
  return name >= start && (end === "" || name < end);
}

export function bytesOf(name: string): Buffer {
  return Buffer.from(name, "latin1");
}
