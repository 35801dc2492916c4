/** A client sees the sign of a fault that does not exist. Its reaction must not harm the program. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { KV_MAY_READ } from "../../../../src/kv/gen/kv.ts";
import { certificates } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import type { Driver } from "../driver.ts";
import { addressesOf, outliveLease, repeatUntil, type Scenarios, timesSent } from "./stage.ts";

/** Makes the client's timers late once, as a slow request handler does. */
async function pauseBriefly(client: Driver): Promise<void> {
  client.signal("SIGSTOP");
  await sleep(400);
  client.signal("SIGCONT");
}

export const FALSE_SIGN_SCENARIOS: Scenarios = {
  async "2.6, 6.1: false sign: after one late timer, renewals need no new connection"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive();
    await client.says("report-outages → -", "register late-timer-key me 5000 → -", "lease 5000 → -");
    await client.says("lock late-timer-lock 5000 me → #");
    await eventually("the lock is renewed", () => timesSent(proxy, "late-timer-lock") > 1 || undefined);
    proxy.targetPort = undefined;
    await pauseBriefly(client);
    await outliveLease(kv, 5_000);
    await client.says("held → true", "lease-held → true", "registered → true", "losses → 0");
    assert.is(await client.ask("outages"), "");

    await pauseBriefly(client);
    proxy.redirect(port);
    await client.says("add late-timer-sum → 1");
  },

  async "1.2, 2.3, 6.1: false sign: a slow server stays in use while the next one is down"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const down = await TcpProxy.listen(port);
    down.redirect(undefined);
    try {
      const client = drive({}, addressesOf(proxy.port, down.port));
      await client.says("add only-slow-sum → 1", "lock only-slow 5000 me → #");
      proxy.resultDelayMs = 1_200;
      const outlived = outliveLease(kv, 5_000);
      await eventually("it tries the next server", async () => {
        await client.ask("within 300 get k");
        return down.connections || undefined;
      });
      await client.says("add only-slow-sum → 2");
      await outlived;
      await client.says("held → true");
    } finally {
      await down.close();
    }
  },

  async "16.6: false sign: all updates commit once behind a callback that is only slow"({ drive }) {
    const client = drive({ timeoutMs: 3_000 });
    await repeatUntil(client, "get only-late", /^-$/);
    // The callback holds its turn for the whole timeout, and then goes on.
    await client.says("start nested only-late → -");
    await repeatUntil(client, "get only-late", /^\d/);
    await client.says("contend only-late 10 → 10");
    await client.says("result → -", "get only-late → 13");
  },
};

export const SECURE_FALSE_SIGN_SCENARIOS: Scenarios = {
  async "19.2: false sign: a denial without a renewed certificate needs no new connection"({
    drive,
    proxy,
    secureServer,
  }) {
    const { cluster, port, folder } = await secureServer();
    const admin = cluster.client({ transport: certificates(folder("admin")) });
    const span = { start: Buffer.from("regranted/"), end: Buffer.from("regranted0") };
    const rights = [{ ...span, who: "user:reader", denied: false, may: KV_MAY_READ }];
    await admin.access.change({ granted: rights });
    proxy.redirect(port);
    const client = drive({ certs: folder("reader") });
    await client.says("cache regranted/ → -");
    await admin.put("regranted/k", "old");
    await repeatUntil(client, "cached regranted/k", /^old$/);
    proxy.targetPort = undefined;
    await admin.access.change({ revoked: rights });
    await admin.put("regranted/k", "new");
    await repeatUntil(client, "cache-current", /false/);
    await admin.access.change({ granted: rights });
    await repeatUntil(client, "cached regranted/k", /^new$/);
  },
};
