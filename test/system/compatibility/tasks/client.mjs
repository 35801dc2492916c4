/** Prints what each way of ending a `KvClient` does to its leases and locks. */
import { KvClient } from "sundial-kv";

const servers = ["localhost:9005"];
const observer = new KvClient({ servers });

const endings = {
  close: (kv) => kv.close(),
  shutdown: (kv) => kv.shutdown(),
  "a shutdown that times out during a callback": async (kv) => {
    await new Promise((began) => {
      kv.withLock("locks/ending", () => new Promise(() => began())).catch(() => {});
    });
    await kv.shutdown({ timeoutMs: 200 });
  },
};

for (const [name, end] of Object.entries(endings)) {
  const kv = new KvClient({ servers });
  await kv.put(name, "leased", { lease: await kv.leases.grant(600_000) });
  await end(kv);
  console.log(`a lease outlasts ${name}:`, (await observer.get(name)) !== undefined);
}

process.exit();
