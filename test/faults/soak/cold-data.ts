import { setTimeout as sleep } from "node:timers/promises";
import type { KvClient } from "../../../src/kv/index.ts";

const VALUE_BYTES = 8_000;
/** The keys under one prefix. They are written far apart, so that reading a prefix touches the whole file. */
const PREFIX_KEYS = 50;
const TRANSACTION_KEYS = 50;
const PAUSE_MS = 500;

/** Values that make the store larger than a server's memory. They never change, and are read at random. */
export class ColdData {
  verifiedValues = 0;
  private readonly kv: KvClient;
  private readonly random: () => number;
  private readonly prefixes: number;

  constructor(kv: KvClient, random: () => number, totalBytes: number) {
    this.kv = kv;
    this.random = random;
    this.prefixes = Math.ceil(totalBytes / VALUE_BYTES / PREFIX_KEYS);
  }

  async fill(): Promise<void> {
    const keys = this.prefixes * PREFIX_KEYS;
    for (let first = 0; first < keys; first += TRANSACTION_KEYS) {
      const txn = this.kv.txn();
      for (let number = first; number < Math.min(keys, first + TRANSACTION_KEYS); number++) {
        const key = `cold/${number % this.prefixes}/${number}`;
        txn.put(key, valueFor(key));
      }
      await txn.commit();
    }
  }

  /** Reads until `isOver`. Rejects if a value is missing or wrong. */
  async run(isOver: () => boolean): Promise<void> {
    while (this.prefixes > 0 && !isOver()) {
      const prefix = `cold/${Math.floor(this.random() * this.prefixes)}/`;
      await Promise.all([this.verify(prefix), sleep(PAUSE_MS)]);
    }
  }

  private async verify(prefix: string): Promise<void> {
    let found = 0;
    for await (const { key, value } of this.kv.scan({ prefix })) {
      if (!valueFor(key.toString()).equals(value)) throw new Error(`${key} has a wrong value`);
      found += 1;
    }
    if (found !== PREFIX_KEYS) throw new Error(`${prefix} has ${found} keys instead of ${PREFIX_KEYS}`);
    this.verifiedValues += found;
  }
}

function valueFor(key: string): Buffer {
  return Buffer.alloc(VALUE_BYTES, `${key};`);
}
