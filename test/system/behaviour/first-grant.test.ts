/** The first grant moves the HTTP API from public ids to secret ones (ADR 42). A retry must not notice that. */
import { test } from "uvu";
import * as assert from "uvu/assert";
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

const TITLE =
  "a request with an Idempotency-Key is applied once, although the first grant comes before its retry";
const ttlMs = 600_000;

async function retryAcrossFirstGrant(tenants: Tenants): Promise<void> {
  const { http, kv } = tenants.ann;
  const grantLease = async (key: string) => (await http.ask("POST leases", withKey(key, { ttlMs }))).json.id;
  const send = async () => ({
    put: (await http.ask("PUT keys/ann/once", withKey("put"))).status,
    lease: await grantLease("lease"),
    ticket: (await http.ask("POST locks/ann/lock", withKey("lock", { ttlMs }))).json.ticket,
  });
  try {
    const first = await send();
    assert.equal([first.put, first.lease], [201, publicLease("lease", ttlMs, false)]);
    assert.ok(first.ticket > 0);
    await grantPrefixes(tenants);
    assert.equal(await send(), first);
    assert.is((await kv.get("ann/once"))!.keyVersion, 1);
    assert.is.not(await grantLease("later"), publicLease("later", ttlMs, false));
  } finally {
    tenants.close();
  }
}

test(`${TITLE}: native`, async () => {
  const flags = [`--certs=${await tenantCerts("localhost")}`];
  const { cluster, ports } = await startHttpCluster(1, flags, await tenantCerts("root"));
  try {
    await retryAcrossFirstGrant(await tenantsAt(cluster.addresses[0]!, ports[0]!));
  } finally {
    await cluster.stop();
  }
});

testWithEtcd(`${TITLE}: etcd`, {}, async (etcd) => retryAcrossFirstGrant(await tenantsAtNewGateway(etcd)));

test.run();
