/** The same as `peers/clients/load.go`, with `KvClient`: `kv-load.js put|get HOST:PORT TOTAL`. */
import { KvClient } from "../../src/kv/index.ts";

const [CALLERS, KEYS] = [64, 1000];
const [operation, address = "", total] = process.argv.slice(2);
const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
const value = new Uint8Array(256);

async function run(calls: number): Promise<number> {
  let [next, moved] = [0, 0];
  const call = async (): Promise<void> => {
    while (next < calls) {
      const key = `bench/${String(next++ % KEYS).padStart(8, "0")}`;
      if (operation === "put") await kv.put(key, value);
      const { length } = operation === "put" ? value : (await kv.get(key))!.value;
      moved += length;
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  return moved;
}

await run(Number(total) / 5);
const beganMs = performance.now();
const bytes = await run(Number(total));
console.log(JSON.stringify({ bytes, seconds: (performance.now() - beganMs) / 1000 }));
kv.close();
