/** The group `growth` of the part `scale`: one server, compared with itself at a tenth of the keys. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { KvClient } from "../../src/kv/index.ts";
import { KV_CLIENT } from "../../test/support/child-programs.ts";
import { freePorts } from "../../test/support/free-ports.ts";
import { RealServer } from "../../test/support/real-server.ts";
import type { Comparison } from "../harness/comparison.ts";
import type { PartContext } from "../harness/part.ts";
import { percentile } from "../harness/percentile.ts";
import { poll, sleep } from "../harness/poll.ts";
import { runProgram } from "../harness/run-program.ts";
import { compiledPath } from "../harness/workers.ts";
import { runClosedLoop } from "../workers/closed-loop.ts";
import type * as OpenLoop from "../workers/open-loop.ts";

const KEYS = 20_000_000;
const QUICK_KEYS = 100_000;
const GROWTH = 10;
const PREFIXES = 1_000;
/** A prime, so that consecutive keys visit all prefixes in mixed order. */
const PREFIX_STRIDE = 7_919;
const VALUE = new Uint8Array(100);
const LOADERS = 8;
const TRANSACTION_KEYS = 100;
const STEADY_MS = 20_000;
/** The steady load runs in windows of this length, until the step that it accompanies has ended. */
const WINDOW_MS = 5_000;
const CALL_TIMEOUT_MS = 60_000;
/** This is short, so that the client's backoff does not add to the time of a start. */
const PROBE_TIMEOUT_MS = 200;
const START_TIMEOUT_MS = 1_800_000;

/** The duration of a step, and the p99 latency of the steady load beside it. */
interface Step {
  readonly seconds: number;
  readonly p99Ms: number;
}

interface Figures {
  readonly afterLoad: Step;
  readonly restartSeconds: number;
  readonly afterRestart: Step;
  readonly backup: Step;
  readonly joining: Step;
}

export async function measureGrowth(context: PartContext): Promise<Comparison[]> {
  const keys = context.quick ? QUICK_KEYS : KEYS;
  const small = await measure(context, keys / GROWTH);
  const large = await measure(context, keys);
  const row = (name: string, unit: string, ratio: number, of: (figures: Figures) => number): Comparison => ({
    benchmark: `${keys.toLocaleString("en-US")} keys: ${name}`,
    unit,
    sundial: [of(large)],
    peer: [of(small)],
    peerName: "a tenth of the keys",
    target: { kind: "atMost", ratio },
  });
  return [
    row("p99 after the load", "ms", 3, ({ afterLoad }) => afterLoad.p99Ms),
    row("p99 after a restart", "ms", 3, ({ afterRestart }) => afterRestart.p99Ms),
    row("p99 while a server joins", "ms", 3, ({ joining }) => joining.p99Ms),
    row("restart after SIGKILL", "s", GROWTH, ({ restartSeconds }) => restartSeconds),
    {
      ...row("a server joins", "s", 2, ({ joining }) => joining.seconds),
      peer: [large.backup.seconds],
      peerName: "a backup",
    },
  ];
}

async function measure({ workspace, quick, progress }: PartContext, keys: number): Promise<Figures> {
  const ports = await freePorts(2);
  const newServer = (id: number): RealServer =>
    new RealServer({ id, port: ports[id - 1]!, flags: [], ...workspace.placeFor(`growth-${id}`) });
  const first = newServer(1);
  const second = newServer(2);
  const kvClient = async (...args: readonly string[]): Promise<void> => {
    await runProgram(workspace, process.execPath, [KV_CLIENT, `--server=${first.address}`, ...args]);
  };
  const wait = (): Promise<void> => sleep(quick ? 0 : STEADY_MS);
  await startAndRead(first);
  const kv = new KvClient({ servers: [first.address], timeoutMs: CALL_TIMEOUT_MS });
  progress(`growth, ${keys} keys: loading`);
  await load(kv, keys);
  const afterLoad = await underSteadyLoad(kv, keys, wait);

  progress(`growth, ${keys} keys: restart`);
  await first.kill("SIGKILL");
  const restartSeconds = await secondsFor(() => startAndRead(first));
  const afterRestart = await underSteadyLoad(kv, keys, wait);

  progress(`growth, ${keys} keys: backup and join`);
  const file = join(workspace.directory, "backup");
  const backup = await underSteadyLoad(kv, keys, () => kvClient("snapshot", "save", file));
  rmSync(file);
  await kvClient("member", "add", "--learner", second.address);
  const joining = await underSteadyLoad(kv, keys, () => startAndRead(second, `--join=${first.address}`));

  await kv.close();
  for (const server of [second, first]) {
    await server.kill("SIGKILL");
    rmSync(server.dataDir, { recursive: true });
  }
  return { afterLoad, restartSeconds, afterRestart, backup, joining };
}

/** Returns a key of 40 bytes. */
function keyOf(number: number): string {
  const prefix = `growth/${(number * PREFIX_STRIDE) % PREFIXES}/`;
  return prefix.padEnd(32, "k") + String(number).padStart(8, "0");
}

async function load(kv: KvClient, keys: number): Promise<void> {
  let next = 0;
  const putNext = async (): Promise<void> => {
    const txn = kv.txn();
    for (let count = 0; count < TRANSACTION_KEYS; count++) txn.put(keyOf(next++), VALUE);
    await txn.commit();
  };
  await runClosedLoop(LOADERS, () => next < keys, putNext);
}

/** Runs a step beside 1,000 calls a second, which alternately put and get a random key. */
async function underSteadyLoad(kv: KvClient, keys: number, step: () => Promise<void>): Promise<Step> {
  // Use the compiled module, as the other benchmarks do.
  const { runOpenLoop }: typeof OpenLoop = await import(
    pathToFileURL(compiledPath("workers/open-loop")).href
  );
  const latenciesMs: number[] = [];
  let isRunning = true;
  const call = async (index: number): Promise<void> => {
    const key = keyOf(Math.floor(Math.random() * keys));
    if (index % 2 === 0) await kv.put(key, VALUE);
    else if ((await kv.get(key))?.value.length !== VALUE.length) throw new Error(`${key} has lost its value`);
  };
  const callSteadily = async (): Promise<void> => {
    while (isRunning)
      for (const { finishedMs } of await runOpenLoop(WINDOW_MS, call)) latenciesMs.push(finishedMs);
  };
  const timed = secondsFor(step).finally(() => {
    isRunning = false;
  });
  const [seconds] = await Promise.all([timed, callSteadily()]);
  return { seconds, p99Ms: percentile(latenciesMs, 99) };
}

async function secondsFor(step: () => Promise<void>): Promise<number> {
  const beganMs = performance.now();
  await step();
  return (performance.now() - beganMs) / 1000;
}

/** Resolves when the server has answered a linearizable read, for which it needs all keys. */
async function startAndRead(server: RealServer, ...flags: readonly string[]): Promise<void> {
  server.start(flags);
  await poll(`the start of ${server.name}`, START_TIMEOUT_MS, async () => {
    const kv = new KvClient({ servers: [server.address], timeoutMs: PROBE_TIMEOUT_MS });
    await kv.get(keyOf(0)).finally(() => kv.close());
    return true;
  });
}
