import { KvConditionsError, KvError } from "../../../kv/client/errors.ts";
import { keyAfter } from "../../../kv/client/key-value-bytes.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { KvPair } from "../../../kv/client/results.ts";
import type { AnyTransaction } from "../txn/statements.ts";

/** A value of undefined: the key is to be deleted, if it is still at `modRevision`. */
export interface Wish {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
  readonly modRevision?: number;
}

const BATCH = { keys: 500, bytes: 512 << 10 };
const UNDER_WAY = 4;

/** Brings the store to the wishes, some batches at a time. Each key may be wished for once. */
export class Importer {
  readonly counts: { written: number; unchanged: number; deleted: number } = {
    written: 0,
    unchanged: 0,
    deleted: 0,
  };
  private readonly kv: KvClient;
  private readonly show: ((changes: readonly Wish[]) => Promise<void>) | undefined;
  private readonly running: Promise<void>[] = [];
  private batch: Wish[] = [];
  private bytes = 0;
  /** etcd takes 128 operations in a transaction, unless it was told otherwise. */
  private keysMax = BATCH.keys;

  /** @param show  is given the changes, instead of the store */
  constructor(kv: KvClient, show: ((changes: readonly Wish[]) => Promise<void>) | undefined) {
    this.kv = kv;
    this.show = show;
  }

  async add(wishes: readonly Wish[]): Promise<void> {
    for (const wish of wishes) {
      this.batch.push(wish);
      this.bytes += 2 * wish.key.length + (wish.value?.length ?? 0);
      if (this.batch.length >= this.keysMax || this.bytes >= BATCH.bytes) await this.send(UNDER_WAY);
    }
  }

  /** Resolves when all wishes are fulfilled. Puts and deletions must not be added without this between them. */
  flush(): Promise<void> {
    return this.send(1);
  }

  /** After a failure, so that the counts are final. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.running);
  }

  private async send(underWay: number): Promise<void> {
    const { batch, running } = this;
    [this.batch, this.bytes] = [[], 0];
    if (batch.length > 0) running.push(this.fulfil(batch));
    running.at(-1)?.catch(() => {});
    while (running.length >= (this.show === undefined ? underWay : 1)) await running.shift();
  }

  private async fulfil(batch: readonly Wish[]): Promise<void> {
    const changes = batch[0]!.value === undefined ? batch : await this.differing(batch);
    this.counts.unchanged += batch.length - changes.length;
    if (changes.length === 0) return;
    if (this.show === undefined) return this.write(changes);
    await this.show(changes);
    this.count(changes);
  }

  /** One range has them all where they are neighbours, as in a sorted file; the rest are read one by one. */
  private async differing(batch: readonly Wish[]): Promise<Wish[]> {
    const sorted = [...batch].sort((a, b) => Buffer.compare(a.key, b.key));
    const { pairs, more } = await this.kv
      .range({ start: sorted[0]!.key, end: keyAfter(sorted.at(-1)!.key), limit: 2 * batch.length })
      .catch((error: unknown) => {
        // Between two keys that the user may read there can be others.
        if (error instanceof KvError && error.code === "DENIED") return { pairs: [], more: true };
        throw error;
      });
    const changes: Wish[] = [];
    const compare = (wish: Wish, pair: KvPair | undefined): void => {
      if (pair?.key.equals(wish.key) !== true || !pair.value.equals(wish.value!)) changes.push(wish);
    };
    const reading: Promise<void>[] = [];
    let at = 0;
    for (const wish of sorted) {
      while (at < pairs.length && Buffer.compare(pairs[at]!.key, wish.key) < 0) at += 1;
      if (at < pairs.length || !more) compare(wish, pairs[at]);
      else reading.push(this.kv.get(wish.key).then((pair) => compare(wish, pair)));
    }
    await Promise.all(reading);
    return changes;
  }

  private async write(changes: readonly Wish[]): Promise<void> {
    const txn: AnyTransaction = this.kv.txn();
    for (const { key, modRevision } of changes)
      if (modRevision !== undefined) txn.if(key).hasRevision(modRevision);
    for (const { key, value } of changes) void (value === undefined ? txn.delete(key) : txn.put(key, value));
    try {
      await txn.commit();
      this.count(changes);
    } catch (error) {
      const isTooLarge = error instanceof KvError && error.code === "TOO_LARGE" && changes.length > 1;
      // Somebody has put a key since it was listed, and that one stays.
      if (error instanceof KvConditionsError && changes.length === 1) return;
      if (!isTooLarge && !(error instanceof KvConditionsError)) throw error;
      const half = Math.ceil(changes.length / 2);
      if (isTooLarge) this.keysMax = Math.min(this.keysMax, half);
      await this.write(changes.slice(0, half));
      await this.write(changes.slice(half));
    }
  }

  private count(changes: readonly Wish[]): void {
    this.counts[changes[0]!.value === undefined ? "deleted" : "written"] += changes.length;
  }
}
