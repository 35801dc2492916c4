import type { KvClient } from "../../../src/kv/index.ts";
import { KvError } from "../../../src/kv/index.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import { Violation } from "./violations.ts";

const MIB = 1 << 20;
const PLAN = memoryPlan(512 * MIB, "native");
/** The room that the plan leaves for keys. The rest of a nearly full store is only simulated, to save time. */
const KEY_ROOM_BYTES = 24 * MIB;
const KEY_BYTES = 4_000;
const BATCH_KEYS = 100;
const LARGE_VALUE = Buffer.alloc(256 << 10, "v");
const WRITE_PAUSE_MS = 20;
const BURST_MS = 1_500;
/** What servers.md promises. */
const AFTER_BURST_MS = 5_000;
const AFTER_DELETES_MS = 90_000;

export interface SqueezePlan {
  readonly seed: number;
  /** What fills the last memory, beside a burst of clients. */
  readonly writes: "large values" | "keys";
  readonly servers: number;
  /** How far each server is from being short of memory at the start. Estimates do not explain all of its memory. */
  readonly roomMib: readonly number[];
  /** How much more memory the clients' requests take than the servers estimate. */
  readonly costFactor: number;
}

export function drawSqueeze(seed: number): SqueezePlan {
  const dice = new Dice(seed, "memory squeeze");
  const servers = dice.pick([1, 3]);
  return {
    seed,
    writes: dice.oneIn(3) ? "keys" : "large values",
    servers,
    roomMib: Array.from({ length: servers }, () => dice.pick([4, 4, 10, 30, 80])),
    costFactor: dice.fraction(1, 2),
  };
}

/**
 * Takes a healthy cluster with a nearly full store to the end of its memory, and then removes the cause.
 * @throws Violation if a server exceeds its limit, or puts do not resume
 */
export async function runSqueeze(plan: SqueezePlan): Promise<void> {
  const cluster = await startNearlyFull(plan);
  const run = <T>(work: Promise<T>) => cluster.complete(work, "the calls have ended", AFTER_DELETES_MS);
  const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
  const ends = cluster.servers.map((server) => server.simulatedMemory.startBurst(plan.costFactor));
  if (plan.writes === "keys") await putKeysUntilRefused(cluster, kv);
  else await replaceLargeValue(cluster, kv);
  for (const end of ends) end();
  requireAlive(cluster);

  if (plan.writes === "keys") await run(kv.deleteRange({ prefix: "batch/" }));
  const limitMs = plan.writes === "keys" ? AFTER_DELETES_MS : AFTER_BURST_MS;
  const endMs = cluster.clock.nowMs + limitMs;
  while (!(await run(succeeds(kv.put("small", "v")))) && cluster.clock.nowMs <= endMs)
    await cluster.advance(500);
  requireAlive(cluster);
  if (cluster.clock.nowMs > endMs)
    throw new Violation(`puts are still refused ${limitMs} ms after a load of ${plan.writes} has gone`);
  kv.close();
}

async function startNearlyFull({ seed, servers, roomMib }: SqueezePlan): Promise<SimulatedCluster> {
  const log = { segmentBytes: 1 << 22 };
  const cluster = new SimulatedCluster({ seed, servers, log, isWitnessed: false });
  const runtimeBytes = PLAN.runtimeBytes + PLAN.commonBytes - KEY_ROOM_BYTES;
  for (const server of cluster.servers) {
    server.memoryPlan = { ...PLAN, runtimeBytes, commonBytes: KEY_ROOM_BYTES };
    await cluster.startServer(server);
    server.simulatedMemory.leaveRoom(roomMib[server.id - 1]! * MIB);
  }
  await cluster.elect();
  return cluster;
}

async function putKeysUntilRefused(cluster: SimulatedCluster, kv: KvClient): Promise<void> {
  for (let batch = 0; ; batch++) {
    let txn = kv.txn();
    for (let at = 0; at < BATCH_KEYS; at++)
      txn = txn.put(`batch/${batch}/${at}/`.padEnd(KEY_BYTES, "x"), "v");
    if (!(await cluster.complete(succeeds(txn.commit()), "a batch is put or refused"))) return;
    await cluster.advance(WRITE_PAUSE_MS);
  }
}

async function replaceLargeValue(cluster: SimulatedCluster, kv: KvClient): Promise<void> {
  for (const endMs = cluster.clock.nowMs + BURST_MS; cluster.clock.nowMs < endMs;) {
    await cluster.complete(succeeds(kv.put("large", LARGE_VALUE)), "a value is put or refused");
    await cluster.advance(WRITE_PAUSE_MS);
  }
}

async function succeeds(write: Promise<unknown>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    if (error instanceof KvError) return false;
    throw error;
  }
}

function requireAlive({ servers }: SimulatedCluster): void {
  for (const { id, failure } of servers)
    if (failure !== undefined) throw new Violation(`server ${id} has ended: ${failure}`);
}
