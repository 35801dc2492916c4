import * as assert from "uvu/assert";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { eventually } from "../../../support/eventually.ts";
import { answering, FakeKvServer } from "../../../support/fake-kv-server.ts";
import { NO_TIMEOUTS, type Scenarios } from "./stage.ts";

/** A server of the cluster before a restore. It has no quorum, unless a scenario removes its standing fault. */
class OldServer extends FakeKvServer {
  override cluster = 41;
  override standingFault: FakeKvServer["standingFault"] = answering(KvStatus.KV_UNAVAILABLE);
  /** The responses to puts wait for this promise. */
  putsRespond: Promise<void> = Promise.resolve();

  override async put(...args: Parameters<FakeKvServer["put"]>): ReturnType<FakeKvServer["put"]> {
    const response = await super.put(...args);
    await this.putsRespond;
    return response;
  }
}

async function withTwoClusters(
  run: (old: OldServer, restored: FakeKvServer, addresses: string[]) => Promise<void>,
): Promise<void> {
  const old = new OldServer(1);
  const restored = new FakeKvServer(2);
  try {
    await run(old, restored, [await old.listen(), await restored.listen()]);
  } finally {
    await Promise.all([old.close(), restored.close()]);
  }
}

export const CLUSTER_BINDING_SCENARIOS: Scenarios = {
  "1.3: a new client gets past another cluster's server that has no quorum": ({ drive }) =>
    withTwoClusters(async (_old, _restored, addresses) => {
      await drive({}, addresses).says("put k v → #");
      await drive({}, addresses).says("get k → v");
      await drive({}, addresses).says("nearest → -", "get k → v");
    }),

  "1.3: a connection from before the binding carries no write to another cluster": ({ drive }) =>
    withTwoClusters(async (old, restored, addresses) => {
      const client = drive({}, addresses);
      await client.says("get k → -");
      old.standingFault = undefined;
      restored.faults.push(answering(KvStatus.KV_UNAVAILABLE));
      await client.says("put k v → #");
      assert.equal(old.writes, []);
    }),

  "1.3: a write that may have been applied binds the client": ({ drive }) =>
    withTwoClusters(async (old, restored, addresses) => {
      old.standingFault = undefined;
      old.faults.push(answering(KvStatus.KV_UNCERTAIN));
      await drive({}, addresses).says("put k v → #");
      assert.equal(restored.writes, []);
    }),

  "1.3: a first write that gets no result is not sent to another cluster": ({ drive }) =>
    withTwoClusters(async (old, restored, addresses) => {
      old.standingFault = undefined;
      // Like a lost response, an RPC error contains no cluster id.
      old.faults.push({ kind: "throw", isApplied: true });
      await drive({}, addresses).says("put k v → #");
      assert.equal(restored.writes, []);
    }),

  async "1.3: a write follows a concurrent call to another cluster only if it was not applied"({ drive }) {
    for (const isApplied of [false, true])
      await withTwoClusters(async (old, restored, addresses) => {
        let respond = (): void => {};
        old.putsRespond = new Promise((resolve) => {
          respond = resolve;
        });
        old.faultOf.set("KV_GET", answering(KvStatus.KV_UNAVAILABLE));
        if (isApplied) old.standingFault = undefined;
        const client = drive(NO_TIMEOUTS, addresses);
        await client.says("start put k v → -");
        await eventually("the write has arrived", () => old.writes.length > 0 || undefined);
        await client.says("get k → -");
        respond();
        await client.says(isApplied ? "result → error UNCERTAIN" : "result → #");
        assert.is(restored.writes.length, isApplied ? 0 : 1);
      });
  },
};
