/** Runs a step of a `LeasesPlan`: `leases.js SERVER JSON`. */
import { setTimeout as sleep } from "node:timers/promises";
import { KvClient } from "../../src/kv/index.ts";
import type { ExpiryResult, LeasesPlan } from "../harness/leases-plan.ts";

const kv = new KvClient({ servers: [process.argv[2]!], timeoutMs: 60_000 });
const plan = JSON.parse(process.argv[3]!) as LeasesPlan;

async function load(): Promise<object> {
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < plan.keys) {
      const ttlMs = 1000 * Math.ceil((plan.expiryMs - Date.now()) / 1000);
      await kv.put(`session/${String(next++).padStart(12, "0")}`, "v", { ttlMs });
    }
  };
  await Promise.all(Array.from({ length: plan.writers }, write));
  return {};
}

async function measureExpiry(): Promise<ExpiryResult> {
  const before = (await kv.put("quiet", "v")).revision;
  await sleep(plan.expiryMs - Date.now());
  const beganMs = performance.now();
  const puts: Promise<number>[] = [];
  let expired = 0;
  const put = async (number: number): Promise<number> => {
    const sentMs = performance.now();
    const { revision } = await kv.put("quiet", "v");
    expired = Math.max(expired, revision - before - number);
    return performance.now() - sentMs;
  };
  while (expired < plan.keys && performance.now() - beganMs < plan.limitMs) {
    puts.push(put(puts.length + 1));
    await sleep(plan.intervalMs);
  }
  const expiredPerSecond = (1000 * expired) / (performance.now() - beganMs);
  return { latenciesMs: await Promise.all(puts), expiredPerSecond };
}

console.log(JSON.stringify(await (plan.step === "load" ? load() : measureExpiry())));
kv.close();
