import { setTimeout as sleep } from "node:timers/promises";
import type { KvClient } from "../../../src/kv/index.ts";

const PREFIX = "queue/";
const PAUSE_MS = 50;
const BATCH_JOBS = 100;

/** A queue of numbered keys. It checks that each job is taken once, in order. */
export class WorkQueue {
  taken = 0;
  private added = 0;
  private readonly kv: KvClient;

  constructor(kv: KvClient) {
    this.kv = kv;
  }

  /** Adds and takes jobs until `isOver`, and then empties the queue. Rejects if a job is lost or repeated. */
  async run(isOver: () => boolean): Promise<void> {
    let isAdding = true;
    const add = async (): Promise<void> => {
      for (; !isOver(); this.added++)
        await Promise.all([this.kv.txn().putNumbered(PREFIX, String(this.added)).commit(), sleep(PAUSE_MS)]);
      isAdding = false;
    };
    const take = async (): Promise<void> => {
      while (isAdding) await Promise.all([this.takeSome(), sleep(PAUSE_MS)]);
      while ((await this.takeSome()) > 0);
    };
    await Promise.all([add(), take()]);
    if (this.taken !== this.added) throw new Error(`${this.added - this.taken} jobs of the queue are lost`);
  }

  private async takeSome(): Promise<number> {
    const { pairs } = await this.kv.range({ prefix: PREFIX, limit: BATCH_JOBS });
    for (const { key, value, modRevision } of pairs) {
      if (String(value) !== String(this.taken))
        throw new Error(`the queue has job ${value} where job ${this.taken} was expected`);
      await this.kv.delete(key, { ifRevision: modRevision });
      this.taken += 1;
    }
    return pairs.length;
  }
}
