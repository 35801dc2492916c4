import { KV_VALUE_MAX, type KvClient } from "../../../src/kv/index.ts";
import { Ledger } from "./ledger.ts";
import type { LimitedServer } from "./limited-server.ts";

export const LARGE_VALUE: Buffer = Buffer.alloc(KV_VALUE_MAX, "v");
export const WATCHED_VALUE: Buffer = Buffer.alloc(100_000, "w");
export const SMALL_KEY = "small";
export const MEDIUM_KEY = "medium";
const MEDIUM_BYTES = 300_000;
const LARGE_KEYS = 4;
const WATCHED_KEYS = 24;
const SPARE_KEYS = 200;

/** Returns one of the keys that have `LARGE_VALUE`. */
export function largeKey(index: number): string {
  return `large/${index % LARGE_KEYS}`;
}

/** The cluster, or the gateway with its etcd. It has the keys that the loads and checks need once puts are refused. */
export class Store {
  readonly servers: readonly LimitedServer[];
  readonly ledger: Ledger = new Ledger();
  private readonly watchedKeys = Array.from({ length: WATCHED_KEYS }, (_, at) => `watched/${at}`);
  private readonly spareKeys = Array.from({ length: SPARE_KEYS }, (_, at) => `spare/${at}`);

  constructor(servers: readonly LimitedServer[]) {
    this.servers = servers;
  }

  async prepare(kv: KvClient): Promise<void> {
    await Promise.all([
      this.put(kv, SMALL_KEY, Buffer.from("v")),
      this.put(kv, MEDIUM_KEY, Buffer.alloc(MEDIUM_BYTES)),
      ...Array.from({ length: LARGE_KEYS }, (_, at) => this.put(kv, largeKey(at), LARGE_VALUE)),
      ...this.spareKeys.map((key) => this.put(kv, key, Buffer.from("v"))),
      ...this.watchedKeys.map((key) => kv.put(key, WATCHED_VALUE)),
    ]);
  }

  /** Puts a new key, and enters it in the ledger once it is acknowledged. */
  async put(kv: KvClient, key: string, value: Buffer): Promise<void> {
    await kv.put(key, value);
    this.ledger.valueSizes.set(key, value.length);
  }

  /** Deletes one of the keys that exist for this purpose. */
  async deleteSpareKey(kv: KvClient): Promise<void> {
    const key = take(this.spareKeys);
    if ((await kv.delete(key)) === undefined)
      throw new Error(`an acknowledged write was lost: ${key} is missing`);
    this.ledger.valueSizes.set(key, undefined);
  }

  /** Returns a key with `WATCHED_VALUE` that the caller may change or delete. */
  takeWatchedKey(): string {
    return take(this.watchedKeys);
  }
}

function take(keys: string[]): string {
  const key = keys.pop();
  if (key === undefined) throw new Error("the plan needs more prepared keys; raise their number in store.ts");
  return key;
}
