/**
 * Loaded into a server by `node --import`: how long its event loop was held, and how much memory it took, a line a second in a
 * file beside its data directory.
 *
 * Time in which the main thread was ready to run and got no processor does not count (the second number of proc(5)'s
 * schedstat): that is the machine's, and not the server's. Neither do the pages of LMDB's file that are mapped: those are the
 * system's, to be had back at any time.
 */
import { appendFileSync, readFileSync } from "node:fs";

const TICK_MS = 5;
const dataDir = process.argv.find((arg) => arg.startsWith("--data-dir="))?.slice("--data-dir=".length);

function waitedMs() {
  return Number(readFileSync("/proc/self/schedstat", "latin1").split(" ")[1]) / 1e6;
}

function ownBytes() {
  return Number(/^RssAnon:\s+(\d+) kB$/m.exec(readFileSync("/proc/self/status", "latin1"))[1]) * 1024;
}

let heldMs = 0;
let tickedMs = performance.now();
let waitedBeforeMs = waitedMs();
let toldMs = tickedMs;

setInterval(() => {
  const nowMs = performance.now();
  const waitedNowMs = waitedMs();
  heldMs = Math.max(heldMs, nowMs - tickedMs - TICK_MS - (waitedNowMs - waitedBeforeMs));
  tickedMs = nowMs;
  waitedBeforeMs = waitedNowMs;
  if (nowMs - toldMs < 1000) return;
  appendFileSync(
    `${dataDir}.loop`,
    `${JSON.stringify({ atMs: Date.now(), heldMs, ownBytes: ownBytes() })}\n`,
  );
  toldMs = nowMs;
  heldMs = 0;
}, TICK_MS).unref();
