/** Records a killed server for each rule in `replay-rules.ts`. */
import * as assert from "uvu/assert";
import { KV_LEASE_MAX_MS, KV_OPS_MAX, KvStatus, KvV1Client, KvWhen } from "../../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../../src/kv/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import type { RealServer } from "../../../../support/real-server.ts";
import { pairsOf, toBytes } from "../../truth.ts";
import { type RecordedLog, replay, type SmallLimits } from "../replay.ts";
import { seatOf } from "../states.ts";
import { keepExpected, keepState, type Patch, withReleasedServer } from "./servers.ts";

interface Scenario {
  readonly version: string;
  readonly small?: { readonly limits: SmallLimits; readonly patch: Patch };
  write(kv: KvClient, stub: KvV1Client, server: RealServer): Promise<void>;
}

const LONG = { ttlMs: KV_LEASE_MAX_MS };
const LOCK = {
  session: Buffer.alloc(8),
  sequence: 0,
  name: toBytes("jobs"),
  value: toBytes(""),
  onlyIfFree: false,
  ...LONG,
};

export const LOG_SCENARIOS: Readonly<Record<string, Scenario>> = {
  "full-sessions": {
    version: "0.1.0",
    small: {
      limits: { sessions: 4 },
      patch: { file: "dist/kv/sessions.js", find: "SESSIONS_LIMIT = 131_072", replace: "SESSIONS_LIMIT = 4" },
    },
    async write(kv, stub) {
      await kv.put("first", "");
      for (const number of [2, 3, 4, 5]) {
        const session = toBytes(`session${number}`);
        const condition = { when: KvWhen.KV_ALWAYS } as const;
        const { result } = await stub.put({ session, sequence: 1, key: session, value: session, condition });
        assert.is(result.status, number === 5 ? KvStatus.KV_BUSY : KvStatus.KV_OK);
      }
    },
  },
  "unmarked-writes": {
    version: "0.2.0",
    async write(kv) {
      await kv.put("key", "1");
      await kv.put("key", "2");
      await kv.compact((await kv.put("key", "3")).revision);
    },
  },
  "first-lease": {
    version: "0.4.0",
    async write(kv, _stub, server) {
      await kv.put("key", "1");
      await kv.put("key", "2");
      await server.kill("SIGTERM");
      server.start();
      await kv.put("key", "leased", LONG);
      await kv.put("key", "3");
      assert.not.ok((await kv.entry("key", { revision: 1 }))!.isExpiryUnknown);
    },
  },
  "late-twins": {
    version: "0.2.0",
    async write(kv, stub) {
      // The id of a lock entry's lease is its revision.
      const lease = Buffer.from("0000000000000001", "hex");
      await stub.lock({ ...LOCK, ttlMs: 3_000 });
      await stub.leaseGrant({ lease, ttlMs: 3_000, endsWithKeys: false });
      const txn = kv.txn();
      for (let at = 0; at < KV_OPS_MAX; at++) txn.put(`${at}`, "", { lease: lease.toString("hex") });
      await txn.commit();
      await eventually("the expiry is refused", async () => {
        const { result } = await stub.leaseRevoke({ leases: [lease], onlyLate: true });
        return result.status === KvStatus.KV_TOO_LARGE || undefined;
      });
    },
  },
  "full-leases": {
    version: "1.0.0",
    small: {
      limits: { leases: 3 },
      patch: {
        file: "dist/cli/kv-server/script.js",
        find: "LEASES_LIMIT=1e6",
        replace: "LEASES_LIMIT=3",
      },
    },
    async write(kv, stub) {
      for (let count = 0; count < 3; count++) await kv.leases.grant(LONG.ttlMs, { keepAlive: false });
      assert.is((await stub.lock(LOCK)).result.status, KvStatus.KV_BUSY);
    },
  },
  "mixed-limits": {
    version: "1.4.0",
    async write(_kv, stub) {
      for (const limit of [2, 3])
        assert.is((await stub.lockWithLimit({ ...LOCK, limit })).result.status, KvStatus.KV_OK);
    },
  },
  "unlimited-history": {
    version: "0.1.0",
    async write(kv) {
      for (const value of ["1", "2", "3"]) await kv.put("key", value);
    },
  },
};

/** Records a scenario, and checks that its replay agrees with the last answers of the server that wrote it. */
export function recordLog(name: string): Promise<void> {
  const { version, small, write } = LOG_SCENARIOS[name]!;
  return withReleasedServer(
    version,
    async (cluster, server) => {
      const kv = cluster.client();
      const rpc = server.connect(60_000);
      await write(kv, new KvV1Client(rpc), server);
      rpc.close();
      await kv.put("last", "");
      const keys = (await pairsOf(kv)).map(([key]) => key);
      const { header, status } = await server.status();
      await server.kill("SIGKILL");
      await keepState(name, cluster.directory);

      const replayed = await replay((await seatOf(name)).dataDir, small?.limits);
      assert.equal(
        [replayed.revision, replayed.storeHash, replayed.keys, replayed.sessions],
        [header.revision, status.storeHash, keys, status.sessions],
      );
      keepExpected(name, { ...(small && { limits: small.limits }), replayed } satisfies RecordedLog);
    },
    small?.patch,
  );
}
