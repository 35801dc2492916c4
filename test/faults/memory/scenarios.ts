/**
 * Fixed loads that print figures. A scenario fails if a server fails or the load cannot be set up. Those named `full-*`
 * also fail if a size that the manual promises is not reached. Each ends by removing its load, after which the
 * servers must work again by themselves.
 */
import type { KvClient } from "../../../src/kv/index.ts";
import { SESSION_IDLE_LIMIT_MS } from "../../../src/kv/native/state/limits.ts";
import { newName } from "../ageing/requests.ts";
import type { Clients } from "./clients.ts";
import { CONNECTION_ROWS, checkFullConnections } from "./full-connections.ts";
import { checkFullHttp } from "./full-http.ts";
import { checkFullImport } from "./full-import.ts";
import {
  checkFullKeys,
  checkFullLeases,
  checkFullQuota,
  checkFullSessions,
  checkFullState,
} from "./full-store.ts";
import type { LimitedServer, Subject } from "./limited-server.ts";
import { runPool, timeLimit, waitAtMost } from "./pool.ts";
import { checkQueue } from "./queue.ts";
import { RECOVERY_MS, requireService, untilAccepted } from "./recovery.ts";
import { explain } from "./run.ts";
import { type Layout, Site } from "./site.ts";
import { LARGE_VALUE, WATCHED_VALUE } from "./store.ts";
import { Tally } from "./tally.ts";
import { awaitChange, WATCHER_TIMEOUT_MS, type WatchOutcome } from "./watcher.ts";

const CONCURRENCY = 32;
const CONNECT_LIMIT_MS = 120_000;
const DELIVERY_LIMIT_MS = 60_000;
const PUT_TIMEOUT_MS = 60_000;
const GET_TIMEOUT_MS = 240_000;
const FEW_CLIENTS = 4;
const MISSED_BYTES = 60e6;
const ONE_SERVER: Layout = { members: 1, hasGateway: false, hasTls: false };

/** One measurement on new servers. */
interface Trial {
  readonly title: string;
  readonly layout: Layout;
  /** The memory that the trial is about, which overrides `--memory-mib`. */
  readonly memoryMib?: number;
  /** How long the load stays after its clients have left. Default: 0. */
  readonly lingersMs?: number;
  /** Prints its figures. */
  measure(site: Site, clients: Clients): Promise<void>;
}

/** Each scenario takes the value of `--count`, or undefined for its default. */
export const SCENARIOS: Readonly<Record<string, (count: number | undefined) => Trial[]>> = {
  watchers: (count = 3_000) => [
    {
      title: `${count} TLS watchers of one key, and a put of 100 kB`,
      layout: { members: 1, hasGateway: false, hasTls: true },
      measure: (site, clients) => measureWatchers(site.members[0]!, clients, count),
    },
  ],
  uploads: (count = 200) =>
    [false, true].map((hasTls) => ({
      title: `${count} puts of 1 MiB to ${hasTls ? "the leader of three TLS servers" : "one plain server"}`,
      layout: { members: hasTls ? 3 : 1, hasGateway: false, hasTls },
      measure: async (site, clients) => measureUploads(await site.leader(), clients, count),
    })),
  "gateway-reads": (count = 900) =>
    [1, count].map((keys) => ({
      title: `${count} clients get 1 MiB from a gateway, ${keys === 1 ? "all the same key" : "each another key"}`,
      layout: { members: 0, hasGateway: true, hasTls: false },
      measure: (site, clients) => measureGatewayReads(site, clients, count, keys),
    })),
  "catch-up": (count = CONCURRENCY) =>
    [1_000, 100_000, LARGE_VALUE.length].map((valueBytes) => ({
      title: `a follower of three TLS servers has missed ${MISSED_BYTES / 1e6} MB in values of ${valueBytes} bytes`,
      layout: { members: 3, hasGateway: false, hasTls: true },
      measure: (site, clients) => measureCatchUp(site, clients, count, valueBytes),
    })),
  queue: (count = 1_500) => [
    {
      title: `a queue of short keys for three times the key memory, beside ${count} TLS clients`,
      layout: { ...ONE_SERVER, hasTls: true },
      measure: (site, clients) => checkQueue(site, clients, count),
    },
  ],
  "full-keys": () => [
    { title: "keys of 40 bytes, until the memory is full", layout: ONE_SERVER, measure: checkFullKeys },
  ],
  "full-leases": () => [
    {
      title: "a million expiring keys, and the reserve for locks",
      layout: ONE_SERVER,
      measure: checkFullLeases,
    },
  ],
  "full-sessions": (members = 1) => [
    {
      title: "new sessions, until one is refused",
      layout: { ...ONE_SERVER, members },
      lingersMs: SESSION_IDLE_LIMIT_MS,
      measure: checkFullSessions,
    },
  ],
  "full-state": (members = 1) => [
    {
      title: "keys until the memory is full, and then new sessions",
      layout: { ...ONE_SERVER, members },
      lingersMs: SESSION_IDLE_LIMIT_MS,
      measure: checkFullState,
    },
  ],
  "full-quota": (quotaMib) => [
    {
      title: "values of 1 MiB, until the history and the quota are full",
      layout: ONE_SERVER,
      measure: (site, clients) => checkFullQuota(site, clients, quotaMib),
    },
  ],
  "full-connections": (count) =>
    CONNECTION_ROWS.filter(({ connections }) => count === undefined || count === connections).map((row) => ({
      title: `${row.connections} ${row.hasTls ? "TLS" : "plain"} connections in ${row.memoryMib} MiB, beside ${row.leases} leases and up to ${row.keysMib} MiB of keys`,
      layout: { ...ONE_SERVER, hasTls: row.hasTls },
      memoryMib: row.memoryMib,
      measure: (site, clients) => checkFullConnections(site, clients, row),
    })),
  "full-http": () => [
    { title: "4,096 HTTP connections, and their timeouts", layout: ONE_SERVER, measure: checkFullHttp },
  ],
  "full-import": () => [
    {
      title: "configuration files of 8 MiB and 250,000 values",
      layout: ONE_SERVER,
      measure: checkFullImport,
    },
  ],
  "full-cluster": (members = 64) => [
    {
      title: `${members} members, a put, and a failover`,
      layout: { ...ONE_SERVER, members },
      measure: measureFailover,
    },
  ],
};

/** Returns whether all trials passed. */
export async function runScenario(
  name: string,
  subject: Subject,
  count: number | undefined,
): Promise<boolean> {
  const trials = SCENARIOS[name]!(count);
  if (trials.length === 0) console.log(`${name} has no trial for --count ${count}`);
  let hasPassed = trials.length > 0;
  for (const { title, layout, measure, lingersMs = 0, memoryMib = subject.memoryMib } of trials) {
    console.log(title);
    const site = new Site({ ...subject, memoryMib });
    try {
      await site.guard(site.start(layout));
      const clients = site.newClients();
      await site.guard(measure(site, clients));
      clients.close();
      await site.guard(deleteFill(site));
      console.log(`  ${await site.guard(requireService(site, RECOVERY_MS + lingersMs))}`);
      await site.requireNoFailure();
    } catch (error) {
      console.log(`  FAILED: ${explain(await site.blame(error))} (logs: ${site.saveLogs(name)})`);
      hasPassed = false;
    }
    console.log(
      `  peak anonymous memory: ${site.peaks}${layout.hasGateway ? `, etcd ${site.etcdPeak.mib} MiB` : ""}`,
    );
    await site.close();
  }
  return hasPassed;
}

/** Deletes the keys with which a scenario has filled the store. A flood of sessions can delay even that. */
async function deleteFill(site: Site): Promise<void> {
  const clients = site.newClients();
  const kv = clients.kv(site.servers);
  for (const prefix of ["full/", "fill/"])
    await untilAccepted(() => kv.deleteRange({ prefix }), SESSION_IDLE_LIMIT_MS + RECOVERY_MS);
  clients.close();
}

async function measureWatchers(server: LimitedServer, clients: Clients, count: number): Promise<void> {
  const kv = clients.kv([server]);
  const watched = { key: "watched", from: (await kv.put("watched", "small")).revision + 1, flags: 0 };
  const outcomes: WatchOutcome[] = [];
  const watches: Promise<unknown>[] = [];
  await runPool({ count, concurrency: CONCURRENCY, shouldStop: timeLimit(CONNECT_LIMIT_MS) }, (index) => {
    const stub = clients.stub(server, WATCHER_TIMEOUT_MS);
    watches[index] = awaitChange(stub, watched).then((outcome) => outcomes.push(outcome));
    // The watch reports the same failure.
    return stub.null().catch(() => {});
  });
  console.log(
    `  before the put: ${watches.length - outcomes.length} are waiting, in ${server.anonymousMib} MiB`,
  );
  const startMs = performance.now();
  await kv.put(watched.key, WATCHED_VALUE);
  await waitAtMost(DELIVERY_LIMIT_MS, Promise.all(watches));
  const delivered = outcomes.filter(({ kind }) => kind === "delivered").length;
  const refused = outcomes.filter(({ kind }) => kind === "refused").length;
  const figures = `${delivered} got the value, ${refused} got a refusal, ${count - delivered - refused} got neither`;
  console.log(`  after ${secondsSince(startMs).toFixed(1)} s: ${figures}`);
  printReasons(outcomes);
}

/** Prints one example of each group of texts that differ only in their numbers. */
function printReasons(outcomes: readonly WatchOutcome[]): void {
  const groups = new Map<string, { example: string; count: number }>();
  for (const outcome of outcomes) {
    if (outcome.kind === "delivered") continue;
    const example = `${outcome.kind}: ${outcome.text}`;
    const pattern = example.replace(/\d+/g, "0");
    groups.set(pattern, { example, count: (groups.get(pattern)?.count ?? 0) + 1 });
  }
  for (const { example, count } of groups.values()) console.log(`  ${count} ${example}`);
}

async function measureUploads(server: LimitedServer, clients: Clients, puts: number): Promise<void> {
  const throughputOf = async (clientCount: number): Promise<number> => {
    const kvs = await connectAll(clientCount, () => clients.kv([server], PUT_TIMEOUT_MS));
    const tally = new Tally();
    const bytesBefore = server.bytesRead;
    const startMs = performance.now();
    await Promise.all(
      kvs.map(async (kv, first) => {
        for (let put = first; put < puts; put += clientCount)
          await tally.record("succeeded", kv.put(newName("put/"), LARGE_VALUE));
      }),
    );
    const seconds = secondsSince(startMs);
    // This is an upper bound, because the server also reads each log segment that it reuses (ADR 61).
    const uploads = (server.bytesRead - bytesBefore) / LARGE_VALUE.length / puts;
    const throughput = tally.countOf("succeeded") / seconds;
    const figures = `${throughput.toFixed(1)} MiB/s, at most ${uploads.toFixed(2)} uploads per put`;
    console.log(`  ${clientCount} clients: ${tally} in ${seconds.toFixed(1)} s, ${figures}`);
    return throughput;
  };
  const baseline = await throughputOf(FEW_CLIENTS);
  console.log(`  ratio of the throughputs: ${((await throughputOf(puts)) / baseline).toFixed(2)}`);
}

async function measureGatewayReads(site: Site, clients: Clients, count: number, keys: number): Promise<void> {
  const gateway = site.gateway!;
  const writer = clients.kv([gateway]);
  await runPool({ count: keys, concurrency: FEW_CLIENTS }, (at) => writer.put(`large/${at}`, LARGE_VALUE));
  console.log(`  etcd's peak while the values were written: ${site.etcdPeak.mib} MiB`);
  const kvs = await connectAll(count, () => clients.kv([gateway], GET_TIMEOUT_MS));
  const read = async (kv: KvClient, key: string): Promise<void> => {
    if (!(await kv.get(key))?.value.equals(LARGE_VALUE)) throw new Error(`${key} has the wrong value`);
  };
  const tally = new Tally();
  const startMs = performance.now();
  await Promise.all(kvs.map((kv, at) => tally.record("succeeded", read(kv, `large/${at % keys}`))));
  if (gateway.isRunning) console.log(`  ${tally} in ${secondsSince(startMs).toFixed(1)} s`);
}

async function measureCatchUp(
  site: Site,
  clients: Clients,
  concurrency: number,
  valueBytes: number,
): Promise<void> {
  const others = site.members.slice(1);
  await site.members[0]!.stop("SIGTERM");
  const kv = clients.kv(others);
  const value = LARGE_VALUE.subarray(0, valueBytes);
  const count = Math.ceil(MISSED_BYTES / valueBytes);
  await runPool({ count, concurrency }, (at) => kv.put(`missed/${at}`, value));
  // Restart the other servers. The memory that the puts have left free would hide what the catch-up needs.
  await Promise.all(others.map((server) => server.stop("SIGTERM")));
  await Promise.all(others.map((server) => server.start()));
  await kv.put("restarted", "");
  const leader = await site.leader();
  const beforeMib = leader.anonymousMib;
  const peak = leader.peakFromNow();
  const startMs = performance.now();
  await site.startStopped().finally(() => peak.stop());
  const rise = `the leader's memory rose from ${beforeMib} MiB by ${peak.mib - beforeMib} MiB`;
  console.log(`  the follower started and caught up in ${secondsSince(startMs).toFixed(1)} s, and ${rise}`);
}

async function measureFailover(site: Site, clients: Clients): Promise<void> {
  const kv = clients.kv(site.members);
  await kv.put("before", LARGE_VALUE);
  await (await site.leader()).stop("SIGKILL");
  const startMs = performance.now();
  await kv.put("after", "v");
  console.log(`  a put succeeded ${secondsSince(startMs).toFixed(1)} s after the leader was killed`);
  await site.startStopped();
  for (const member of site.members)
    if ((await clients.kv([member]).count()) !== 2) throw new Error(`${member.name} lacks a key`);
}

async function connectAll(count: number, newClient: () => KvClient): Promise<KvClient[]> {
  const kvs = Array.from({ length: count }, newClient);
  await runPool({ count, concurrency: CONCURRENCY }, (at) => kvs[at]!.get("missing"));
  return kvs;
}

function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1000;
}
