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
}

const SMALL = { keys: 10_000, valueBytes: 256 };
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

export const FRESH: Workload = workload("put-64", "put", { kind: "put", clients: 64, ...SMALL }, 4.5, 0.6);
export const AGED: Workload = workload(
  "put-aged",
  "put, history at its budget",
  { ...FRESH.work, historyPuts: 100_000 },
  4.5,
);

/** Each group runs on a new cluster, so that it does not pay for the writes of another group. */
export const GROUPS: Readonly<Record<string, readonly Workload[]>> = {
  mixed: [
    workload("put-1000", "put", { kind: "put", clients: 1000, ...SMALL }, 5.4),
    workload("put-1", "put", { kind: "put", clients: 1, ...SMALL }, 1.3, 0.6),
    workload("get-64", "get", { kind: "get", clients: 64, ...SMALL }, 4.4, 1),
    workload("get-1", "get", { kind: "get", clients: 1, ...SMALL }, 1.8, 0.5),
    workload("range", "range of 1,000 pairs", { kind: "range", clients: 4, ...SHORT }, 2, 0.5),
    workload("txn", "check and three puts", { kind: "txn", clients: 64, ...SMALL }, 3, 0.5),
    workload("watch", "put to 200 watchers", { kind: "watch", clients: 8, watchers: 200, ...SMALL }, 2.5, 1),
    workload("lock", "lock and unlock", { kind: "lock", clients: 8, ...SMALL }, 3.4, 1),
    workload("get-large", "get of 64 KiB", { kind: "get", clients: 8, ...LARGE }, 2),
    workload("put-large", "put of 64 KiB", { kind: "put", clients: 8, ...LARGE }, 2),
    workload("load", "load 100 new keys", { kind: "load", clients: 8, ...SHORT }, 2, 0.7),
  ],
  history: [FRESH, AGED],
  spread: [
    workload("spread-1000", "put to all servers", { ...FRESH.work, clients: 1000, connections: 100 }, 3),
    workload("spread-64", "put to all servers", { ...FRESH.work, connections: 8 }, 3),
  ],
  latency: [
    {
      id: "steady",
      name: "1,000 calls a second",
      work: { kind: "steady", clients: 64, keys: 5_000, valueBytes: 256, historyPuts: 5_000 },
    },
  ],
  uncached: [
    workload("range-uncached", "range over 10 times the cache", {
      kind: "range",
      clients: 4,
      ...BEYOND_CACHE,
    }),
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
