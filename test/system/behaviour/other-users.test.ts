/**
 * What a user with one prefix can and cannot do to others. Each test is named after its row in
 * docs/reference/security.md.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SessionPool } from "../../../src/kv/client/calls/session-pool.ts";
import { Idempotency } from "../../../src/kv/front/http/idempotency.ts";
import { KV_MAY_WRITE } from "../../../src/kv/gen/kv.ts";
import { KvDeniedError } from "../../../src/kv/index.ts";
import { ROOT } from "../../support/child-programs.ts";
import { failureOfClass } from "../../support/failure.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import {
  grantPrefixes,
  publicId,
  publicLease,
  type Tenant,
  type Tenants,
  tenantCerts,
  tenantsAt,
  tenantsAtNewGateway,
  withKey,
} from "../../support/tenants.ts";
import { isSelected } from "./selected-engine.ts";

const ttlMs = 600_000;

const denied = (call: Promise<unknown>): Promise<KvDeniedError> => failureOfClass(KvDeniedError, call);
const bytesOf = (lease: string): Buffer => Buffer.from(lease, "hex");

/** Lets a user grant a lease, and attach keys to it. */
async function leaseOf({ kv }: Tenant, ...keys: string[]): Promise<string> {
  const lease = await kv.leases.create(kv.randomLeaseId(), ttlMs, false);
  for (const key of keys) await kv.put(key, "", { lease });
  return lease;
}

/** A group's permission for the keys of another user's lease counts, but only if it covers all of them. */
async function useThroughGroup({ root, ann, bob }: Tenants): Promise<void> {
  const span = { start: Buffer.from("ann/team/"), end: Buffer.from("ann/team0") };
  const rights = [{ who: "group:helpers", denied: false, may: KV_MAY_WRITE, ...span }];
  const ofTeam = await leaseOf(ann, "ann/team/a", "ann/team/b");
  const mixed = await leaseOf(ann, "ann/team/c", "ann/private");
  await denied(bob.kv.leases.revoke(ofTeam));
  await root.kv.access.change({ granted: rights });
  await denied(bob.kv.leases.revoke(mixed));
  assert.is(await bob.kv.leases.revoke(ofTeam), 2);
  await root.kv.access.change({ revoked: rights });
}

const ON_BOTH_ENGINES: Record<string, (tenants: Tenants) => Promise<void>> = {
  async "Change or delete ann's keys"({ ann, bob }) {
    await ann.kv.put("ann/key", "");
    await denied(bob.kv.put("ann/key", ""));
    await denied(bob.kv.delete("ann/key"));
    await denied(bob.kv.put("ann/key", "", { ttlMs }));
  },

  async "See who changed ann's keys, and when"({ root, ann, bob }) {
    await ann.kv.put("ann/stamped", "");
    const isRecorded = await root.kv.cluster.recordsStamps();
    const [stamp] = await bob.kv.stamps(["ann/stamped"]);
    assert.equal([stamp!.author, stamp!.time !== undefined], [isRecorded ? "ann" : undefined, isRecorded]);
  },

  async "Join, renew or release ann's lock"({ ann, bob }) {
    const { url, ticket } = (await ann.http.ask("POST locks/ann/lock", { body: { ttlMs } })).json;
    const place = url.slice("/v1/".length);
    assert.is(await bob.http.outcome("POST locks/ann/lock", { body: { ttlMs } }), "403 DENIED");
    const [{ author, time }] = (await bob.http.ask("GET locks/ann/lock")).json.queue;
    const isRecorded = await bob.kv.cluster.recordsStamps();
    assert.equal([author, time !== null], [isRecorded ? "ann" : null, isRecorded]);
    assert.is(await bob.http.outcome(`POST ${place}`), "403 DENIED");
    assert.is(await bob.http.outcome(`DELETE ${place}`), "403 DENIED");
    assert.is(await bob.kv.leases.revoke(ticket.toString(16).padStart(16, "0")), undefined);
    assert.is((await ann.http.ask(`POST ${place}`)).json.held, true);
  },

  async "Look up the id of ann's lease"({ root, ann, bob }) {
    const lease = await ann.kv.leases.create(ann.kv.randomLeaseId(), ttlMs, false);
    await ann.kv.put("ann/leased", "", { lease });
    assert.is((await root.kv.entry("ann/leased"))!.lease!.id, lease);
    assert.is((await bob.kv.entry("ann/leased"))!.lease!.id, undefined);
    await denied(bob.kv.leases.page(undefined));
  },

  async "Renew ann's lease, if he knows its id"({ ann, bob }) {
    const lease = await leaseOf(ann, "ann/renewed-by-bob");
    assert.is(await bob.kv.leases.renew(lease), ttlMs);
    assert.is(await bob.http.outcome(`POST leases/${lease}`), "200");
    await bob.kv.leases.create(bytesOf(lease), ttlMs, false);
  },

  async "Revoke, shorten or attach keys to ann's lease that has one of her keys"({ root, ann, bob }) {
    const lease = await leaseOf(ann, "ann/primary");
    assert.match((await denied(bob.kv.leases.revoke(lease))).message, "somebody else has granted");
    await denied(bob.kv.put("bob/attached", "", { lease }));
    assert.is(await bob.http.outcome(`DELETE leases/${lease}`), "403 DENIED");
    assert.is(await bob.http.outcome(`PUT keys/bob/attached?lease=${lease}`), "403 DENIED");
    // A Sundial cluster refuses this grant, and a gateway keeps the longer TTL.
    await bob.kv.leases
      .create(bytesOf(lease), 2_000, false)
      .catch((error) => assert.is(error.code, "INVALID"));
    await denied(bob.kv.leases.revoke(lease));
    assert.is((await ann.kv.entry("ann/primary"))?.lease?.ttlMs, ttlMs);
    assert.is(await root.kv.get("bob/attached"), undefined);
    assert.is(await root.kv.leases.revoke(lease), 1);
  },

  async "Revoke or attach keys to ann's lease that has only his keys, or none"({ ann, bob }) {
    const lease = await leaseOf(ann);
    await bob.kv.put("bob/first", "", { lease });
    assert.is(await bob.http.outcome(`PUT keys/bob/second?lease=${lease}`), "201");
    assert.is(await bob.kv.leases.revoke(lease), 2);
    assert.is(await bob.kv.leases.revoke(await leaseOf(ann)), 0);
  },

  async "Revoke his own lease that has one of ann's keys"({ ann, bob }) {
    const { id: lease } = (await bob.http.ask("POST leases", { body: { ttlMs } })).json;
    await ann.kv.put("ann/lent", "", { lease });
    await bob.kv.put("bob/own", "", { lease });
    await denied(ann.kv.leases.revoke(lease));
    assert.is(await bob.kv.leases.revoke(lease), 2);
  },

  async "List the keys of a lease whose id ann gave him"({ root, ann, bob }) {
    const lease = await ann.kv.leases.create(ann.kv.randomLeaseId(), ttlMs, false);
    for (const key of ["other/listed", "bob/listed", "ann/listed"]) await root.kv.put(key, "", { lease });
    const seenBy = async ({ http }: Tenant): Promise<unknown> => {
      const { keys, hidden, entries, cursor } = (await http.ask(`GET leases/${lease}`)).json;
      return [keys, hidden, entries.map(({ key }: { key: string }) => key).join(), cursor];
    };
    assert.equal(await seenBy(root), [3, 0, "ann/listed,bob/listed,other/listed", undefined]);
    assert.equal(await seenBy(bob), [3, 1, "ann/listed,bob/listed", undefined]);
    assert.equal(await seenBy(ann), [3, 2, "ann/listed", undefined]);
  },

  async "Use ann's `Idempotency-Key` to renew, revoke, grant again or attach keys to her lease"({
    ann,
    bob,
  }) {
    assert.is(await ann.http.outcome(`PUT keys/ann/web?ttlMs=${ttlMs}`, withKey("web")), "201");
    const lease = publicLease("web", ttlMs, true);
    assert.is(await bob.kv.leases.renew(lease), undefined);
    assert.is(await bob.http.outcome(`PUT keys/bob/web?lease=${lease}`), "410 GONE");
    await bob.kv.leases.create(bytesOf(lease), 2_000, true);
    await bob.kv.leases.revoke(lease);
    assert.is((await ann.kv.entry("ann/web"))?.lease?.ttlMs, ttlMs);
    const request = withKey("same", { ttlMs });
    const { id } = (await ann.http.ask("POST leases", request)).json;
    assert.is.not((await bob.http.ask("POST leases", request)).json.id, id);
    assert.is((await ann.http.ask("POST leases", request)).json.id, id);
  },

  async "Use ann's `Idempotency-Key` to grant her lease in advance"({ ann, bob }) {
    await bob.kv.leases.create(bytesOf(publicLease("early", ttlMs, true)), 10 * ttlMs, true);
    assert.is(await ann.http.outcome(`PUT keys/ann/early?ttlMs=${ttlMs}`, withKey("early")), "201");
    assert.is((await ann.kv.entry("ann/early"))?.lease?.ttlMs, ttlMs);
  },

  async "Use ann's `Idempotency-Key` to make her request fail or apply twice"({ ann, bob }) {
    const session = publicId("session", "taken");
    const branch = { checks: [], ops: [] };
    await bob.kv.transact([branch, branch], {}, new SessionPool({ bytes: () => session }));
    await bob.kv.openSession(publicId(`mark put with ${publicLease("taken", ttlMs, true)}`, "taken"));
    const put = (value: string): Promise<string> =>
      ann.http.outcome(`PUT keys/ann/taken?ttlMs=${ttlMs}`, withKey("taken", value));
    assert.is(await put("one"), "201");
    assert.is(await put("one"), "201");
    // This call advances the session's sequence number.
    assert.ok(await bob.kv.hasSession(session));
    assert.is(await put("one"), "201");
    assert.is(await put("two"), "422 INVALID");
    assert.is((await ann.kv.get("ann/taken"))!.keyVersion, 1);
  },

  async "Read the cluster's secret"({ root, ann, bob }) {
    assert.is(await ann.http.outcome("PUT keys/ann/any", withKey("any")), "201");
    await denied(bob.kv.snapshot());
    assert.is(await root.kv.get("__sundial/secret"), undefined);
    assert.is(await root.kv.entry("__sundial/secret"), undefined);
    for (const line of ["GET keys?values", "GET history/__sundial/secret", "GET watch?prefix=&from=2"]) {
      const { status, bytes } = await root.http.ask(line);
      assert.is(status, 200, String(bytes));
      assert.not.match(String(bytes), "__sundial");
    }
  },
};

/** Grants a lease as one of etcd's own clients, and attaches the keys. */
async function foreignLease(etcd: RealEtcd, ...keys: string[]): Promise<string> {
  const lease = /lease (\w+)/.exec(await etcd.ctl("lease", "grant", String(ttlMs / 1_000)))![1]!;
  for (const key of keys) await etcd.ctl("put", key, "v", `--lease=${lease}`);
  return lease;
}

const ON_A_GATEWAY: Record<string, (tenants: Tenants, etcd: RealEtcd) => Promise<void>> = {
  async "Renew, revoke, grant again or attach keys to a foreign lease that has only ann's keys"(
    { ann, bob },
    etcd,
  ) {
    const lease = await foreignLease(etcd, "ann/job");
    // Ann's use of the lease must not open it to others.
    assert.is(await ann.kv.leases.renew(lease), ttlMs);
    await ann.kv.leases.create(bytesOf(lease), ttlMs, false);
    await ann.kv.put("ann/job2", "", { lease });
    await denied(bob.kv.leases.renew(lease));
    await denied(bob.kv.leases.create(bytesOf(lease), ttlMs, false));
    assert.match((await denied(bob.kv.put("bob/job", "", { lease }))).message, "somebody else has granted");
    assert.match((await denied(bob.kv.leases.revoke(lease))).message, "somebody else has granted");
    assert.is(await ann.kv.leases.revoke(lease), 2);
  },

  async "List the keys of a foreign lease"({ ann, bob }, etcd) {
    const lease = await foreignLease(etcd, "ann/foreign");
    assert.equal((await ann.kv.leases.keysPage(lease))!.keys.map(String), ["ann/foreign"]);
    await denied(bob.kv.leases.keysPage(lease));
  },

  async "Use a foreign lease that has keys of both users"({ root, bob }, etcd) {
    const lease = await foreignLease(etcd, "ann/both", "bob/both");
    assert.is(await bob.kv.leases.renew(lease), ttlMs);
    await denied(bob.kv.put("bob/more", "", { lease }));
    await denied(bob.kv.leases.revoke(lease));
    assert.is(await root.kv.leases.revoke(lease), 2);
  },

  async "Use a foreign lease that has no keys"({ bob }, etcd) {
    const lease = await foreignLease(etcd);
    assert.is(await bob.kv.leases.renew(lease), ttlMs);
    await etcd.ctl("put", "ann/later", "v", `--lease=${lease}`);
    await denied(bob.kv.leases.renew(lease));
    await etcd.ctl("del", "ann/later");
    assert.is(await bob.kv.leases.revoke(lease), 0);
  },
};

let cluster: RealCluster | undefined;
let etcd: RealEtcd | undefined;
let atMember: Tenants | undefined;
let atGateway: Tenants | undefined;

test.before(async () => {
  if (isSelected("sundial")) {
    const flags = [...PATIENT, `--certs=${await tenantCerts("localhost")}`];
    const started = await startHttpCluster(1, flags, await tenantCerts("root"));
    cluster = started.cluster;
    atMember = await tenantsAt(cluster.addresses[0]!, started.ports[0]!);
    await grantPrefixes(atMember);
  }
  if (isSelected("etcd") && ETCD_LACK === undefined) {
    etcd = await RealEtcd.start();
    atGateway = await tenantsAtNewGateway(etcd);
    await grantPrefixes(atGateway);
  }
});

test.after(async () => {
  atMember?.close();
  atGateway?.close();
  await Promise.all([cluster?.stop(), etcd?.stop()]);
});

test("every row of the table in security.md has a test", () => {
  const manual = readFileSync(join(ROOT, "docs", "reference/security.md"), "utf8");
  const table = /^\| Can bob.*\n.*\n((?:\|.*\n)+)/m.exec(manual)![1]!;
  const rows = [...table.matchAll(/^\| (.*?) \|/gm)].map(([, action]) => action);
  assert.equal(rows, Object.keys({ ...ON_BOTH_ENGINES, ...ON_A_GATEWAY }));
});

const BEYOND_THE_TABLE: typeof ON_BOTH_ENGINES = {
  "a group's permissions for a lease's keys count": useThroughGroup,
};

if (isSelected("sundial"))
  for (const [row, body] of Object.entries({ ...ON_BOTH_ENGINES, ...BEYOND_THE_TABLE }))
    test(`sundial: ${row}`, () => body(atMember!));

if (isSelected("etcd")) {
  for (const [row, body] of Object.entries({ ...ON_BOTH_ENGINES, ...ON_A_GATEWAY, ...BEYOND_THE_TABLE }))
    testThatNeeds(ETCD_LACK, `etcd: ${row}`, () => body(atGateway!, etcd!));

  testThatNeeds(
    ETCD_LACK,
    "etcd: bob's copy of ann's request does not pass for her earlier attempt",
    async () => {
      const { ann, bob } = atGateway!;
      await new Idempotency(bob.kv, '["ann","copy"]', undefined).claim(`grant ${ttlMs}`);
      const { status, json } = await ann.http.ask("POST leases", withKey("copy", { ttlMs }));
      assert.is(status, 201);
      assert.is.not(json.id, publicLease("copy", ttlMs, false));
    },
  );

  testThatNeeds(
    ETCD_LACK,
    "etcd: renewals do not look up a recorded lease, nor a foreign lease each time",
    async () => {
      const { kv } = atGateway!.ann;
      const lookups = (): Promise<number> => etcd!.metric(/^grpc_server_started_total.*LeaseTimeToLive/);
      const recorded = await kv.leases.create(kv.randomLeaseId(), ttlMs, false);
      const foreign = await foreignLease(etcd!, "ann/renewed");
      const before = await lookups();
      for (const lease of [recorded, recorded, foreign, foreign])
        assert.is(await kv.leases.renew(lease), ttlMs);
      assert.is((await lookups()) - before, 1);
    },
  );
}

test.run();
