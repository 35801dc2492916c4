/** Runs a `JobsPlan` with `update` and `cache`: `jobs.js SERVER JSON`. */
import { EventEmitter, once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type KvCache, KvClient } from "../../src/kv/index.ts";
import type { Contest, ContestResult, JobsPlan, JobsResult } from "../harness/jobs-plan.ts";

const servers = [process.argv[2]!];
const plan = JSON.parse(process.argv[3]!) as JobsPlan;
const writer = new KvClient({ servers });
const pool = Array.from({ length: plan.readers }, () => new KvClient({ servers }));

async function runContest(
  key: string,
  { contenders, clients }: Contest,
  durationMs: number,
): Promise<ContestResult> {
  const endMs = performance.now() + durationMs;
  let total = 0;
  let inTime = 0;
  let slowestMs = 0;
  const contend = async (kv: KvClient): Promise<void> => {
    while (performance.now() < endMs) {
      const startMs = performance.now();
      await kv.update(async (tx) => {
        const pair = await tx.get(key);
        tx.put(key, String(Number(pair?.value ?? 0) + 1));
      });
      total++;
      if (performance.now() < endMs) inTime++;
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
    }
  };
  await Promise.all(Array.from({ length: contenders }, (_, at) => contend(pool[at % clients]!)));
  const stored = Number((await writer.get(key))?.value);
  if (stored !== total) throw new Error(`the counter is ${stored} after ${total} updates`);
  return { perSecond: (inTime * 1_000) / durationMs, slowestMs };
}

async function measureDeliveries(prefix: string): Promise<number[]> {
  const key = `${prefix}key`;
  const events = new EventEmitter();
  let value = "";
  let waiting = 0;
  const follow = async (cache: KvCache): Promise<void> => {
    for await (const _ of cache.changes())
      if (cache.get(key)?.value.toString() === value && --waiting === 0) events.emit("shown");
  };
  for (const kv of pool) void follow(await kv.cache({ prefix }));
  const deliveriesMs: number[] = [];
  for (let write = 0; write < plan.writes; write++) {
    value = String(write);
    waiting = pool.length;
    const startMs = performance.now();
    const shown = once(events, "shown").then(() => deliveriesMs.push(performance.now() - startMs));
    await Promise.all([shown, writer.put(key, value)]);
    await sleep(plan.writePauseMs);
  }
  return deliveriesMs;
}

await Promise.all(pool.map((kv) => kv.put(`${plan.prefix}connected`, "")));
await Promise.all(
  Array.from({ length: plan.warmUpLoops }, (_, at) =>
    runContest(`${plan.prefix}warm-up/${at}`, { contenders: 1, clients: 1 }, plan.warmUpMs),
  ),
);
const contests: ContestResult[] = [];
for (const [at, contest] of plan.contests.entries())
  contests.push(await runContest(`${plan.prefix}counter/${at}`, contest, plan.contestMs));
const result: JobsResult = { contests, deliveriesMs: await measureDeliveries(`${plan.prefix}flags/`) };
console.log(JSON.stringify(result));
for (const kv of [writer, ...pool]) kv.close();
