// test-budget-s: 30
// test-limit-ms: 300000
/** The authors of changes in a real cluster with certificates. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_READ, KvDeniedError, type KvLogOptions } from "../../../src/kv/index.ts";
import { failureOfClass } from "../../support/failure.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { entriesOf } from "../../support/revision-log.ts";
import { grantPrefixes, type Tenant, type Tenants, tenantCerts, tenantsAt } from "../../support/tenants.ts";

let cluster: RealCluster;
let sites: Tenants[];

async function linesOf({ kv }: Tenant, options: KvLogOptions = {}): Promise<string[]> {
  const entries = await entriesOf(kv.log(options));
  return entries.map(({ author, changes }) => `${author}: ${changes.map(({ key }) => key).join(" ")}`);
}

test.before(async () => {
  const flags = [...PATIENT, `--certs=${await tenantCerts("localhost")}`];
  const started = await startHttpCluster(2, flags, await tenantCerts("root"));
  cluster = started.cluster;
  sites = await Promise.all(cluster.addresses.map((address, at) => tenantsAt(address, started.ports[at]!)));
});

test.after(async () => {
  for (const site of sites) site.close();
  await cluster.stop();
});

test("the author is the certificate's user, at the leader and at a follower, over RPC and HTTP", async () => {
  for (const [at, { ann, bob }] of sites.entries()) {
    await ann.kv.put(`ann/${at}`, "");
    assert.is((await bob.http.ask(`PUT keys/bob/${at}`)).status, 201);
  }
  assert.equal(await linesOf(sites[0]!.root), ["bob: bob/1", "ann: ann/1", "bob: bob/0", "ann: ann/0"]);
  assert.equal(await linesOf(sites[1]!.root, { user: "ann" }), ["ann: ann/1", "ann: ann/0"]);
  assert.equal(await linesOf(sites[1]!.root, { user: "an" }), []);
});

test("a user sees the changes and authors of exactly the keys that the user may read", async () => {
  const { root, ann } = sites[0]!;
  await grantPrefixes(sites[0]!);
  const secrets = { start: Buffer.from("ann/secret/"), end: Buffer.from("ann/secret0") };
  await root.kv.access.change({ granted: [{ who: "user:ann", denied: true, may: KV_MAY_READ, ...secrets }] });
  await root.kv.txn().put("ann/secret/a", "").put("ann/z", "").put("bob/z", "").commit();
  await root.kv.put("ann/secret/b", "");
  for (const site of sites) {
    for (const options of [{}, { prefix: "ann/" }])
      assert.equal(await linesOf(site.ann, options), ["root: ann/z", "ann: ann/1", "ann: ann/0"]);
  }
  for (const options of [{ prefix: "bob/" }, { prefix: "ann/secret/" }, { key: "ann/secret/a" }])
    await failureOfClass(KvDeniedError, linesOf(ann, options));
  assert.is((await ann.kv.stamps(["ann/z"]))[0]!.author, "root");
  await failureOfClass(KvDeniedError, ann.kv.stamps(["ann/z", "ann/secret/a"]));
});

test.run();
