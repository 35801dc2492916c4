import type { RangeRequest, RequestOp } from "../gen/etcd.ts";
import { KV_OPS_MAX, KvStatus } from "../gen/kv.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import type { EtcdClient } from "./client.ts";
import { isAt, isPresent } from "./compares.ts";
import { Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { ENDS_WITH_KEYS, endingKey, endsWithKeysKey, isReserved } from "./keys.ts";
import { mapInBatches, stateOf } from "./leases.ts";
import { isOwnLease } from "./own-leases.ts";
import { pairsIn } from "./pair.ts";
import { LEASES_CLOSED_AT_ONCE } from "./policy.ts";
import { LEASE_REVOKE, TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import type { WritePlan } from "./write-plan.ts";

/** Writes are collected for this long, and then examined together. */
const COLLECT_WRITES_MS = 250;
/** The most changes that wait to be examined. Further changes are ignored, and their leases last until they expire. */
const BACKLOG_MAX = 100_000;
/** The most changes that one round examines, so that it finishes within the request timeout. */
const ROUND_MAX = 1_000;

/**
 * Implements `ends_with_keys`, which etcd lacks: it revokes such a lease soon after a write has removed its last key.
 *
 * A write does not learn which leases it has detached, because that would enlarge every transaction. The keys are read
 * afterwards, at the revision before the write. If anything fails, the lease simply lasts until it expires.
 */
export class KeyLeases {
  private readonly parts: EtcdParts;
  /** The reads that return the changed keys as they were before their writes. */
  private backlog: RangeRequest[] = [];
  /** Whether etcd has ever been seen to have such a lease. Until then, no key needs to be read. */
  private isInUse = false;
  private cancel: (() => void) | undefined;
  private isStopped = false;

  constructor(parts: EtcdParts) {
    this.parts = parts;
  }

  /** Notes the operations that etcd has applied at `revision`. */
  noteWrite(ops: readonly RequestOp[], revision: number): void {
    if (this.backlog.length > BACKLOG_MAX) return;
    for (const { put, deleteRange } of ops) {
      const key = (put ?? deleteRange)?.key;
      if (key === undefined || isReserved(key)) continue;
      // Copy the key, because it may be a view that keeps the whole call in memory.
      const read = { key: Buffer.from(key), revision: revision - 1, keysOnly: true };
      const rangeEnd = deleteRange?.rangeEnd;
      // Sorting by value makes etcd return the leases of a range. See `VersionTraits.withLease`.
      this.backlog.push(rangeEnd ? { ...read, rangeEnd, sortTarget: "VALUE", limit: KV_OPS_MAX } : read);
    }
    this.schedule();
  }

  stop(): void {
    this.isStopped = true;
    this.cancel?.();
  }

  private schedule(): void {
    if (this.backlog.length > 0 && !this.isStopped)
      this.cancel ??= this.parts.etcd.clock.after(COLLECT_WRITES_MS, () => void this.examineBacklog());
  }

  private async examineBacklog(): Promise<void> {
    const { backlog } = this;
    this.backlog = [];
    try {
      this.isInUse ||= await this.existsAny();
      while (this.isInUse && backlog.length > 0 && !this.isStopped)
        await this.examine(backlog.splice(0, ROUND_MAX));
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
    }
    this.cancel = undefined;
    this.schedule();
  }

  private async existsAny(): Promise<boolean> {
    const [response] = await this.reader().read([{ ...ENDS_WITH_KEYS, countOnly: true }]);
    return response!.range!.count !== "0";
  }

  private async examine(reads: readonly RangeRequest[]): Promise<void> {
    const previous = (await this.reader().read(reads)).flatMap(pairsIn);
    const ids = [...new Set(previous.map(({ lease }) => lease))].filter(
      (id) => id !== "0" && !isOwnLease(id),
    );
    if (ids.length === 0) return;
    const records = await this.reader().read(ids.map((id) => ({ key: endsWithKeysKey(id), keysOnly: true })));
    const candidates = ids.filter((_, at) => pairsIn(records[at]).length > 0);
    const areEmpty = await mapInBatches(candidates, (id) => this.isEmpty(id));
    const empty = candidates.filter((_, at) => areEmpty[at]);
    while (empty.length > 0)
      await mapInBatches(await this.close(empty.splice(0, LEASES_CLOSED_AT_ONCE)), (id) =>
        this.revokeIfEmpty(id),
      );
  }

  private async isEmpty(id: string): Promise<boolean> {
    const { etcd } = this.parts;
    const { ttlMs, keys } = await stateOf(etcd, etcd.newCall(), id);
    return ttlMs > 0 && keys === 0;
  }

  /**
   * Closes leases to new keys, and returns those that this call has closed. etcd cannot revoke a lease on a condition,
   * so the revocation could otherwise delete a key that has just been attached. See `withOpenLeases`.
   */
  private async close(ids: readonly string[]): Promise<readonly string[]> {
    const { etcd } = this.parts;
    const compare = ids.flatMap((id) => [isPresent(endsWithKeysKey(id)), isAt(endingKey(id), 0)]);
    const success = ids.map((id) => ({ put: { key: endingKey(id), lease: id } }));
    const closing = etcd.ask(etcd.newCall(), "repeatable", TXN, { compare, success });
    if ((await closing.catch(unless("REQUEST_TOO_LARGE")))?.succeeded === true) return ids;
    return ids.length === 1 ? [] : (await mapInBatches(ids, (id) => this.close([id]))).flat();
  }

  private async revokeIfEmpty(id: string): Promise<void> {
    const { etcd } = this.parts;
    const reopen = { success: [{ deleteRange: { key: endingKey(id) } }] };
    // Send neither request twice. By then, the id may stand for a new lease, or another gateway may have closed it.
    if (await this.isEmpty(id))
      await etcd.ask(etcd.newCall(), "once", LEASE_REVOKE, { id }).catch(unless("NO_LEASE"));
    else await etcd.ask(etcd.newCall(), "once", TXN, reopen);
  }

  private reader(): EtcdReader {
    return new EtcdReader(this.parts, this.parts.etcd.newCall());
  }
}

/**
 * Adds the comparison that keeps a plan from attaching a key to a lease that `KeyLeases` has closed. One comparison
 * covers all the leases, so it can also fail because of a lease that lies between them.
 * @param isFirst false after a conflict. The leases are then read, and a closed lease is reported with `Refused`.
 */
export async function withOpenLeases<Result>(
  reader: EtcdReader,
  isFirst: boolean,
  plan: WritePlan<Result>,
): Promise<WritePlan<Result>> {
  const attached = plan.ops
    .map(({ put }) => String(put?.lease ?? "0"))
    .filter((id) => id !== "0" && !isOwnLease(id));
  if (attached.length === 0) return plan;
  const ids = [...new Set(attached)];
  const keys = ids.map(endingKey).sort(Buffer.compare);
  if (!isFirst && (await reader.read(keys.map((key) => ({ key })))).flatMap(pairsIn).length > 0)
    throw new Refused(KvStatus.KV_GONE);
  const createRevision = isFirst ? 1 : reader.revision + 1;
  return {
    ...plan,
    compares: [
      ...plan.compares,
      { key: keys[0]!, rangeEnd: keyAfter(keys.at(-1)!), target: "CREATE", result: "LESS", createRevision },
    ],
    async shrink(etcd, call) {
      const areOpen = await mapInBatches(ids, (id) => keepOpen(etcd, call, id));
      return areOpen.includes(false) ? undefined : plan;
    },
  };
}

/**
 * Makes a lease last until it expires, for a transaction that has no room for the comparison of `withOpenLeases`.
 * Returns false if the lease is already closed.
 */
async function keepOpen(etcd: EtcdClient, call: EtcdCall, id: string): Promise<boolean> {
  const compare = [isAt(endingKey(id), 0)];
  const success = [{ deleteRange: { key: endsWithKeysKey(id) } }];
  return (await etcd.ask(call, "repeatable", TXN, { compare, success })).succeeded;
}
