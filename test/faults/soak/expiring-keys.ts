import { setTimeout as sleep } from "node:timers/promises";
import type { KvClient } from "../../../src/kv/index.ts";

const PREFIX = "expiring/";
const KEYS = 30_000;
/** With this TTL, 100 keys expire per second. */
const TTL_MS = 300_000;
const FIRST_TTL_MIN_MS = 5_000;
/** Concurrent puts share the log's syncs, so they cost little CPU time. */
const BATCH = 200;
const PAUSE_MS = 2_000;

/** A constant number of keys that each have a lease of their own. New keys replace the keys that have expired. */
export class ExpiringKeys {
  /** The number of keys that have expired and were replaced. */
  replaced = 0;
  /** The lowest number of keys that existed during the run. */
  fewest: number = KEYS;
  private readonly kv: KvClient;
  private created = 0;

  constructor(kv: KvClient) {
    this.kv = kv;
  }

  /** Creates the first keys. Their TTLs are spread evenly, so that keys expire at the same rate from the start. */
  async fill(): Promise<void> {
    await this.create(KEYS, (at) => Math.max(FIRST_TTL_MIN_MS, Math.round(TTL_MS * (1 - at / KEYS))));
  }

  /** Replaces keys until `isOver`. It counts the keys, so that their number does not depend on the machine's speed. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const count = await this.kv.count({ prefix: PREFIX });
      this.fewest = Math.min(this.fewest, count);
      await Promise.all([this.create(KEYS - count, () => TTL_MS), sleep(PAUSE_MS)]);
      this.replaced += KEYS - count;
    }
    if (this.replaced === 0) throw new Error(`none of the ${KEYS} keys with a TTL has expired`);
  }

  private async create(count: number, ttlMsAt: (at: number) => number): Promise<void> {
    for (let first = 0; first < count; first += BATCH) {
      const puts = Array.from({ length: Math.min(BATCH, count - first) }, (_, at) =>
        this.kv.put(`${PREFIX}${this.created++}`, "", { ttlMs: ttlMsAt(first + at) }),
      );
      await Promise.all(puts);
    }
  }
}
