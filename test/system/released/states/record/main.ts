/** Records the named states: `main.ts NAME…`. It runs in a checkout that has their releases, as `../README.md` explains. */
import { KV_MAY_ADMINISTER } from "../../../../../src/kv/gen/kv.ts";
import { eventually } from "../../../../support/eventually.ts";
import { enterNamespaces } from "../../../../support/namespaces.ts";
import { RealEtcd } from "../../../../support/real-etcd.ts";
import { Caller, granted } from "../../../behaviour/caller.ts";
import { certify, clientOf } from "../../certified.ts";
import { Release } from "../../release.ts";
import { toBytes, toText } from "../../truth.ts";
import { recordLog } from "./logs.ts";
import { keepExpected, keepState, withReleasedServer } from "./servers.ts";
import { recordDowngraded, recordRemoval } from "./stores.ts";

function recordUnknownExpiry(): Promise<void> {
  return withReleasedServer("0.3.0", async (cluster, server) => {
    const kv = cluster.client();
    await kv.put("k/session", "", { ttlMs: 600_000 });
    const { revision: beforeChange } = await kv.txn().put("k/changed", "1").put("k/same", "1").commit();
    await kv.put("k/changed", "2");
    const { revision: beforeDeletion } = await kv.put("m/z", "1");
    await kv.delete("m/z");
    await server.kill("SIGTERM");
    await keepState("unknown-expiry", cluster.directory);
    keepExpected("unknown-expiry", { beforeChange, beforeDeletion });
  });
}

function recordBeforeStamps(): Promise<void> {
  return withReleasedServer("0.4.0", async (cluster, server) => {
    await server.kill("SIGTERM");
    await certify(server);
    server.start();
    const kv = clientOf(cluster);
    const everything = { start: toBytes(""), end: toBytes("") };
    await kv.access.change({
      granted: [{ who: "user:admin", denied: false, may: KV_MAY_ADMINISTER, ...everything }],
    });
    await kv.put("created", "by 0.4.0");
    await server.kill("SIGTERM");
    await keepState("before-stamps", cluster.directory);
  });
}

async function recordRestoredEtcd(): Promise<void> {
  const etcd = await RealEtcd.start();
  try {
    const program = await new Release("0.4.0").program("kv_server");
    const { kv, stub } = await etcd.gateway(["--request-timeout-ms=60000"], {}, program);
    for (let writes = 0; writes < 40; writes++) await kv.put("k", "");
    await etcd.restore(await etcd.backUp());
    const { place } = await eventually("the lock is granted", async () =>
      granted(await new Caller(stub).lock("held", { ttlMs: 600_000 })),
    );
    keepExpected("restored-etcd", { holder: toText(place) });
    await etcd.kill(0);
    await keepState("restored-etcd", etcd["servers"][0]!.dataDir);
  } finally {
    await etcd.stop();
  }
}

const RECORDERS: Readonly<Record<string, () => Promise<void>>> = {
  removal: recordRemoval,
  downgraded: recordDowngraded,
  "unknown-expiry": recordUnknownExpiry,
  "before-stamps": recordBeforeStamps,
  "restored-etcd": recordRestoredEtcd,
};

const lack = enterNamespaces();
if (lack !== undefined) throw new Error(lack);
for (const name of process.argv.slice(2)) await (RECORDERS[name]?.() ?? recordLog(name));
