import { once } from "node:events";
import { connect } from "node:net";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import { addressesOf, LONG, repeatUntil, type Scenarios, type Stage, timesSent } from "./stage.ts";

/** Sends the requests that the proxy has discarded, as a paused server does when it continues. */
async function deliverLate({ proxy, port }: Stage): Promise<void> {
  const socket = connect(port, "127.0.0.1");
  socket.end(Buffer.concat(proxy.discarded.splice(0))).resume();
  await once(socket, "close");
  assert.ok(socket.bytesRead > 0, "the server has responded");
}

const isStored = (kv: KvClient, key: string, value: string): Promise<true> =>
  eventually(`${key} is ${value}`, async () => String((await kv.get(key))?.value) === value || undefined);

export const ABANDONED_WRITE_SCENARIOS: Scenarios = {
  async "10.1: a write that was given up cannot follow a later write of its key"(stage) {
    for (const [key, abandoned, later, result] of [
      ["late/put", "put late/put old", "put late/put 7 → #", "7"],
      ["late/add", "add late/add", "delete late/add → false", "-"],
      ["late/sum", "put late/sum 5", "add late/sum → 1", "1"],
    ]) {
      const client = stage.drive();
      await client.says(`get ${key} → -`);
      stage.proxy.isHung = true;
      await client.says(`within 1000 ${abandoned} → error UNCERTAIN`);
      stage.proxy.isHung = false;
      await client.says(later!);
      await deliverLate(stage);
      await client.says(`get ${key} → ${result}`);
    }
  },

  async "6.11, 10.1: a write that was given up cannot follow the release of a lock"(stage) {
    const client = stage.drive();
    await client.says(`lock late-lock ${LONG} me → #`, `expiring connected ${LONG} → #`);
    stage.proxy.isHung = true;
    await client.says(
      "start within 1000 put under-lock/a old → -",
      "within 1000 put under-lock/b old → error UNCERTAIN",
      "result → error UNCERTAIN",
    );
    stage.proxy.isHung = false;
    await client.says("release → -");
    await deliverLate(stage);
    await client.says("count under-lock/ → 0", "with-locks → -", "count late-lock/ → 0");
  },
};

/** For the clients whose calls block. */
export const UNORDERED_WRITE_SCENARIOS: Scenarios = {
  async "10.2: overlapping puts of one key do not wait for each other"({ drive, proxy, kv }) {
    const client = drive();
    // After any other call, blocking Python would use its connection on one thread, and open another for the next.
    await client.says(`expiring shared ${LONG} → #`);
    await proxy.holdReplies(async () => {
      for (const value of ["1", "2"]) {
        await client.says(`start put shared ${value} → -`);
        await isStored(kv, "shared", value);
      }
    });
  },
};

/** For TypeScript and asyncio. */
export const ORDERED_WRITE_SCENARIOS: Scenarios = {
  async "10.2: writes of one key keep their order when the client changes its server"({
    drive,
    proxy,
    port,
  }) {
    const second = await TcpProxy.listen(port);
    try {
      const client = drive({}, addressesOf(proxy.port, second.port));
      await client.says("report-calls → -", "put in-order 0 → #");
      proxy.redirect(undefined);
      second.redirect(undefined);
      const connections = second.connections;
      await client.says("start put in-order 1 → -");
      await eventually("the first put is retried", () => second.connections > connections || undefined);
      const later = ["put in-order 2", "delete in-order", `expiring in-order ${LONG}`, "put in-order 3"];
      for (const [at, command] of later.entries()) {
        await client.says(`start ${command} → -`);
        await repeatUntil(client, "waits-begun", new RegExp(`^${at + 1}$`));
      }
      second.redirect(port);
      await client.says("result → #", "history in-order → put,3 put, delete, put,2 put,1 put,0");
    } finally {
      await second.close();
    }
  },

  async "10.2: a write waits only for the puts and deletes of its own key"({ drive, proxy, kv }) {
    const client = drive();
    await client.says("put held 0 → #");
    await proxy.holdReplies(async () => {
      await client.says("start put held 10 → -");
      await isStored(kv, "held", "10");
      await client.says("within 200 put held never-sent → error UNAVAILABLE", "start add held → -");
      await isStored(kv, "held", "11");
      await client.says("start put beside 1 → -");
      await isStored(kv, "beside", "1");
    });
    await client.says("put held 20 → #", "get held → 20");
    assert.is(timesSent(proxy, "never-sent"), 0);
  },
};
