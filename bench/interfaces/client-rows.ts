/** The rows of the client libraries and of HTTP. */
import { join } from "node:path";
import type { Comparison } from "../harness/comparison.ts";
import { type ClientJob, TXN_KEYS } from "../harness/interfaces-plan.ts";
import { startWork } from "../harness/work.ts";
import { countWrites, type Data, type Setup, type Store, type Stores, withStores } from "./clusters.ts";
import type { InterfaceName, JobName } from "./selection.ts";
import { type Command, PROGRAMS, pythonProgram } from "./tools.ts";
import { takeTurns } from "./turns.ts";

const WATCHERS = 10;
const READ_TURN_MS = 1_000;
const WRITE_TURN_MS = 1_250;
const QUICK_TURN_MS = 50;
const SERVER_WARM_UP_MS = 5_000;
/** The warm-up of a row whose code is new to the servers. Other rows have one round, for the client. */
const COLD_WARM_UP_ROUNDS = 3;

const SMALL: Data = { keys: 10_000, valueBytes: 256 };
const SHORT: Data = { keys: 10_000, valueBytes: 100 };
const LARGE: Data = { keys: 200, valueBytes: 65_536 };
const FEW: Data = { keys: 100, valueBytes: 20 };
const RECORDS: Data = { keys: 10_000, valueBytes: 100, decoding: "text" };
const DOCUMENT: Data = { keys: 200, valueBytes: 20 };
const ONE_KEY: Data = { keys: 1, valueBytes: 256 };

interface Job {
  readonly name: JobName;
  readonly title: string;
  readonly kind: ClientJob["kind"];
  readonly data: Data;
  readonly callers: number;
  readonly decoding?: ClientJob["decoding"];
}

const JOBS: readonly Job[] = [
  { name: "get", title: "get", kind: "get", data: SMALL, callers: 64 },
  { name: "get-large", title: "get of 64 KiB", kind: "get", data: LARGE, callers: 8 },
  { name: "range", title: "range of 1,000 keys", kind: "range", data: SHORT, callers: 4 },
  ...(["text", "json"] as const).flatMap((name): Job[] => {
    const shared = { name, data: RECORDS, decoding: name };
    const form = name === "text" ? "text" : "JSON";
    return [
      { ...shared, title: `get as ${form}`, kind: "get", callers: 64 },
      { ...shared, title: `range of 1,000 keys as ${form}`, kind: "range", callers: 4 },
      { ...shared, title: `put to ${WATCHERS} watchers of ${form}`, kind: "watch", callers: 8 },
    ];
  }),
  { name: "document", title: "document of 200 values", kind: "document", data: DOCUMENT, callers: 4 },
  { name: "document", title: "replacing 100 values", kind: "replace", data: DOCUMENT, callers: 4 },
  { name: "hot-key", title: "put of one key", kind: "put", data: ONE_KEY, callers: 64 },
  { name: "put", title: "put", kind: "put", data: SMALL, callers: 64 },
  { name: "put-large", title: "put of 64 KiB", kind: "put", data: LARGE, callers: 8 },
  { name: "txn", title: "check and three puts", kind: "txn", data: SMALL, callers: 64 },
  { name: "watch", title: `put to ${WATCHERS} watchers`, kind: "watch", data: SMALL, callers: 8 },
  { name: "lock", title: "lock and unlock", kind: "lock", data: SMALL, callers: 8 },
  { name: "settings", title: "change of live settings", kind: "settings", data: FEW, callers: 1 },
];

/** How many keys of the data one operation writes. */
const WRITES_EACH: Partial<Record<ClientJob["kind"], number>> = { put: 1, watch: 1, txn: TXN_KEYS };

interface Client {
  readonly name: InterfaceName;
  readonly title: string;
  readonly peerName: string;
  readonly command: (store: Store, setup: Setup) => Command;
  /** The least ratio of each job. Default: 1. */
  readonly targets?: Partial<Record<JobName, number>>;
}

const inGo: Client["command"] = ({ name, address }, { goClient }) => [goClient, "run", name, address];
const withAsyncio = ({ name, address }: Store): Command => pythonProgram("async_client.py", name, address);

const CLIENTS: readonly Client[] = [
  {
    name: "typescript",
    title: "TypeScript",
    peerName: "Go client",
    command: (store, setup) =>
      store.name === "etcd"
        ? inGo(store, setup)
        : [process.execPath, join(PROGRAMS, "kv-client.ts"), store.address],
  },
  {
    name: "go",
    title: "Go",
    peerName: "Go client",
    command: inGo,
    targets: { get: 6, put: 3.5, range: 2.5 },
  },
  {
    name: "asyncio",
    title: "asyncio",
    peerName: "aetcd",
    command: withAsyncio,
    targets: { get: 3.3, put: 2.6, range: 2 },
  },
  {
    name: "python",
    title: "blocking Python",
    peerName: "aetcd",
    command: (store) =>
      store.name === "etcd" ? withAsyncio(store) : pythonProgram("blocking_client.py", store.address),
  },
  {
    name: "http",
    title: "HTTP",
    peerName: "JSON gateway",
    command: ({ name, httpAddress }, { goClient }) => [goClient, "run", `${name}-http`, httpAddress],
    targets: { get: 2.5, put: 2, range: 2 },
  },
];

interface Row {
  readonly job: Job;
  readonly client: Client;
}

/** The rows are returned in the order of the interfaces. */
export async function clientRows(setup: Setup): Promise<Comparison[]> {
  const rows = JOBS.flatMap((job) => clientsFor(setup, job).map((client): Row => ({ job, client })));
  const results = new Map<Row, Comparison>();
  // Rows with the same data share their clusters. But the large puts of all clients together would fill Sundial's
  // history and etcd's quota.
  const groups = Map.groupBy(rows, ({ job, client }) => (job.name === "put-large" ? client : job.data));
  for (const group of groups.values()) {
    const { data } = group[0]!.job;
    await withStores(setup, data, async (stores) => {
      if (data !== LARGE) await warmUpServers(setup, stores, data);
      for (const row of group) {
        const { job, client } = row;
        const isCold = row === group.find((other) => other.job === job) || client.name === "http";
        results.set(row, await measureRow(setup, stores, job, client, isCold));
      }
    });
  }
  return CLIENTS.flatMap((client) =>
    rows.filter((row) => row.client === client).map((row) => results.get(row)!),
  );
}

function clientsFor({ isSelected }: Setup, job: Job): Client[] {
  const appliesTo = (name: InterfaceName): boolean =>
    name === "http" ? job.kind !== "settings" && job.decoding === undefined : job.name !== "document";
  return CLIENTS.filter(({ name }) => isSelected(name, job.name) && appliesTo(name));
}

/** A job with few operations per second would not warm the servers by itself, so both clusters first serve watched puts. */
async function warmUpServers(setup: Setup, stores: Stores, data: Data): Promise<void> {
  const measureMs = setup.quick ? QUICK_TURN_MS : SERVER_WARM_UP_MS;
  const plan: ClientJob = { ...data, kind: "watch", callers: 8, watchers: 2, measureMs };
  for (const store of [stores.sundial, stores.etcd]) {
    const side = await startSide(setup, store, inGo(store, setup), plan);
    await side.measure();
    await side.finish();
  }
}

async function measureRow(
  setup: Setup,
  stores: Stores,
  job: Job,
  client: Client,
  isCold: boolean,
): Promise<Comparison> {
  const turnMs = job.kind in WRITES_EACH ? WRITE_TURN_MS : READ_TURN_MS;
  const plan: ClientJob = {
    ...job.data,
    kind: job.kind,
    decoding: job.decoding,
    callers: client.name === "python" ? 1 : job.callers,
    watchers: job.kind === "watch" ? WATCHERS : 0,
    measureMs: setup.quick ? QUICK_TURN_MS : turnMs,
  };
  const benchmark = `${client.title}: ${job.title}, ${plan.callers} at a time`;
  setup.progress(benchmark);
  const sundial = await startSide(setup, stores.sundial, client.command(stores.sundial, setup), plan);
  const peer = await startSide(setup, stores.etcd, client.command(stores.etcd, setup), plan);
  const figures = await takeTurns(setup, isCold ? COLD_WARM_UP_ROUNDS : 1, {
    sundial: sundial.measure,
    peer: peer.measure,
  });
  await Promise.all([sundial.finish(), peer.finish()]);
  const target = { kind: "atLeast", ratio: client.targets?.[job.name] ?? 1 } as const;
  return { benchmark, unit: "1/s", ...figures, peerName: client.peerName, target };
}

/** Starts one client process. `finish` throws unless the store has applied each acknowledged write exactly once. */
async function startSide(
  setup: Setup,
  store: Store,
  command: Command,
  plan: ClientJob,
): Promise<{ measure: () => Promise<number>; finish: () => Promise<void> }> {
  let expected = await countWrites(setup, store, plan);
  const worker = await startWork(setup.workspace, command, plan, []);
  return {
    async measure() {
      const { operations, rate } = await worker.measure();
      expected += operations * (WRITES_EACH[plan.kind] ?? 0);
      return rate;
    },
    async finish() {
      await worker.finish();
      const writes = await countWrites(setup, store, plan);
      if (writes !== expected) throw new Error(`${store.name} has ${writes} writes instead of ${expected}`);
    },
  };
}
