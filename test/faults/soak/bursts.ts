import { setTimeout as sleep } from "node:timers/promises";
import type { KvClient } from "../../../src/kv/index.ts";

const KEYS = 20_000;
const VALUE = Buffer.alloc(2_000, "b");
const WRITERS = 64;
const TRANSACTION_KEYS = 100;
/** The soak test's clients delete about this many keys while they write as much as one transaction does. */
const DELETED_KEYS = 40;
const PAUSE_SECONDS = 90;

/** Overwrites random keys as fast as the cluster allows: first to fill the history, and later from time to time. */
export class Bursts {
  count = 0;
  private readonly kv: KvClient;
  private readonly random: () => number;
  private readonly putsEach: number;

  constructor(kv: KvClient, random: () => number, putsEach: number) {
    this.kv = kv;
    this.random = random;
    this.putsEach = putsEach;
  }

  /**
   * Writes every key, and this many bytes of history. A deleted key uses memory until its history is compacted, so the
   * history gets as many of them as it will have later.
   */
  async fill(historyBytes: number): Promise<void> {
    for (let done = 0; done < KEYS + historyBytes / VALUE.length; done += TRANSACTION_KEYS) {
      const txn = this.kv.txn();
      for (let at = done; at < done + TRANSACTION_KEYS; at++)
        txn.put(at < KEYS ? keyOf(at) : this.randomKey(), VALUE);
      for (let at = done; at < done + DELETED_KEYS; at++)
        txn.put(`burst/brief/${at + TRANSACTION_KEYS}`, "").delete(`burst/brief/${at}`);
      await txn.commit();
    }
  }

  async run(isOver: () => boolean): Promise<void> {
    for (let seconds = 1; !isOver(); seconds++) {
      await sleep(1_000);
      if (seconds % PAUSE_SECONDS !== 0) continue;
      let left = this.putsEach;
      const write = async (): Promise<void> => {
        while (left-- > 0) await this.kv.put(this.randomKey(), VALUE);
      };
      await Promise.all(Array.from({ length: WRITERS }, write));
      this.count += 1;
    }
  }

  private randomKey(): string {
    return keyOf(Math.floor(this.random() * KEYS));
  }
}

function keyOf(number: number): string {
  return `burst/${number}`;
}
