/** Runs a job every second on only one of several instances: `node examples/jobs/cron.ts`. */
import { setTimeout as sleep } from "node:timers/promises";
import type { KvLock } from "sundial-kv";
import { kv } from "./client.ts";

async function runEverySecond({ place, ticket, signal }: KvLock): Promise<void> {
  for (;;) {
    // The condition rejects the write of a former leader that has not yet noticed its loss.
    const { results } = await kv.txn().if(place).exists().add("cron/runs", 1).commit();
    console.log(`run ${results[0]} with fencing token ${ticket}`);
    await sleep(1_000, undefined, { signal });
  }
}

await kv.lead("locks/cron", runEverySecond, { ttlMs: 5_000 });
