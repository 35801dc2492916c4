// test-mostly-waits
// test-limit-ms: 240000
/**
 * Clients whose machine is gone from one moment to the next: nothing tells the server, for which the connections are
 * still there (half-open, RFC 9293 §3.5.1). It is the loopback device that is taken down while they go.
 */
import { execFileSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withCrowd } from "./crowd-scene.ts";

const CLIENTS = 2000;

const lack = enterNamespaces();

function loopback(state: "up" | "down"): void {
  execFileSync("ip", ["link", "set", "lo", state]);
}

testThatNeeds(
  lack,
  `idleTimeoutMs, recordTimeoutMs: ${CLIENTS} clients that have vanished, half of them within a record, are forgotten`,
  () =>
    withCrowd({ idleTimeoutMs: 8000, recordTimeoutMs: 8000 }, async ({ crowd, server, to, served }) => {
      await crowd.call("connect", { to, count: CLIENTS, readAtOnce: true });
      assert.is(await crowd.call("exchange", { halfClose: false }), CLIENTS);
      await crowd.call("beginRecord", { count: CLIENTS / 2 });
      await served(10);
      loopback("down");
      await crowd.call("leave", undefined);
      loopback("up");
      assert.is((await server.call("stats", undefined)).connections, CLIENTS + 1);
      await eventually("only the honest client is connected", async () =>
        (await server.call("stats", undefined)).connections === 1 ? true : undefined,
      );
      await served(100);
    }),
);

test.run();
