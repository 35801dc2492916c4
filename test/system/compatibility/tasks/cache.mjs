/** Prints what a cache does if the gateway may load it, but may not watch it. */
import { setTimeout as sleep } from "node:timers/promises";
import { KvClient } from "sundial-kv";

const PATIENCE_MS = 30_000;

const kv = new KvClient({ servers: ["localhost:9050"] });
await kv.put("app/flag", "old");
const cache = await kv.cache({ prefix: "app/flag" });
await kv.put("app/flag", "new");
try {
  const giveUpMs = Date.now() + PATIENCE_MS;
  while (String(cache.get("app/flag").value) === "old" && Date.now() < giveUpMs) await sleep(100);
  console.log(`the cache has the value ${cache.get("app/flag").value}`);
} catch (error) {
  console.log(`a read fails with ${error.code}`);
}
console.log("the cache is current:", cache.isCurrent);
process.exit();
