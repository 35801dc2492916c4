/** Records a killed server for each rule in `replay-rules.ts`. */
import * as assert from "uvu/assert";
import {
  KV_LEASE_MAX_MS,
  KV_MAY_ADMINISTER,
  KV_MAY_WRITE,
  KV_OPS_MAX,
  KvStatus,
  KvV1Client,
  KvWhen,
} from "../../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../../src/kv/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import type { RealServer } from "../../../../support/real-server.ts";
import { certify, certsOf, clientOf } from "../../certified.ts";
import { pairsOf, toBytes } from "../../truth.ts";
import { type RecordedLog, replay, type SmallLimits } from "../replay.ts";
import { seatOf } from "../states.ts";
import { keepExpected, keepState, type Patch, withReleasedServer } from "./servers.ts";

interface Scenario {
  readonly version: string;
  readonly small?: { readonly limits: SmallLimits; readonly patch: Patch };
  /** Whether the server requires certificates. The clients are then those of the user `admin`. */
  readonly isCertified?: boolean;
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
  "blocked-lock": {
    version: "2.0.0",
    async write(kv, stub) {
      await kv.put("jobs/0001", "data");
      assert.is((await stub.lock(LOCK)).result.status, KvStatus.KV_INVALID);
      await kv.delete("jobs/0001");
      assert.is((await stub.lock({ ...LOCK, name: toBytes("jobs/007") })).result.status, KvStatus.KV_OK);
      assert.is((await stub.lock(LOCK)).result.status, KvStatus.KV_INVALID);
    },
  },
  "filled-slot": {
    version: "2.0.0",
    async write(kv, stub) {
      const request = { ...LOCK, limit: 2, onlyIfFree: true };
      assert.is((await stub.lockWithLimit(request)).result.status, KvStatus.KV_OK);
      await kv.put("jobs/00ff", "data");
      assert.is((await stub.lockWithLimit(request)).result.status, KvStatus.KV_CONFLICT);
    },
  },
  "replaced-key": {
    version: "2.0.0",
    async write(kv, stub) {
      const key = "jobs/0000000000000003";
      await stub.lock(LOCK);
      await kv.put(key, "data");
      await stub.lock(LOCK);
      assert.ok((await kv.entry(key))!.isLock);
    },
  },
  "no-grantor": {
    version: "2.0.0",
    isCertified: true,
    async write(kv, stub, server) {
      const everything = { denied: false, start: toBytes(""), end: toBytes("") };
      const rights = [
        { who: "user:admin", may: KV_MAY_ADMINISTER, ...everything },
        { who: "user:guest", may: KV_MAY_WRITE, ...everything },
      ];
      await kv.access.change({ granted: rights });
      const grant = { lease: toBytes("a lease!"), endsWithKeys: false, ...LONG };
      await stub.leaseGrant(grant);
      server.certs = await certsOf("guest");
      const guest = server.connect(60_000);
      const { result } = await new KvV1Client(guest).leaseGrant({ ...grant, ttlMs: LONG.ttlMs / 2 });
      assert.is(result.status, KvStatus.KV_OK);
      guest.close();
      server.certs = await certsOf("admin");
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
  const { version, small, isCertified, write } = LOG_SCENARIOS[name]!;
  return withReleasedServer(
    version,
    async (cluster, server) => {
      if (isCertified) {
        await server.kill("SIGTERM");
        await certify(server);
        server.start();
        await cluster.leader();
      }
      const kv = clientOf(cluster);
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
      const needs = { ...(small && { limits: small.limits }), ...(isCertified && { isCertified }) };
      keepExpected(name, { ...needs, replayed } satisfies RecordedLog);
    },
    small?.patch,
  );
}
