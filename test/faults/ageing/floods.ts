/** How a client fills each resource. */
import * as assert from "uvu/assert";
import { KvConsistency, type KvRight, KvStatus, type KvV1Client } from "../../../src/kv/gen/kv.ts";
import type { ResourceName } from "../../../src/kv/protocol/resources.ts";
import {
  currentRevision,
  grant,
  joinQueue,
  LONG_TTL_MS,
  newId,
  newName,
  newRight,
  put,
  type Response,
  requireOk,
  revoke,
  times,
  watch,
} from "./requests.ts";
import type { AgeingServer } from "./site.ts";

const { KV_BUSY, KV_NO_SPACE } = KvStatus;
const PREFIX = "ann/flood/";

export interface Flood {
  /** Tries to take more of the resource, in a large step or a small one. Returns whether the server refused. */
  take(isLarge: boolean): Promise<boolean>;
  /** Gives back what closing the connections does not. */
  release?(): Promise<unknown>;
  /** What `status` prints. Default: that the server keeps refusing requests at this limit. */
  readonly report?: RegExp;
  /** Whether `status --check` succeeds nevertheless. */
  readonly isOnlyWarning?: true;
}

export type StartFlood = (server: AgeingServer) => Promise<Flood>;

/** Makes `count` calls, and returns whether any got the status `refusal`. All others must succeed. */
async function isRefused(refusal: KvStatus, count: number, call: () => Promise<Response>): Promise<boolean> {
  const others = (await times(count, call)).filter(({ result }) => result.status !== refusal);
  others.forEach(requireOk);
  return others.length < count;
}

async function deleteKeys({ tenants: { root } }: AgeingServer): Promise<void> {
  await root.kv.deleteRange({ prefix: PREFIX });
  await root.kv.compact(await currentRevision(root.kv));
}

const leases: StartFlood = async (server) => {
  const stub = await server.connect();
  const ids: Buffer[] = [];
  const grantNext = (): Promise<Response> => {
    ids.push(newId());
    return grant(stub, ids.at(-1)!);
  };
  return {
    take: (isLarge) => isRefused(KV_NO_SPACE, isLarge ? 500 : 1, grantNext),
    async release() {
      // Before that, another user's lock must fit into the reserve.
      await (await server.tenants.bob.kv.lock("bob/lock", { ttlMs: 600_000 })).release();
      await revoke(stub, ids);
    },
  };
};

const lockEntries: StartFlood = async (server) => {
  const stub = await server.connect();
  return {
    take: (isLarge) =>
      isRefused(KV_NO_SPACE, isLarge ? 500 : 1, () => joinQueue(stub, newName(PREFIX), LONG_TTL_MS)),
    release: () => deleteKeys(server),
  };
};

const keyMemory: StartFlood = async (server) => {
  const stub = await server.connect();
  return {
    take: (isLarge) =>
      isRefused(KV_NO_SPACE, isLarge ? 100 : 1, () => put(stub, newName(PREFIX).padEnd(4_000, "k"))),
    release: () => deleteKeys(server),
    report: /no memory for more keys/,
  };
};

const data: StartFlood = async (server) => {
  const stub = await server.connect();
  await server.tenants.root.kv.changeSettings({ quotaBytes: 32 << 20 });
  return {
    take: () => isRefused(KV_NO_SPACE, 1, () => put(stub, newName(PREFIX), 1 << 20)),
    release: () => deleteKeys(server),
    report: /quota/,
  };
};

/** Opens connections that each have `count` watches of `keys` keys. */
function watches(count: number, keys: number): StartFlood {
  return async (server) => {
    const from = (await currentRevision(server.tenants.ann.kv)) + 1;
    let stub = await server.connect();
    const keepWatching = async (own: KvV1Client): Promise<void> => {
      for (;;) requireOk(await watch(own, from, 60_000, keys));
    };
    return {
      async take(isLarge) {
        if (isLarge) {
          stub = await server.connect();
          times(count, () => keepWatching(stub)).catch(() => {});
        }
        return isRefused(KV_BUSY, 1, () => watch(stub, from, 1, keys));
      },
    };
  };
}

const httpWaits: StartFlood = async (server) => ({
  take: async () => (await server.openEvents(PREFIX)) === 503,
});

const snapshotDownloads: StartFlood = async (server) => {
  const stub = await server.connect("root");
  const args = { revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
  return { take: () => isRefused(KV_BUSY, 1, () => stub.snapshotOpen(args)) };
};

/** Grants `count` permissions at a time. Only administrators meet these limits, so `status` merely warns. */
function permissions(count: number, keyBytes: number, report: RegExp): StartFlood {
  return async ({ tenants: { root } }) => {
    const revoked: KvRight[] = [];
    return {
      async take() {
        const granted = Array.from({ length: count }, () => newRight(keyBytes));
        try {
          await root.kv.access.change({ granted });
        } catch (error) {
          assert.is((error as { code: string }).code, "TOO_LARGE");
          return true;
        }
        revoked.push(...granted);
        return false;
      },
      release: () => root.kv.access.change({ revoked }),
      report,
      isOnlyWarning: true,
    };
  };
}

const MAKES_ROOM = "the server discards old items or makes callers wait";
const IN_FLIGHT = "it holds only requests in progress, so filling it depends on timing";
const NO_LIMIT = "it has no limit of its own";

/** For each resource, its flood or the reason why it has none. */
export const FLOODS: Readonly<Record<ResourceName, StartFlood | string>> = {
  connections: MAKES_ROOM,
  watchers: watches(1, 1),
  request_memory: IN_FLIGHT,
  poll_memory: watches(100, 64),
  engine_requests: MAKES_ROOM,
  partial_requests: IN_FLIGHT,
  unread_responses: IN_FLIGHT,
  clients: MAKES_ROOM,
  permissions: permissions(100, 0, /near the limit on permissions/),
  permission_memory: permissions(2, 1_000, /near the limit on memory for permissions/),
  memory: "npm run faults -- memory-limits fills it in a memory cgroup",
  heap: "the server exits at this limit",
  open_files: "the limits on connections keep clients from reaching it",
  http_connections: MAKES_ROOM,
  http_requests: IN_FLIGHT,
  http_waits: httpWaits,
  http_memory: IN_FLIGHT,
  http_callers: NO_LIMIT,
  data,
  key_memory: keyMemory,
  held_key_memory: NO_LIMIT,
  history: MAKES_ROOM,
  compacted_history: NO_LIMIT,
  history_debt: MAKES_ROOM,
  stamps: NO_LIMIT,
  leases: "these servers run out of lease_memory first",
  lease_memory: leases,
  lock_entries: lockEntries,
  sessions: NO_LIMIT,
  session_memory: "sessions expire faster than the log can fill it",
  write_queue: IN_FLIGHT,
  backlog: MAKES_ROOM,
  log: NO_LIMIT,
  disk_queue: IN_FLIGHT,
  disk_waits: NO_LIMIT,
  snapshot_downloads: snapshotDownloads,
  etcd_requests: IN_FLIGHT,
  etcd_request_memory: IN_FLIGHT,
  etcd_results: MAKES_ROOM,
  etcd_unread_results: MAKES_ROOM,
  etcd_catch_ups: MAKES_ROOM,
  etcd_change_cache: MAKES_ROOM,
};
