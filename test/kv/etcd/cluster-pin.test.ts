// test-mostly-waits
// test-limit-ms: 300000
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClusterPin } from "../../../src/kv/etcd/cluster-pin.ts";
import type { EtcdEndpoint } from "../../../src/kv/etcd/endpoint.ts";
import { EtcdError } from "../../../src/kv/etcd/errors.ts";
import { EtcdReader } from "../../../src/kv/etcd/reader.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { KV_MEMBERS_MAX } from "../../../src/kv/gen/kv.ts";
import { EtcdRelay } from "../../support/etcd-relay.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { assertStatus, B, Caller } from "../../system/behaviour/caller.ts";
import { inProcess } from "./support.ts";

testWithEtcd(
  "a stray member gets no requests, even while the cluster is down, and status names it",
  { size: 3 },
  async (etcd) => {
    const gateway = await etcd.gateway();
    await gateway.kv.put("k", "1");
    const strayRequests = (): Promise<number> =>
      etcd.metric(/^grpc_server_started_total.*etcdserverpb\.(KV|Lease|Watch)"/);
    const isNamed = async (): Promise<true | undefined> => {
      const { members } = (await gateway.stub.status()).status;
      return (
        members.some(({ server, address }) => server > KV_MEMBERS_MAX && address === etcd.urls[0]) ||
        undefined
      );
    };
    // The first stray keeps the cluster's id, and the second gets a new id. The first also needs another peer port,
    // or the other members would exit when it reports them as removed.
    for (const flags of [
      ["--force-new-cluster", `--listen-peer-urls=http://127.0.0.1:${(await freePorts(1))[0]}`],
      [`--data-dir=${scratchDirectory()}`, `--initial-cluster=m0=${etcd.peers[0]}`],
    ]) {
      await etcd.kill(0);
      etcd.startMember(0, flags);
      await eventually("the gateway has noticed the stray", isNamed);
      await gateway.kv.put("k", "2");
      assert.is(await strayRequests(), 0);
    }
    const { code, stderr } = await gateway.kvClient("status", "--check");
    assert.is(code, 1);
    assert.match(stderr, `${etcd.urls[0]} belongs to another etcd cluster`);

    await Promise.all([etcd.kill(1), etcd.kill(2)]);
    const late = await etcd.gateway();
    for (const result of await Promise.all([gateway, late].map(({ stub }) => new Caller(stub).get("k"))))
      assertStatus(result, "KV_UNAVAILABLE");
    for (const member of [1, 2]) etcd.startMember(member);
    for (const { kv } of [gateway, late]) assert.is((await kv.get("k"))?.keyVersion, 3);
    assert.is(await strayRequests(), 0);
  },
);

testWithEtcd(
  "a response from another cluster is rejected, until that cluster is found to be the replacement",
  {},
  async (first) => {
    const second = await RealEtcd.start();
    const relay = await EtcdRelay.listen(first.ports[0]!);
    await inProcess([relay.url], async (parts) => {
      const { etcd, reader } = parts;
      let isReplaced = false;
      etcd.pin.timeline.onRestored = () => {
        isReplaced = true;
      };
      await second.ctl("put", "k", "restored");
      assert.is(await reader().get(B("k")), undefined);
      relay.redirect(second.ports[0]!);
      await eventually("the other cluster is reported", async () => {
        const { message } = await failureOfClass(
          EtcdError,
          new EtcdReader(parts, etcd.newCall(500)).get(B("k")),
        );
        return message.includes("another cluster") || undefined;
      });
      await eventually("the cluster is replaced", () =>
        etcd.pin.survey().then(() => isReplaced || undefined),
      );
      assert.ok(await reader().get(B("k")));
    }).finally(() => {
      relay.close();
      return second.stop();
    });
  },
);

testWithEtcd(
  "an empty cluster with the same ids is served only when it responds at all endpoints",
  { size: 3 },
  async (cluster) => {
    await cluster.ctl("put", "k", "1");
    await inProcess(cluster.urls, async (parts) => {
      const { etcd, reader } = parts;
      let replacements = 0;
      etcd.pin.timeline.onRestored = () => {
        replacements++;
      };
      assert.ok(await reader().get(B("k")));
      const { id } = etcd.pin;
      await Promise.all([0, 1, 2].map((member) => cluster.kill(member)));
      for (const member of [0, 1]) cluster.startMember(member, [`--data-dir=${scratchDirectory()}`]);
      await eventually(
        "both empty members are strays",
        async () => (await etcd.pin.survey()).strays.length === 2 || undefined,
      );
      await failureOfClass(EtcdError, new EtcdReader(parts, etcd.newCall(500)).get(B("k")));

      cluster.startMember(2, [`--data-dir=${scratchDirectory()}`]);
      await eventually(
        "all members are accepted",
        async () => (await etcd.pin.survey()).reports.size === 3 || undefined,
      );
      assert.equal([etcd.pin.id, replacements], [id, 1]);
      assert.is(await reader().get(B("k")), undefined);
    });
  },
);

test("a new gateway does not use empty members while a member with the same ids has data", async () => {
  const endpoints = ["1", "1", "7"].map((revision) => ({
    roundTripMs: 0,
    control: { isVerified: false, trust() {}, distrust() {}, seekOtherMember() {} },
    probe: async () => ({
      status: { header: { revision } },
      cluster: { id: "1", voters: ["a", "b", "c"], hasLeader: revision === "1", isEmpty: revision === "1" },
    }),
  })) as unknown as EtcdEndpoint[];
  const { strays } = await new ClusterPin(endpoints, realClock).survey();
  assert.equal(strays, endpoints.slice(0, 2));
});

test.run();
