import type { Work } from "./work.ts";

/** A workload of the `work` part, and its targets. */
export interface Workload {
  /** Selects it with `--only`. */
  readonly id: string;
  readonly name: string;
  readonly work: Omit<Work, "prefix" | "warmUpMs" | "measureMs">;
  /** The target for Sundial's throughput, as a ratio to etcd's. */
  readonly sundial?: number;
  /** The same for the gateway, which runs only the workloads that have this target. */
  readonly gateway?: number;
  /** Whether it measures the first seconds of new servers and a new client, without a warm-up. */
  readonly isCold?: boolean;
  /** A longer warm-up for a workload with few calls per second. V8 optimises a function after thousands of calls. */
  readonly warmUpMs?: number;
  /** The time that is added to each sync of the servers. It needs strace and gcc. */
  readonly syncDelayMs?: number;
}

export type Times = Pick<Work, "warmUpMs" | "measureMs">;

/** Larger data sets are written in transactions. */
const SINGLY_FILLED_KEYS_MAX = 10_000;

const SMALL = { keys: 10_000, valueBytes: 256 };
const STEADY = { kind: "steady", clients: 64, keys: 5_000, valueBytes: 256 } as const;
const SHORT = { keys: 10_000, valueBytes: 100 };
const LARGE = { keys: 500, valueBytes: 65_536 };
/** The records take more than 640 MiB, which is ten times the record cache. */
const BEYOND_CACHE = { keys: 2_200_000, valueBytes: 256 };

function workload(
  id: string,
  name: string,
  work: Workload["work"],
  sundial?: number,
  gateway?: number,
): Workload {
  return {
    id,
    name: `${name}, ${work.clients} at a time`,
    work,
    ...(sundial && { sundial }),
    ...(gateway && { gateway }),
  };
}

export const FRESH: Workload = workload("put-64", "put", { kind: "put", clients: 64, ...SMALL }, 6, 0.5);
export const AGED: Workload = workload(
  "put-aged",
  "put, history at its budget",
  { ...FRESH.work, historyPuts: 100_000 },
  4.5,
);

/** Each group runs on a new cluster, so that it does not pay for the writes of another group. */
export const GROUPS: Readonly<Record<string, readonly Workload[]>> = {
  mixed: [
    workload("put-1000", "put", { kind: "put", clients: 1000, ...SMALL }, 6.5),
    { ...workload("put-1", "put", { kind: "put", clients: 1, ...SMALL }, 2, 0.5), warmUpMs: 15_000 },
    workload("get-64", "get", { kind: "get", clients: 64, ...SMALL }, 7.2, 2),
    { ...workload("get-1", "get", { kind: "get", clients: 1, ...SMALL }, 2, 0.55), warmUpMs: 5_000 },
    workload("range", "range of 1,000 pairs", { kind: "range", clients: 4, ...SHORT }, 2.5, 0.5),
    workload("txn", "check and three puts", { kind: "txn", clients: 64, ...SMALL }, 3.5, 0.55),
    workload(
      "watch",
      "put to 200 watchers",
      { kind: "watch", clients: 8, watchers: 200, ...SMALL },
      2.5,
      0.96,
    ),
    {
      ...workload("lock", "lock and unlock", { kind: "lock", clients: 8, ...SMALL }, 3, 0.82),
      warmUpMs: 15_000,
    },
    workload("get-large", "get of 64 KiB", { kind: "get", clients: 8, ...LARGE }, 2.6),
    workload("put-large", "put of 64 KiB", { kind: "put", clients: 8, ...LARGE }, 2),
    workload("load", "load 100 new keys", { kind: "load", clients: 8, ...SHORT }, 2.4, 0.71),
  ],
  history: [FRESH, AGED],
  spread: [
    workload("spread-1000", "put to all servers", { ...FRESH.work, clients: 1000, connections: 100 }, 3),
    workload("spread-64", "put to all servers", { ...FRESH.work, connections: 8 }, 3),
  ],
  latency: [
    { id: "steady-new", name: "new store: 1,000 calls a second", work: STEADY },
    { id: "steady", name: "1,000 calls a second", work: { ...STEADY, historyPuts: 5_000 } },
    { id: "slow-sync", name: "syncs of 50 ms: 1,000 calls a second", work: STEADY, syncDelayMs: 50 },
  ],
  "cold-throughput": [
    { ...workload("cold-put-1", "first seconds: put", { kind: "put", clients: 1, ...SMALL }), isCold: true },
  ],
  "cold-latency": [
    {
      id: "cold-steady",
      name: "first seconds: 1,000 calls a second",
      work: { kind: "steady", clients: 1, keys: 100, valueBytes: 256, historyPuts: 100 },
      isCold: true,
    },
  ],
  uncached: [
    workload("range-uncached", "range over 10 times the cache", {
      kind: "range",
      clients: 4,
      ...BEYOND_CACHE,
    }),
  ],
  uncontended: [
    { ...workload("lock-1", "lock and unlock", { kind: "lock", clients: 1, ...SMALL }), warmUpMs: 15_000 },
  ],
};

export const WORKLOADS: readonly Workload[] = Object.values(GROUPS).flat();

/**
 * Returns the workloads with these ids or in these groups. Without names, it returns all workloads.
 * @throws Error for an unknown name
 */
export function selectWorkloads(names: readonly string[] = Object.keys(GROUPS)): Workload[] {
  const known = [...Object.keys(GROUPS), ...WORKLOADS.map(({ id }) => id)];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`unknown workload "${unknown}"; choose from ${known.join(", ")}`);
  return WORKLOADS.filter((one) => names.some((name) => name === one.id || GROUPS[name]?.includes(one)));
}

/** Returns the instructions for a workload's client. Each workload has its own keys. */
export function workOf(one: Workload, times: Times): Work {
  return { prefix: `${WORKLOADS.indexOf(one)}/`, ...one.work, ...times };
}

/** Returns the work that must run first, to write the keys that `work` reads. */
export function fillsFor(work: Work): Work[] {
  if (work.kind !== "get" && work.kind !== "range") return [];
  if (work.keys > SINGLY_FILLED_KEYS_MAX) return [{ ...work, kind: "bulk", clients: 8 }];
  return [{ ...work, kind: "fill", clients: 64 }];
}
