// test-mostly-waits
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdMembers } from "../../../src/kv/etcd/members.ts";
import { B } from "../../behaviour/caller.ts";
import { EtcdRelay } from "../../support/etcd-relay.ts";
import { eventually } from "../../support/eventually.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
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

test.run();
