// Preloaded into each server of the soak test. After each full collection, it writes the process's use of memory to
// the file PID.json, in the directory that this module's URL names. The process needs --expose-gc.
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";

const INTERVAL_MS = 10_000;

const file = join(new URL(import.meta.url).searchParams.get("directory"), `${process.pid}.json`);

async function report() {
  // The second collection frees the objects that the finalizers of the first one have released.
  globalThis.gc();
  await nextTurn();
  globalThis.gc();
  // Leave out compiled code, which grows for as long as V8 finds functions to optimise.
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name));
  const heapBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  const smaps = readFileSync("/proc/self/smaps", "utf8");
  // The rename keeps the test from reading a partial file.
  writeFileSync(`${file}.new`, JSON.stringify({ heapBytes, smaps }));
  renameSync(`${file}.new`, file);
}

await report();
setInterval(report, INTERVAL_MS).unref();
