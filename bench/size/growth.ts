/** The group `growth` of the part `scale`: one server, compared with itself at a tenth of the keys. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { KvClient } from "../../src/kv/index.ts";
import type { Comparison } from "../harness/comparison.ts";
import { freePorts } from "../harness/free-port.ts";
import type { PartContext } from "../harness/part.ts";
import { percentile } from "../harness/percentile.ts";
import { poll, sleep } from "../harness/poll.ts";
import { runProgram } from "../harness/run-program.ts";
import { compiledPath, ROOT } from "../harness/workers.ts";
import type { Running, Workspace } from "../harness/workspace.ts";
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
  const first = new Server(workspace, 1, ports[0]!);
  const second = new Server(workspace, 2, ports[1]!);
  const wait = (): Promise<void> => sleep(quick ? 0 : STEADY_MS);
  await first.start();
  const kv = new KvClient({ servers: [first.address], timeoutMs: CALL_TIMEOUT_MS });
  progress(`growth, ${keys} keys: loading`);
  await load(kv, keys);
  const afterLoad = await underSteadyLoad(kv, keys, wait);

  progress(`growth, ${keys} keys: restart`);
  await first.kill();
  const restartSeconds = await secondsFor(() => first.start());
  const afterRestart = await underSteadyLoad(kv, keys, wait);

  progress(`growth, ${keys} keys: backup and join`);
  const file = join(workspace.directory, "backup");
  const backup = await underSteadyLoad(kv, keys, () => first.command("snapshot", "save", file));
  rmSync(file);
  await first.command("member", "add", "--learner", second.address);
  const joining = await underSteadyLoad(kv, keys, () => second.start(`--join=${first.address}`));

  await kv.close();
  await second.remove();
  await first.remove();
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
  // Use the compiled module, because it starts itself in a thread, where tsx does not run.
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

/** A `kv_server` and its data directory. */
class Server {
  readonly address: string;
  private readonly workspace: Workspace;
  private readonly name: string;
  private readonly args: readonly string[];
  private running: Running | undefined;

  constructor(workspace: Workspace, id: number, port: number) {
    this.workspace = workspace;
    this.address = `localhost:${port}`;
    this.name = `growth-${id}`;
    const dataDir = workspace.subdirectory(this.name);
    this.args = [join(ROOT, "bin", "kv_server"), `--id=${id}`, `--port=${port}`, `--data-dir=${dataDir}`];
  }

  /** Resolves when the server has answered a linearizable read, for which it needs all keys. */
  async start(...flags: readonly string[]): Promise<void> {
    this.running = this.workspace.start(this.name, process.execPath, [...this.args, ...flags]);
    await poll(`the start of ${this.name}`, START_TIMEOUT_MS, async () => {
      const kv = new KvClient({ servers: [this.address], timeoutMs: PROBE_TIMEOUT_MS });
      await kv.get(keyOf(0)).finally(() => kv.close());
      return true;
    });
  }

  /** Runs `kv_client` against this server. */
  async command(...args: readonly string[]): Promise<void> {
    const client = [join(ROOT, "bin", "kv_client"), `--server=${this.address}`];
    await runProgram(this.workspace, process.execPath, [...client, ...args]);
  }

  async kill(): Promise<void> {
    await this.running?.stop("SIGKILL");
  }

  async remove(): Promise<void> {
    await this.kill();
    this.workspace.removeSubdirectory(this.name);
  }
}
