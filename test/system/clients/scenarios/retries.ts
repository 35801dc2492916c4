import * as assert from "uvu/assert";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { answering, FakeKvServer, type Fault } from "../../../support/fake-kv-server.ts";
import { repeatUntil, type Scenarios } from "./stage.ts";

export const RETRY_SCENARIOS: Scenarios = {
  async "4.3, 10.1: writes that are made at the same time each get their own answer"({ drive }) {
    await drive().says("race raced 300 → 300", "get raced → 300");
  },

  async "4.2: a write whose reply is lost is applied once"({ drive, proxy }) {
    const client = drive();
    await client.says("add lost → 1");
    proxy.loseNextReply();
    await client.says("add lost → 2");
    proxy.loseNextReply();
    await client.says("reserve once Ann → reserved", "get lost → 2");
  },

  async "4.1, 4.3, 5.1: a write that fails says whether it may have been applied"({ drive }) {
    const server = new FakeKvServer();
    const address = await server.listen();
    const client = drive({}, [address]);
    const crash: Fault = { kind: "throw", isApplied: true };
    const deny: Fault = { kind: "deny", isApplied: false };
    const cases: readonly (readonly [answer: string, ...Fault[]])[] = [
      ["#", answering(KvStatus.KV_BUSY), answering(KvStatus.KV_UNAVAILABLE)],
      ["#", answering(KvStatus.KV_SESSION_EXPIRED)],
      ["error NO_SPACE", answering(KvStatus.KV_NO_SPACE)],
      ["#", crash, answering(KvStatus.KV_NO_SPACE)],
      ["error UNCERTAIN", crash, deny],
    ];
    try {
      for (const [answer, ...faults] of cases) {
        server.faults.push(...faults);
        await client.says(`put k v → ${answer}`);
      }
      assert.is(server.store.revision, 4);
    } finally {
      await server.close();
    }
  },

  async "5.1: a write without a response is uncertain at its deadline"({ drive, proxy }) {
    const client = drive();
    await client.says("put unanswered 1 → #");
    await proxy.holdReplies(() => client.says("within 1000 put unanswered 2 → error UNCERTAIN"));
    await repeatUntil(client, "get unanswered", /^2$/);
  },

  async "5.2: a write is not uncertain if only the check of the cluster id was sent"({ drive, proxy, port }) {
    const client = drive();
    await client.says("get k → -");
    proxy.isHung = true;
    proxy.redirect(port);
    await client.says("within 300 get k → error UNAVAILABLE", "within 300 put k v → error UNAVAILABLE");
  },

  async "10.1: consecutive writes keep their order when responses are lost"({ drive, proxy }) {
    const client = drive();
    for (const value of [1, 2, 3]) {
      proxy.loseNextReply();
      await client.says(`put ordered ${value} → #`);
    }
    await client.says("history ordered → put,3 put,2 put,1");
  },
};
