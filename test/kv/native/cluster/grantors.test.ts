// test-computes
/** Who may revoke a lease: at servers that lag, across restarts and snapshots, and across the rise of the level. */
import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../../src/cli/kv-client/certs/make-certificate.ts";
import { KV_MAY_ADMINISTER, KV_MAY_WRITE, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { FEATURE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { callHandler, type KvContext } from "../../../../src/kv/protocol/handlers.ts";
import { grantorOf } from "../../../../src/kv/protocol/model/lease-rights.ts";
import type { ArgsOf } from "../../../../src/kv/protocol/procedures.ts";
import { holdFor } from "../../../../src/kv/protocol/releases.ts";
import { CallRefusal } from "../../../../src/oncrpc/dispatch/call-refusal.ts";
import { callContext } from "../../../support/call-context.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { op } from "../../../support/transactions.ts";
import { B, firstTurn } from "../../../system/behaviour/caller.ts";

const { KV_OK, KV_INVALID, KV_UNAVAILABLE } = KvStatus;
const DENIED = "denied";
const TTL_MS = 600_000;
const SEGMENT_BYTES = 1 << 12;

type Name = "changeAccess" | "leaseGrant" | "leaseRevoke" | "txn" | "putSeries";
type Outcome = KvStatus | typeof DENIED;

async function callerOf(user: string): Promise<KvContext> {
  const { certificate } = await makeCertificate({ kind: "client", user, groups: [] }, 1);
  return callContext({
    tls: { protocol: "TLSv1.3", cipher: "", peerCertificate: new X509Certificate(certificate) },
  });
}

const ROOT = await callerOf("root");
const ANN = await callerOf("ann");
const BOB = await callerOf("bob");

/** A cluster in which `root` administers, and `ann` and `bob` may write under their names. */
class Bench {
  readonly cluster: SimulatedCluster;

  static async start(options: SimulatedClusterOptions = {}, hasRights: boolean = true): Promise<Bench> {
    const bench = new Bench(await SimulatedCluster.start(options));
    await bench.cluster.elect();
    await bench.cluster.advance(500);
    if (hasRights) await bench.grantRights();
    return bench;
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
  }

  async grantRights(): Promise<void> {
    const granted = [
      { who: "user:root", denied: false, may: KV_MAY_ADMINISTER, start: B(""), end: B("") },
      ...["ann", "bob"].map((user) => ({
        who: `user:${user}`,
        denied: false,
        may: KV_MAY_WRITE,
        start: B(`${user}/`),
        end: B(`${user}0`),
      })),
    ];
    assert.is(await this.call(ROOT, "changeAccess", { ...firstTurn(), granted, revoked: [] }), KV_OK);
    await this.cluster.converge();
  }

  call<N extends Name>(
    caller: KvContext,
    name: N,
    args: ArgsOf<N>,
    at = this.cluster.leader!,
  ): Promise<Outcome> {
    const outcome = callHandler(at.node.kv, name, args, caller).then(
      ({ result }) => result.status,
      (error: unknown) => (error instanceof CallRefusal ? DENIED : Promise.reject(error)),
    );
    return this.cluster.complete<Outcome>(outcome, name);
  }

  grant(caller: KvContext, id: string, ttlMs: number = TTL_MS, at?: SimulatedServer): Promise<Outcome> {
    return this.call(caller, "leaseGrant", { lease: B(id), ttlMs, endsWithKeys: false }, at);
  }

  attach(
    caller: KvContext,
    id: string,
    key: string,
    at?: SimulatedServer,
    turn = firstTurn(),
  ): Promise<Outcome> {
    const ops = [{ ...op({ kind: "KV_OP_PUT", key }), lease: B(id) }];
    return this.call(caller, "txn", { ...turn, branches: [{ checks: [], ops }] }, at);
  }

  revoke(caller: KvContext, id: string, at?: SimulatedServer): Promise<Outcome> {
    return this.call(caller, "leaseRevoke", { leases: [B(id)], onlyLate: false }, at);
  }

  /** Lets ann grant a lease, and attach one of her keys. */
  async leaseOfAnn(id: string, at?: SimulatedServer): Promise<string> {
    assert.equal(
      [await this.grant(ANN, id, TTL_MS, at), await this.attach(ANN, id, `ann/${id}`, at)],
      [KV_OK, KV_OK],
    );
    return id;
  }

  async restart(server: SimulatedServer): Promise<void> {
    await this.cluster.complete(server.stop(), "the server stops");
    await this.cluster.startServer(server);
    await this.cluster.converge();
  }
}

test("the number that stands for a user never changes, because leases store it", () => {
  assert.equal([grantorOf("ann"), grantorOf("")], [2_588_438_304_893_288, 0]);
});

test("a follower forwards who grants a lease, and denies another user at any server", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const lease = await bench.leaseOfAnn("lease #1", cluster.followers()[0]);
  for (const server of cluster.servers) {
    assert.is(await bench.revoke(BOB, lease, server), DENIED);
    assert.is(await bench.attach(BOB, lease, "bob/key", server), DENIED);
    const series = { ...firstTurn(), key: B("bob/key"), lease: B(lease), values: [B("a"), B("b")] };
    assert.is(await bench.call(BOB, "putSeries", series, server), DENIED);
    assert.is(await bench.call(ANN, "putSeries", { ...series, key: B("ann/key") }, server), KV_OK);
    assert.is(await bench.grant(BOB, lease, TTL_MS - 1, server), KV_INVALID);
    assert.is(await bench.grant(BOB, lease, TTL_MS, server), KV_OK);
  }
  assert.is(await bench.grant(ANN, lease, TTL_MS / 2), KV_OK);
  assert.is(await bench.call(BOB, "leaseRevoke", { leases: [B(lease)], onlyLate: true }), KV_OK);
  assert.is(cluster.leader!.machine.leases.size, 1);
  assert.is(await bench.revoke(ANN, lease, cluster.followers()[1]), KV_OK);
  assert.is(cluster.leader!.machine.leases.size, 0);
});

test("one denied lease stops a whole revocation, and a used sequence number is no way around the check", async () => {
  const bench = await Bench.start({ servers: 1 });
  const ofAnn = await bench.leaseOfAnn("lease #1");
  await bench.grant(BOB, "lease #2");
  const turn = firstTurn();
  assert.is(await bench.attach(BOB, "lease #2", "bob/key", undefined, turn), KV_OK);
  assert.is(await bench.attach(BOB, ofAnn, "bob/key", undefined, turn), DENIED);
  assert.is(
    await bench.call(BOB, "leaseRevoke", { leases: [B("lease #2"), B(ofAnn)], onlyLate: false }),
    DENIED,
  );
  assert.is(bench.cluster.leader!.machine.leases.size, 2);
});

test("a follower that lacks the lease or its key decides only when it has caught up", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.grant(ANN, "was bare");
  await cluster.converge();
  const node = follower.node["node"];
  node.pauseApplying();
  await bench.attach(ANN, "was bare", "ann/late");
  const unknown = await bench.leaseOfAnn("unknown!");
  for (const lease of ["was bare", unknown])
    assert.is(await bench.revoke(BOB, lease, follower), KV_UNAVAILABLE);

  cluster.clock.after(100, () => node.resumeApplying());
  for (const lease of ["was bare", unknown]) assert.is(await bench.revoke(BOB, lease, follower), DENIED);
  assert.is(await bench.revoke(ANN, unknown, follower), KV_OK);
});

test("a grantor survives a snapshot and a restart", async () => {
  const log = { segmentBytes: SEGMENT_BYTES, tailLimitBytes: 1 << 11 };
  const bench = await Bench.start({ log, logRetainBytes: 2 * SEGMENT_BYTES });
  const { cluster } = bench;
  const absent = cluster.followers()[0]!;
  absent.crash();
  const missed = cluster.leader!.log.lastIndex + 1;
  const lease = await bench.leaseOfAnn("lease #1");
  const client = cluster.client();
  while (cluster.running.some((server) => server.log.firstIndex <= missed))
    await cluster.complete(client.put("filler", "x".repeat(500)), "a put");
  await cluster.startServer(absent);
  await cluster.converge();
  assert.is(cluster.witness.snapshots, 1);
  assert.is(await bench.revoke(BOB, lease, absent), DENIED);
  await bench.restart(absent);
  assert.is(await bench.revoke(BOB, lease, absent), DENIED);
  cluster.witness.requireHarmony();
});

test("a lease from before the upgrade stays open to whoever knows its id", async () => {
  const bench = await Bench.start({ servers: 1, hold: holdFor("2.0.0") });
  const server = bench.cluster.leader!;
  const old = await bench.leaseOfAnn("lease #1");
  server.hold = undefined;
  await bench.restart(server);
  await bench.cluster.until(() => server.machine.featureLevel === FEATURE_LEVEL, "the level rises");
  assert.is(await bench.revoke(BOB, await bench.leaseOfAnn("lease #2")), DENIED);
  // A repeated grant does not make its caller the grantor.
  assert.is(await bench.grant(BOB, old, TTL_MS / 2), KV_OK);
  assert.is(await bench.attach(BOB, old, "bob/key"), KV_OK);
  assert.is(await bench.attach(ANN, old, "ann/key"), KV_OK);
  assert.is(await bench.revoke(BOB, old), KV_OK);
});

test("without permissions, every user may use every lease", async () => {
  const bench = await Bench.start({ servers: 1 }, false);
  const lease = await bench.leaseOfAnn("lease #1");
  assert.is(await bench.grant(BOB, lease, TTL_MS / 2), KV_OK);
  assert.is(await bench.attach(BOB, lease, "bob/key"), KV_OK);
  await bench.grantRights();
  assert.is(await bench.revoke(BOB, lease), DENIED);
  assert.is(await bench.revoke(ROOT, lease), KV_OK);
});

test.run();
