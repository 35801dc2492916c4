// test-mostly-waits
import dns from "node:dns";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdConnection } from "../../../src/kv/etcd/connection.ts";
import { EtcdHistory } from "../../../src/kv/etcd/history.ts";
import { EtcdMembers } from "../../../src/kv/etcd/members.ts";
import { MEMBER_STATUS } from "../../../src/kv/etcd/protocol.ts";
import { WatchAnswer } from "../../../src/kv/etcd/watch-answer.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { EtcdRelay } from "../../support/etcd-relay.ts";
import { eventually } from "../../support/eventually.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { B, under } from "../../system/behaviour/caller.ts";
import { inProcess } from "./support.ts";

testWithEtcd("a member with a round trip of 700 ms is reachable", {}, async ({ ports }) => {
  const proxy = await TcpProxy.listen(ports[0]!, { delayMs: 350 });
  await inProcess([`http://127.0.0.1:${proxy.port}`], async ({ etcd, reader }) => {
    await reader().read();
    const { members, leader } = await new EtcdMembers(etcd).look();
    assert.equal([members[0]?.seat.reachable, leader], [true, 1]);
  }).finally(() => proxy.close());
});

testWithEtcd("a slow read is not repeated while its member responds to pings", {}, async ({ ports }) => {
  const relay = await EtcdRelay.listen(ports[0]!);
  await inProcess(
    [relay.url],
    async ({ reader }) => {
      await reader().read();
      let reads = 0;
      let pings = 0;
      relay.onRequest = async (method, request) => {
        if (request.includes("slow")) {
          reads += 1;
          await eventually("the member is pinged twice", () => pings >= 2 || undefined);
        } else if (method === "Range") pings += 1;
      };
      await reader().get(B("slow"));
      assert.is(reads, 1);
    },
    18_000,
  ).finally(() => relay.close());
});

testWithEtcd("behind a load balancer, requests leave a member that has no leader", {}, async ({ ports }) => {
  const isolated = await EtcdRelay.listen(ports[0]!);
  const balancer = await TcpProxy.listen(Number(new URL(isolated.url).port));
  await inProcess([`http://127.0.0.1:${balancer.port}`], async ({ fill, reader }) => {
    await fill(["k"]);
    isolated.failure = new Error("etcdserver: no leader");
    balancer.targetPort = ports[0];
    assert.ok(await reader().get(B("k")));
  }).finally(() => {
    isolated.close();
    return balancer.close();
  });
});

testWithEtcd(
  "a watch catches up although etcd's message takes longer than each call",
  {},
  async ({ ports }) => {
    const proxy = await TcpProxy.listen(ports[0]!);
    await inProcess([`http://127.0.0.1:${proxy.port}`], async (parts) => {
      await parts.fill(["k"]);
      proxy.delayMs = 100;
      const history = new EtcdHistory(parts);
      const args = { cluster: 0, from: 2, spans: [under("k")], flags: 0, limit: 0, waitMs: 0, gatherMs: 0 };
      const answer = new WatchAnswer(args, 1 << 20);
      await eventually("the change arrives", async () => {
        await history.read(answer, { after: 2 }, false, AbortSignal.timeout(50));
        return answer.hasNews || undefined;
      });
    }).finally(() => proxy.close());
  },
);

testWithEtcd(
  "reconnecting tries other addresses of a DNS name, although the first responds",
  {},
  async ({ ports }) => {
    let isReached = false;
    const second = createServer((socket) => {
      isReached = true;
      socket.destroy();
    });
    await once(second.listen(ports[0], "127.0.0.2"), "listening");
    const { lookup } = dns.promises;
    const addresses = ["127.0.0.1", "127.0.0.2"].map((address) => ({ address, family: 4 }));
    Object.assign(dns.promises, { lookup: async () => addresses });
    const connection = new EtcdConnection(`http://localhost:${ports[0]}`, {}, realClock, 1 << 20);
    try {
      await eventually("the second address is tried", async () => {
        connection.reconnect();
        await connection.ask(MEMBER_STATUS, {}, { token: "", needsLeader: false }, 60_000);
        return isReached || undefined;
      });
    } finally {
      dns.promises.lookup = lookup;
      connection.close();
      second.close();
    }
  },
);

test.run();
