/** The first half of the test of ageing: servers that do the same work again and again must stop growing. */
import * as assert from "uvu/assert";
import type { ResourceName } from "../../../src/kv/protocol/resources.ts";
import { eventually } from "../../support/eventually.ts";
import { currentRevision } from "./requests.ts";
import type { AgeingServer, Footprint, Site } from "./site.ts";
import { EXPIRING, replaceLeases, replacePermissions, visit } from "./turnover.ts";
import { forceSnapshot, passLeadershipAround } from "./upheavals.ts";

export interface AgeingPlan {
  /** The first half of the rounds may fill caches and tables. */
  readonly rounds: number;
  /** The number of leases that exist at any time. Each round replaces all of them. */
  readonly leases: number;
  /** The number of clients that visit each server in a round. */
  readonly visits: number;
}

/** Leader changes and a snapshot follow the first of this many rounds. */
const ROUNDS_PER_LEADER = 4;

/** How far the second half may exceed the first. Buffers vary by the 16 MiB of log entries that a server can cache. */
const ALLOWED_GROWTH: Footprint = { heapMib: 2, buffersMib: 20, descriptors: 6 };

/** The resources of which nothing may remain when all clients have left. */
const RELEASED: readonly ResourceName[] = [
  "watchers",
  "poll_memory",
  "partial_requests",
  "unread_responses",
  "http_requests",
  "http_waits",
  "http_memory",
  "leases",
  "lease_memory",
  "lock_entries",
  "write_queue",
  "snapshot_downloads",
  "etcd_catch_ups",
];

/** Runs the rounds, and rejects if a server keeps growing. `onRound` receives each server's footprint. */
export async function age(
  { servers, cluster }: Site,
  plan: AgeingPlan,
  onRound: (footprints: readonly Footprint[]) => void = () => {},
): Promise<void> {
  const samples: Footprint[][] = [];
  let leases: Buffer[] = [];
  for (let round = 0; round < plan.rounds; round++) {
    const leaderAt = Math.floor(round / ROUNDS_PER_LEADER) % servers.length;
    const leader = servers[leaderAt]!;
    const { kv } = leader.tenants.root;
    for (let visits = 0; visits < plan.visits; visits++) await Promise.all(servers.map(visit));
    leases = await replaceLeases(leader, leases, plan.leases);
    await replacePermissions(leader);
    await eventually(
      "the lock entries expire",
      async () => (await kv.count({ prefix: EXPIRING })) === 0 || undefined,
    );
    await kv.compact(await currentRevision(kv));
    if (cluster !== undefined && round % ROUNDS_PER_LEADER === 0) {
      const { id } = await cluster.leader();
      await forceSnapshot(cluster, servers[id - 1]!.tenants.root.kv, (id % servers.length) + 1);
      await passLeadershipAround(cluster, kv, leaderAt + 1);
    }
    await cluster?.settled();
    samples.push(await Promise.all(servers.map((server) => server.footprint())));
    onRound(samples.at(-1)!);
  }
  for (const at of servers.keys())
    requireLevel(
      `server ${at + 1}`,
      samples.map((footprints) => footprints[at]!),
    );
  await replaceLeases(servers[0]!, leases, 0);
  for (const server of servers) await requireReleased(server);
}

function requireLevel(name: string, samples: readonly Footprint[]): void {
  for (const figure of Object.keys(ALLOWED_GROWTH) as (keyof Footprint)[]) {
    const values = samples.map((sample) => sample[figure]);
    const growth = Math.max(...values) - Math.max(...values.slice(0, values.length / 2));
    const series = values.map((value) => value.toFixed(1)).join(", ");
    assert.ok(growth <= ALLOWED_GROWTH[figure], `${figure} of ${name} does not level off: ${series}`);
  }
}

async function requireReleased(server: AgeingServer): Promise<void> {
  const stub = await server.connect();
  await eventually("the gauges return to 0", async () => {
    const { resources } = await stub.resources({ withHolders: false });
    const held = resources.filter(({ name, used }) => used > 0 && RELEASED.includes(name as ResourceName));
    assert.equal(held, [], JSON.stringify(held));
    return true;
  });
  server.disconnect();
}
