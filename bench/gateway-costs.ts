/**
 * Measures what the gateway costs etcd as jobs grow, with one etcd member. Exits with 1 if a result misses its target.
 *
 *     npm run bench -- gateway-costs [--keys=200000] [--waiters=1000] [--hashed] [--root=DIRECTORY]
 *
 * `--hashed` uses hashes as keys instead of consecutive numbers, and `--root` measures another build. `--keys=0` and
 * `--waiters=0` omit those measurements.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { KvClient } from "../src/kv/index.ts";
import { EtcdServer } from "../test/support/etcd-server.ts";
import { freePorts } from "../test/support/free-ports.ts";
import { RealGateway } from "../test/support/real-server.ts";
import { cpuSeconds } from "./harness/machine.ts";
import { poll, sleep } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { ROOT } from "./harness/workers.ts";
import { Workspace } from "./harness/workspace.ts";
import { etcdProgram } from "./peers/etcd/etcd-program.ts";

const { values: options } = parseArgs({
  options: {
    keys: { type: "string", default: "200000" },
    waiters: { type: "string", default: "1000" },
    hashed: { type: "boolean", default: false },
    root: { type: "string", default: ROOT },
  },
});

const VALUE = "v".repeat(100);
const TRANSACTION_KEYS = 125;
/** The small job runs on this many prefixes, because one run takes only a few clock ticks. */
const SMALL_RUNS = 3;
const IDLE_SECONDS = 12;
const TARGETS = { growth: 15, download: 2, cores: 0.25 };

/** One etcd member with a gateway in front of it. */
interface Setup {
  readonly etcd: EtcdServer;
  readonly gateway: RealGateway;
  readonly kv: KvClient;
}

const workspace = new Workspace();
process.on("exit", () => workspace.close());
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));

async function withSetup<T>(work: (setup: Setup) => Promise<T>): Promise<T> {
  const [port, clientPort, peerPort] = await freePorts(3);
  const etcd = new EtcdServer({
    ...workspace.placeFor(`etcd-${clientPort}`),
    url: `http://127.0.0.1:${clientPort}`,
    peerUrl: `http://127.0.0.1:${peerPort}`,
    executable: await etcdProgram(workspace),
  });
  const gateway = new RealGateway(etcd.url, {
    host: "127.0.0.1",
    port: port!,
    flags: ["--host=127.0.0.1"],
    executable: join(options.root, "bin", "kv_server"),
    launch: workspace.launcher("gateway"),
  });
  etcd.start();
  gateway.start();
  await gateway.line(/listening/);
  const kv = new KvClient({ servers: [gateway.address], timeoutMs: 120_000 });
  const result = await work({ etcd, gateway, kv });
  kv.close();
  await Promise.all([gateway.kill("SIGKILL"), etcd.kill("SIGKILL")]);
  return result;
}

/** Returns the total size of the keys and values. */
async function fill(kv: KvClient, prefix: string, keys: number): Promise<number> {
  let bytes = 0;
  for (let first = 0; first < keys; first += TRANSACTION_KEYS) {
    const txn = kv.txn();
    for (let at = first; at < Math.min(keys, first + TRANSACTION_KEYS); at++) {
      const number = String(at).padStart(8, "0");
      const key = prefix + (options.hashed ? createHash("md5").update(number).digest("hex") : number);
      txn.put(key, VALUE);
      bytes += key.length + VALUE.length;
    }
    await txn.commit();
  }
  return bytes;
}

function report(text: string, figure: number, target: number): void {
  console.log(`${text}: ${figure.toFixed(2)} (at most ${target}) ${figure <= target ? "ok" : "MISSED"}`);
  if (!(figure <= target)) process.exitCode = 1;
}

/** Returns etcd's CPU time in milliseconds for one run of each job. */
async function jobCosts(setup: Setup, keys: number, runs: number): Promise<Map<string, number>> {
  const { kv, etcd, gateway } = setup;
  const prefixes = Array.from({ length: runs }, (_, at) => `data${at}/`);
  const costs = new Map<string, number>();
  const command = (...args: string[]): Promise<string> =>
    runProgram(workspace, process.execPath, [
      join(options.root, "bin", "kv_client"),
      `--server=${gateway.address}`,
      ...args,
    ]);
  const measure = async (name: string, countKeys: (prefix: string) => Promise<number>): Promise<void> => {
    // A job must not benefit from what the gateway has cached for earlier jobs.
    await gateway.kill("SIGKILL");
    gateway.start();
    await gateway.line(/listening/);
    const before = cpuSeconds(etcd.pid).own;
    for (const prefix of prefixes) {
      const count = await countKeys(prefix);
      if (count !== keys) throw new Error(`${name} handled ${count} of ${keys} keys`);
    }
    costs.set(name, (1_000 * (cpuSeconds(etcd.pid).own - before)) / runs);
  };
  const linesWithKeys = (text: string): number =>
    text.split("\n").filter((line) => /[\da-f]{8}/.test(line)).length;
  for (const prefix of prefixes) await fill(kv, prefix, keys);
  await measure("ls", async (prefix) => linesWithKeys(await command("ls", prefix)));
  await measure(
    "export",
    async (prefix) => (await command("export", `--prefix=${prefix}`)).split(VALUE).length - 1,
  );
  await measure("reverse listing", async (prefix) => {
    let count = 0;
    for await (const { entries } of kv.list({ prefix, reverse: true })) count += entries.length;
    return count;
  });
  await measure("del --prefix", async (prefix) => {
    await command("del", "--prefix", prefix);
    return keys - (await kv.count({ prefix }));
  });
  for (const prefix of prefixes) await fill(kv, prefix, keys);
  await measure("deleteRange", (prefix) => kv.deleteRange({ prefix }));
  return costs;
}

async function growth(keys: number): Promise<void> {
  const small = await withSetup((setup) => jobCosts(setup, keys / 10, SMALL_RUNS));
  const large = await withSetup((setup) => jobCosts(setup, keys, 1));
  for (const [name, largeMs] of large) {
    const smallMs = small.get(name)!;
    const text = `${name} costs etcd ${smallMs.toFixed(0)} ms for ${keys / 10} keys and ${largeMs.toFixed(0)} ms for ${keys}; ratio`;
    report(text, largeMs / smallMs, TARGETS.growth);
  }
}

async function catchUp({ kv, etcd }: Setup, changes: number): Promise<void> {
  const sentBytes = async (): Promise<number> => {
    const metrics = await (await fetch(`${etcd.url}/metrics`)).text();
    return Number(/^etcd_network_client_grpc_sent_bytes_total (\S+)/m.exec(metrics)![1]);
  };
  const backlog = await fill(kv, "data/", changes);
  const before = await sentBytes();
  let seen = 0;
  for await (const _ of kv.watch({ prefix: "data/", from: 2 })) if (++seen === changes) break;
  const ratio = ((await sentBytes()) - before) / backlog;
  report(`a watcher catches up with ${changes} changes; bytes downloaded per byte`, ratio, TARGETS.download);
}

async function idleWaiters({ kv, etcd, gateway }: Setup, waiters: number): Promise<void> {
  const lock = await kv.lock("lock");
  for (let at = 0; at < waiters; at++) {
    kv.lock("lock").catch(() => {});
    await sleep(10);
  }
  const isComplete = async (): Promise<boolean> =>
    (await kv.count({ prefix: "lock/", withLocks: true })) === waiters + 1;
  await poll("all waiters to join", 120_000, async () => (await isComplete()) || undefined);
  const used = (): number => cpuSeconds(etcd.pid).own + cpuSeconds(gateway.pid).own;
  const before = used();
  await sleep(IDLE_SECONDS * 1_000);
  const cores = (used() - before) / IDLE_SECONDS;
  if (!lock.isHeld || !(await isComplete())) throw new Error("the holder or a waiter has lost its place");
  report(`${waiters} idle lock waiters; cores for etcd and the gateway`, cores, TARGETS.cores);
}

console.log((await runProgram(workspace, await etcdProgram(workspace), ["--version"])).split("\n")[0]);
if (Number(options.keys) > 0) {
  await growth(Number(options.keys));
  await withSetup((setup) => catchUp(setup, Number(options.keys)));
}
if (Number(options.waiters) > 0) await withSetup((setup) => idleWaiters(setup, Number(options.waiters)));
