import type { KvClient } from "../../../src/kv/index.ts";
import { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import { Violation } from "./violations.ts";

const GROUPS = 16;
const GROUP_KEYS = 250;
/** Reading all keys then takes twice the default TTL of a lock. */
const RECORD_MS = 5;
const UNTIL_CHECKPOINT_MS = 12_000;
const PATIENCE_MS = 200_000;

const keysOf = (group: number) => Array.from({ length: GROUP_KEYS }, (_, at) => `${group}/${at}`);

type Lease = Awaited<ReturnType<KvClient["leases"]["grant"]>>;

/** Each function sends the writes that read one group of keys. */
export const BURSTS: Readonly<
  Record<string, (kv: KvClient, group: number, lease: Lease) => Promise<unknown>>
> = {
  ranges: (kv, group) =>
    kv
      .txn()
      .range({ prefix: `${group}/` })
      .commit(),
  gets: (kv, group) =>
    keysOf(group)
      .reduce((txn, key) => txn.get(key) as never, kv.txn().put("x", ""))
      .commit(),
  "puts with options": (kv, group) =>
    Promise.all(keysOf(group).map((key) => kv.put(key, "2", { ifExists: true }))),
  comparisons: (kv, group) =>
    keysOf(group)
      .reduce((txn, key) => txn.if(key).is("1") as never, kv.txn())
      .put("x", "")
      .commit(),
  additions: (kv, group) => Promise.all(keysOf(group).map((key) => kv.add(key))),
  "ends of leases": (_kv, _group, lease) => lease.end(),
};

export interface BurstPlan {
  readonly seed: number;
  readonly kind: string;
  readonly holderCallsFollower: boolean;
  readonly changesLeader: boolean;
}

export function drawBurst(seed: number): BurstPlan {
  const dice = new Dice(seed, "cold burst");
  const kind = dice.pick(Object.keys(BURSTS));
  return { seed, kind, holderCallsFollower: dice.oneIn(2), changesLeader: dice.oneIn(3) };
}

/**
 * Sends a burst of writes that read from slow disks to a healthy cluster, while another client holds a lock.
 * @throws Violation if that lock is lost
 */
export async function runColdBurst({
  seed,
  kind,
  holderCallsFollower,
  changesLeader,
}: BurstPlan): Promise<void> {
  const cluster = await SimulatedCluster.start({
    seed,
    servers: 3,
    log: { segmentBytes: 1 << 22 },
    coldStore: { loadMs: 1, switchChance: 0 },
  });
  const run = <T>(work: Promise<T>) => cluster.complete(work, "the calls have ended", PATIENCE_MS);
  const leader = await cluster.elect();
  const followers = cluster.followers();
  const connect = (first: { address: string }, timeoutMs: number) =>
    cluster.kvClient(cluster.random, {
      servers: [...new Set([first, ...cluster.servers].map(({ address }) => address))],
      timeoutMs,
    });
  const sender = connect(leader, PATIENCE_MS);
  const leases: Lease[] = [];
  for (let group = 0; group < GROUPS; group++) {
    const lease = await run(sender.leases.grant(3_600_000));
    await run(
      keysOf(group)
        .reduce((txn, key) => txn.put(key, "1", { lease }), sender.txn())
        .commit(),
    );
    leases.push(lease);
  }
  await cluster.advance(UNTIL_CHECKPOINT_MS);
  for (const { pageCache } of cluster.servers) pageCache!.recordMs = RECORD_MS;

  const lock = await run(connect(holderCallsFollower ? followers[0]! : leader, 10_000).lock("held"));
  const burst = Promise.all(leases.map((lease, group) => BURSTS[kind]!(sender, group, lease)));
  if (changesLeader) {
    await cluster.advance(2_000);
    await run(leader.stop());
  }
  await run(burst);
  if (lock.signal.aborted) throw new Violation(`a lock was lost during another client's burst of ${kind}`);
  await run(lock.release());
}
