import { KV_LEASES_MAX, KvStatus, type KvV1Client } from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { runPool } from "./pool.ts";

const CONCURRENCY = 16;

/** The acknowledged writes to one store. Each key is written once, so its last acknowledged state is final. */
export class Ledger {
  /** The number of keys under each prefix that one transaction has filled. It is 0 after their deletion. */
  readonly batches: Map<string, number> = new Map();
  /** The size of each single key's value, or undefined after its deletion. */
  readonly valueSizes: Map<string, number | undefined> = new Map();
  readonly leases: Buffer[] = [];

  /** @throws Error if the server of `kv` does not return an acknowledged write */
  async verifyKeys(kv: KvClient): Promise<void> {
    const batches = [...this.batches];
    await runPool({ count: batches.length, concurrency: CONCURRENCY }, async (at) => {
      const [prefix, expected] = batches[at]!;
      const found = await kv.count({ prefix });
      if (found !== expected) throw lostWrite(`${prefix} has ${found} keys instead of ${expected}`);
    });
    const values = [...this.valueSizes];
    await runPool({ count: values.length, concurrency: CONCURRENCY }, async (at) => {
      const [key, expected] = values[at]!;
      const found = (await kv.entry(key))?.size;
      if (found !== expected)
        throw lostWrite(`${key} has ${found ?? "no"} bytes instead of ${expected ?? "none"}`);
    });
  }

  /** @throws Error if a granted lease does not exist */
  async verifyLeases(stub: KvV1Client): Promise<void> {
    for (let at = 0; at < this.leases.length; at += KV_LEASES_MAX) {
      const leases = this.leases.slice(at, at + KV_LEASES_MAX);
      const ttls = await eventually("the granted leases are renewed", async () => {
        const { result } = await stub.leaseRenew({ leases });
        if (result.status !== KvStatus.KV_OK) throw new Error(result.message);
        return result.ok.ttlMs;
      });
      const missing = ttls.filter((ttlMs) => ttlMs === 0).length;
      if (missing > 0) throw lostWrite(`${missing} of ${leases.length} leases do not exist`);
    }
  }
}

function lostWrite(detail: string): Error {
  return new Error(`an acknowledged write was lost: ${detail}`);
}
