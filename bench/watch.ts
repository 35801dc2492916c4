/**
 * How soon a watcher hears of a change: `npx tsx bench/watch.ts`.
 *
 * Three servers on this machine. One client puts at the leader, one put at a time; the time is from its call until a watcher
 * in the same process has the change.
 */
import { setTimeout as pause } from "node:timers/promises";
import { KvClient } from "../src/kv/index.ts";
import { SERVERS } from "./harness/kv-cluster.ts";
import { median } from "./harness/median.ts";
import { Workspace } from "./harness/workspace.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const WARM_UP = 500;
const PUTS = 1_000;
/** In which the watcher's next call reaches its server. */
const PAUSE_MS = 2;

async function measure(leader: string, watched: string): Promise<string> {
  const [writer, watcher] = [new KvClient({ servers: [leader] }), new KvClient({ servers: [watched] })];
  const changes = watcher.watch({ key: "key", from: (await writer.put("key", "")).revision + 1 });
  const times: number[][] = [];
  for (let put = 0; put < WARM_UP + PUTS; put++) {
    const next = changes.next();
    await pause(PAUSE_MS);
    const beganMs = performance.now();
    const ends = [next, writer.put("key", "value")].map((end) => end.then(() => performance.now() - beganMs));
    times.push(await Promise.all(ends));
  }
  writer.close();
  watcher.close();
  const [heard, put] = [0, 1].map((at) => median(times.slice(WARM_UP).map((ms) => ms[at]!))!.toFixed(2));
  return `hears of a put after ${heard} ms; the put takes ${put} ms`;
}

const workspace = new Workspace();
process.on("exit", () => workspace.close());
const cluster = await SundialCluster.start(workspace);
const [addresses, leader] = [cluster.addresses.split(","), await cluster.leader()];
console.log(`a watcher at the leader ${await measure(addresses[leader]!, addresses[leader]!)}`);
console.log(
  `a watcher at a follower ${await measure(addresses[leader]!, addresses[(leader + 1) % SERVERS]!)}`,
);
process.exit(0);
