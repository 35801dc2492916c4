// test-limit-ms: 300000
// test-budget-s: 25
/** Retries and leases keep working beside release 0.4.0, which has neither a secret nor grant records. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import type { Answer } from "../../support/http-api.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import {
  grantPrefixes,
  publicLease,
  type Tenants,
  tenantCerts,
  tenantsAt,
  tenantsAtNewGateway,
  withKey,
} from "../../support/tenants.ts";
import { Release } from "./release.ts";

const RELEASE = new Release("0.4.0");
const ttlMs = 600_000;

/** Sends ann's request, and repeats it during an election. */
function send({ ann }: Tenants, line: string, key: string, body?: object): Promise<Answer> {
  return eventually(`${line} is answered`, async () => {
    const answer = await ann.http.ask(line, withKey(key, body));
    return answer.status < 500 ? answer : undefined;
  });
}

function put(tenants: Tenants, key: string): Promise<Answer> {
  return send(tenants, `PUT keys/ann/${key}?ttlMs=${ttlMs}`, key);
}

async function assertAppliedOnce(key: string, ...attempts: Tenants[]): Promise<void> {
  for (const tenants of attempts) assert.is((await put(tenants, key)).status, 201);
  assert.is((await attempts[0]!.ann.kv.get(`ann/${key}`))!.keyVersion, 1);
}

async function usesSecret(tenants: Tenants, key: string): Promise<boolean> {
  const { status, json } = await send(tenants, "POST leases", key, { ttlMs });
  assert.is(status, 201);
  return json.id !== publicLease(key, ttlMs, false);
}

test("a cluster gets its secret only when it needs one, and retries apply once throughout an upgrade", async () => {
  const flags = [`--certs=${await tenantCerts("localhost")}`];
  // A cluster that today's version creates cannot be downgraded, so the release creates this one.
  const older = await RELEASE.program("kv_server");
  const { cluster, ports } = await startHttpCluster(2, flags, await tenantCerts("root"), older);
  const first = await tenantsAt(cluster.addresses[0]!, ports[0]!);
  const second = await tenantsAt(cluster.addresses[1]!, ports[1]!);
  const restart = async (id: 1 | 2, executable: string): Promise<void> => {
    const server = cluster.server(id);
    await server.kill("SIGTERM");
    server.executable = executable;
    server.start();
    await (id === 1 ? first : second).ann.http.ready();
  };
  try {
    await first.root.kv.put("created", "");
    await restart(1, KV_SERVER);
    await restart(2, KV_SERVER);
    assert.not.ok(await usesSecret(first, "without permissions"));
    await grantPrefixes(first);
    await send(first, "GET keys/ann/none", "a read");
    await send(first, "POST leases/0000000000000001", "a renewal");

    await restart(2, older);
    await assertAppliedOnce("new-old", first, second);
    await assertAppliedOnce("old-new", second, first);

    await restart(2, KV_SERVER);
    let attempt = 0;
    await eventually(
      "the secret is used",
      async () => (await usesSecret(second, `lease ${attempt++}`)) || undefined,
    );
    for (const key of ["new-old", "old-new", "upgraded"]) await assertAppliedOnce(key, first, second);
  } finally {
    first.close();
    second.close();
    await cluster.stop();
  }
});

testWithEtcd("old and new gateways work side by side", {}, async (etcd) => {
  const older = await tenantsAtNewGateway(etcd, await RELEASE.program("kv_server"));
  const newer = await tenantsAtNewGateway(etcd);
  try {
    await assertAppliedOnce("open", newer, older);
    await grantPrefixes(older);
    assert.ok(await usesSecret(newer, "lease"));
    assert.is(await older.root.kv.get("__sundial/secret"), undefined);
    await assertAppliedOnce("open", newer);
    await assertAppliedOnce("old-new", older, newer, older);

    await assertAppliedOnce("new-old", newer);
    const { status, json } = await put(older, "new-old");
    assert.equal([status, json.code], [400, "SEQUENCE_OLD"]);
    await assertAppliedOnce("new-old", newer);

    for (const [granting, other] of [
      [older, newer],
      [newer, older],
    ] as const) {
      const lease = await granting.ann.kv.leases.create(granting.ann.kv.randomLeaseId(), ttlMs, false);
      await other.ann.kv.put("ann/shared", "", { lease });
      await granting.bob.kv.put("bob/shared", "", { lease });
      for (const { kv } of [other.ann, other.bob]) assert.is(await kv.leases.renew(lease), ttlMs);
      await other.root.kv.leases.revoke(lease);
      assert.is(await granting.ann.kv.get("ann/shared"), undefined);
    }
  } finally {
    older.close();
    newer.close();
  }
});

test.run();
