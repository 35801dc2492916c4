/** A work queue that counts words. `node examples/jobs/queue.ts` is a worker. With a text, it adds a job. */
import { setTimeout as sleep } from "node:timers/promises";
import { KvError, type KvLock } from "sundial-kv";
import { kv, stopping } from "./client.ts";

/** After these errors, an unfinished job stays in the queue, and a worker tries it again. */
const RETRYABLE = ["CONFLICT", "GONE", "UNAVAILABLE", "UNCERTAIN", "CLOSED"];

/** A job can start again after a failure, but its result is committed exactly once. */
async function runJob(key: Buffer, lock: KvLock): Promise<void> {
  const job = await kv.get(key);
  if (job === undefined) return; // Another worker has finished it.
  const words = job.value.toString().split(" ").length;
  await kv.txn().if(lock.place).exists().delete(key).add("words", words).commit();
  console.log(`${key} has ${words} words`);
}

async function work(): Promise<void> {
  const pending = await kv.cache({ prefix: "queue/" });
  while (!stopping.aborted) {
    for (const { key } of pending.entries()) {
      try {
        await kv.withLock(`locks/${key}`, (lock) => runJob(key, lock), { ttlMs: 5_000, waitMs: 0 });
      } catch (error) {
        if (!(error instanceof KvError && RETRYABLE.includes(error.code))) throw error;
      }
    }
    await sleep(200);
  }
}

const [text] = process.argv.slice(2);
if (text === undefined) await work();
else await kv.txn().putNumbered("queue/", text).commit();
await kv.shutdown();
