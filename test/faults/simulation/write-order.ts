/**
 * One client makes bursts of puts and deletes of a few keys, and gives some of them up, while servers and connections
 * fail. Afterwards, each key's history must fit the order of the calls and their results (rules 10.1 and 10.2).
 */
import { mayBeApplied } from "../../../src/kv/client/calls/call-failures.ts";
import { KvClient, KvError, type KvPutOptions } from "../../../src/kv/index.ts";
import { sleep } from "../../../src/kv/platform/sleep.ts";
import { SimulatedClientWorld } from "../../support/simulated/client-world.ts";
import { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { CALM } from "../../support/simulated/network.ts";
import { Dice } from "./dice.ts";

const CLIENT = "writer";
const KEYS = ["a", "b", "c"];
const BURSTS = 40;
/** No lease expires during a run, so only the client deletes keys. */
const TTL_MS = 3_600_000;

interface Call {
  readonly kind: "put" | "delete";
  readonly hasOwnLimit: boolean;
  /** The revision of an acknowledged change, or why there is none. */
  outcome?: number | "missing" | "uncertain" | "failed";
}

/** A change in a key's history. A put's value is the index of its call. */
interface Change {
  readonly revision: number;
  readonly call: number | undefined;
}

export interface OrderRun {
  readonly seed: number;
  /** Without faults, a call may fail only by its own timeout or signal. */
  readonly hasFaults: boolean;
  /** Plants a bug in the client. */
  readonly sabotage?: (kv: KvClient) => void;
}

/** Returns the violations that the run has shown. */
export async function checkWriteOrder({ seed, hasFaults, sabotage }: OrderRun): Promise<string[]> {
  const cluster = await SimulatedCluster.start({ seed });
  await cluster.converge();
  const { network } = cluster;
  const servers = cluster.servers.map(({ address }) => address);
  const connect = (host: string): KvClient =>
    new KvClient({ servers, world: new SimulatedClientWorld(network, host, cluster.random) });
  const kv = connect(CLIENT);
  sabotage?.(kv);
  const run = async (): Promise<string[]> => {
    const { id: lease } = await kv.leases.grant(TTL_MS, { keepAlive: false });
    network.weather = { ...CALM, minDelayMs: 5, maxDelayMs: 20 };
    const writer = new Writer(cluster, kv, lease, new Dice(seed, "writes"));
    const faults = hasFaults ? makeFaults(cluster, new Dice(seed, "faults"), writer) : undefined;
    await writer.run();
    await faults;
    // Copies of abandoned writes may still be on their way.
    await sleep(cluster.clock, 15_000);
    const reader = connect("reader");
    const violations: string[] = [];
    for (const [key, calls] of writer.calls) {
      const found = violationsIn(await historyOf(reader, key), calls);
      if (!hasFaults && calls.some(failedWithoutLimit)) found.push("a call failed on a healthy cluster");
      violations.push(...found.map((violation) => `seed ${seed}, key ${key}: ${violation}`));
    }
    return violations;
  };
  const violations = await cluster.complete(run(), "the writes have ended", 600_000);
  cluster.witness.requireHarmony();
  return violations;
}

class Writer {
  readonly calls = new Map(KEYS.map((key) => [key, [] as Call[]]));
  isDone = false;
  private readonly cluster: SimulatedCluster;
  private readonly kv: KvClient;
  private readonly expiries: readonly KvPutOptions[];
  private readonly dice: Dice;

  constructor(cluster: SimulatedCluster, kv: KvClient, lease: string, dice: Dice) {
    this.cluster = cluster;
    this.kv = kv;
    this.expiries = [{}, {}, { lease }, { ttlMs: TTL_MS }];
    this.dice = dice;
  }

  async run(): Promise<void> {
    const { dice } = this;
    const running: Promise<void>[] = [];
    for (let burst = 0; burst < BURSTS; burst++) {
      const key = dice.pick(KEYS);
      const expiry = dice.pick(this.expiries);
      // The first burst takes longer than the default timeout if each put needs a round trip.
      const count = burst === 0 ? 400 : dice.pick([1, 2, 5, 20]);
      const limitedShare = burst === 0 ? 0 : dice.pick([0, 0.3, 1]);
      for (let made = 0; made < count; made++)
        running.push(this.write(key, expiry, dice.random() < limitedShare));
      await sleep(this.cluster.clock, dice.between(0, 400));
    }
    await Promise.all(running);
    this.isDone = true;
  }

  private async write(key: string, expiry: KvPutOptions, hasOwnLimit: boolean): Promise<void> {
    const { dice, kv } = this;
    const call: Call = { kind: dice.oneIn(15) ? "delete" : "put", hasOwnLimit };
    const value = String(this.calls.get(key)!.push(call) - 1);
    const limits = hasOwnLimit ? this.drawLimit() : {};
    try {
      const done = await (call.kind === "put"
        ? kv.put(key, value, { ...expiry, ...limits })
        : kv.delete(key, limits));
      call.outcome = done?.revision ?? "missing";
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      call.outcome = mayBeApplied(error) ? "uncertain" : "failed";
    }
  }

  private drawLimit(): { timeoutMs: number } | { signal: AbortSignal } {
    const limitMs = this.dice.between(10, 400);
    if (this.dice.oneIn(2)) return { timeoutMs: limitMs };
    const controller = new AbortController();
    this.cluster.clock.after(limitMs, () => controller.abort());
    return { signal: controller.signal };
  }
}

/** Makes one fault after another, until the writer is done. */
async function makeFaults(
  { servers, network, clock }: SimulatedCluster,
  dice: Dice,
  writer: Writer,
): Promise<void> {
  while (!writer.isDone) {
    const server = dice.pick(servers);
    const kind = dice.pick(["stall", "stall", "stalled replies", "pause", "drop"] as const);
    const [from, to] = kind === "stall" ? [CLIENT, server.address] : [server.address, CLIENT];
    if (kind === "pause") server.pause();
    else if (kind === "drop") network.hostAt(server.address)?.dropIncomingConnections();
    else network.stall(from, to);
    await sleep(clock, dice.between(100, 2_500));
    if (kind === "pause") server.resume();
    else network.goOn(from, to);
    await sleep(clock, dice.between(0, 300));
  }
}

async function historyOf(kv: KvClient, key: string): Promise<Change[]> {
  const changes: Change[] = [];
  for await (const page of kv.history(key))
    for (const { kind, modRevision, value } of page.changes)
      changes.push({ revision: modRevision, call: kind === "put" ? Number(String(value)) : undefined });
  return changes.reverse();
}

function failedWithoutLimit({ hasOwnLimit, outcome }: Call): boolean {
  return !hasOwnLimit && (outcome === "failed" || outcome === "uncertain");
}

function violationsIn(history: readonly Change[], calls: readonly Call[]): string[] {
  const violations: string[] = [];
  const byRevision = new Map(history.map((change) => [change.revision, change]));
  for (const [at, { kind, outcome }] of calls.entries()) {
    if (typeof outcome !== "number") continue;
    const change = byRevision.get(outcome);
    if (change === undefined || change.call !== (kind === "put" ? at : undefined))
      violations.push(`the acknowledged call ${at} is not in the history at its revision`);
  }
  let previous = -1;
  for (const { revision, call: put } of history) {
    const call = put ?? deleteAt(revision, calls, previous);
    if (call <= previous) violations.push(`the change at revision ${revision} is out of order`);
    else if (calls[call]!.outcome === "failed") violations.push(`call ${call} has failed, but took effect`);
    previous = Math.max(previous, call);
  }
  return violations;
}

/** Returns the call that was acknowledged with this revision, or else the first uncertain delete after `previous`. */
function deleteAt(revision: number, calls: readonly Call[], previous: number): number {
  const acknowledged = calls.findIndex(({ outcome }) => outcome === revision);
  if (acknowledged !== -1) return acknowledged;
  return calls.findIndex(
    ({ kind, outcome }, at) => at > previous && kind === "delete" && outcome === "uncertain",
  );
}
