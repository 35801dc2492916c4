import { eventually } from "../../test/support/eventually.ts";
import { type Undo, type VirtualHost, VirtualNetwork } from "../../test/support/network/virtual-network.ts";
import { median } from "../harness/median.ts";
import { sleep } from "../harness/poll.ts";
import { WARM_UP_MS } from "../harness/warm-up.ts";
import { etcdVersion } from "../links/etcd-store.ts";
import { Background } from "./background.ts";
import { printTable } from "./report.ts";
import {
  CLIENTS,
  type ClientName,
  prepareSundial,
  type Subject,
  type WithSubject,
  type Writer,
  withEtcd,
} from "./subjects.ts";

/** A server that returned within the election timeout would prove the suspicion false, and slow down later rounds. */
const SHORTEST_FAULT_MS = 1_200;
/** The time before each fault. Its random part varies the phase of heartbeats and liveness checks. */
const CALM_MS = 600;
const CALM_JITTER_MS = 250;
const LOAD_WRITERS = 12;
const WRITE_PAUSE_MS = 30;

const ROLES = ["leader", "follower"] as const;
const FAULTS = ["SIGSTOP", "packets dropped"] as const;
const LOADS = ["idle", "loaded"] as const;

interface Row {
  readonly role: (typeof ROLES)[number];
  readonly fault: (typeof FAULTS)[number];
  readonly load: (typeof LOADS)[number];
  readonly outages: Outage[];
}

interface Outage {
  readonly client: ClientName;
  readonly ms: number;
}

export async function measureOutages({ rounds, only }: { rounds: number; only?: string }): Promise<void> {
  const network = new VirtualNetwork();
  const rows = ROLES.flatMap((role) =>
    FAULTS.flatMap((fault) => LOADS.map((load): Row => ({ role, fault, load, outages: [] }))),
  );
  const leaderRows = rows.filter(({ role }) => role === "leader");
  if (only !== "etcd") await measureStore(await prepareSundial(), network, rows, rounds);
  if (only !== "sundial") await measureStore(withEtcd, network, leaderRows, rounds);
  printTable(
    [`ms without writes: median / worst of ${rounds}`, ...CLIENTS],
    rows.map((row) => [titleOf(row), ...CLIENTS.map((client) => summaryOf(row, client))]),
  );
  if (only !== "sundial") console.log(`\n${etcdVersion()}`);
}

/** Each row gets a new cluster. An idle and a loaded cluster run at the same time. */
async function measureStore(
  withSubject: WithSubject,
  network: VirtualNetwork,
  rows: readonly Row[],
  rounds: number,
): Promise<void> {
  const hostsOf = { idle: network.addHosts(3), loaded: network.addHosts(3) };
  const measure = (row: Row): Promise<void> => {
    const hosts = hostsOf[row.load];
    return withSubject(hosts, (subject) => {
      const strike = (victim: number): Undo =>
        row.fault === "SIGSTOP"
          ? freeze(subject, victim)
          : disconnect(hosts[victim]!, [network.clients, ...hosts]);
      return measureRow(subject, row, rounds, strike);
    });
  };
  // Both clusters start together, because starting a cluster would disturb the other cluster's rounds.
  for (let first = 0; first < rows.length; first += LOADS.length)
    await Promise.all(rows.slice(first, first + LOADS.length).map(measure));
}

async function measureRow(
  subject: Subject,
  row: Row,
  rounds: number,
  strike: (victim: number) => Undo,
): Promise<void> {
  const load = new Background();
  await subject.leader();
  if (row.load === "loaded")
    for (let writer = 0; writer < LOAD_WRITERS; writer++)
      load.repeat(WRITE_PAUSE_MS, () => subject.put(writer % 3));
  try {
    await sleep(WARM_UP_MS);
    for (let round = 0; round < rounds; round++) {
      const leader = await subject.leader();
      const victim = row.role === "leader" ? leader : (leader + 1 + (round % 2)) % 3;
      const outages = await measureRound(await subject.writersFor(victim), row, () => strike(victim));
      row.outages.push(...outages);
      console.error(`${titleOf(row)}: ${outages.map(({ client, ms }) => `${client} ${ms}`).join(", ")}`);
      await subject.leader();
      await eventually("the lost server accepts writes again", () => subject.put(victim));
    }
  } finally {
    // Pending writes end with the cluster.
    void load.stop();
  }
}

/** Measures the time from the fault until each client has completed a write that it started after the fault. */
async function measureRound(
  writers: readonly Writer[],
  { load }: Row,
  strike: () => Undo,
): Promise<Outage[]> {
  await Promise.all(writers.map(({ write }) => write()));
  const clients = writers.map((writer) => ({ ...writer, traffic: new Background() }));
  if (load === "loaded") for (const { traffic, write } of clients) traffic.repeat(WRITE_PAUSE_MS, write);
  await sleep(CALM_MS + CALM_JITTER_MS * Math.random());
  const undo = strike();
  const struckMs = performance.now();
  const shortestFault = sleep(SHORTEST_FAULT_MS);
  const outages = await Promise.all(
    clients.map(async ({ name, write, traffic }) => {
      const stopped = traffic.stop();
      await write();
      const ms = Math.round(performance.now() - struckMs);
      await stopped;
      if (traffic.failed > 0) throw new Error(`a write of the client "${name}" failed`);
      return { client: name, ms };
    }),
  );
  await shortestFault;
  undo();
  return outages;
}

function freeze(subject: Subject, server: number): Undo {
  subject.signal(server, "SIGSTOP");
  return () => subject.signal(server, "SIGCONT");
}

function disconnect(victim: VirtualHost, hosts: readonly VirtualHost[]): Undo {
  const cuts = hosts
    .filter((host) => host !== victim)
    .flatMap((host) => [host.loseFrom(victim), victim.loseFrom(host)]);
  return () => {
    for (const undo of cuts) undo();
  };
}

function titleOf({ role, fault, load }: Row): string {
  return `${role}, ${fault}, ${load}`;
}

function summaryOf({ outages }: Row, name: ClientName): string {
  const timesMs = outages.filter(({ client }) => client === name).map(({ ms }) => ms);
  return timesMs.length === 0 ? "-" : `${Math.round(median(timesMs)!)} / ${Math.max(...timesMs)}`;
}
