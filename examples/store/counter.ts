/** Adds one to a counter, right however many do so at a time: `node examples/store/counter.ts NAME`. */
import { KvClient, KvConflictError } from "sundial-kv";

async function addOne(kv: KvClient, key: string): Promise<number> {
  for (;;) {
    const before = await kv.get(key);
    const count = Number(before?.value.toString() ?? 0) + 1;
    try {
      // Written only if nobody has changed the counter since it was read.
      await kv.put(key, String(count), { ifRevision: before?.modRevision ?? 0 });
      return count;
    } catch (error) {
      if (!(error instanceof KvConflictError)) throw error;
    }
  }
}

const [name = "visits"] = process.argv.slice(2);
const kv = new KvClient();
try {
  console.log(await addOne(kv, `counters/${name}`));
} finally {
  kv.close();
}
