/** The page of locks, in a real browser. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { queueLength } from "../clients/scenarios/stage.ts";

testThatNeeds(BROWSER_LACK, "all holders of a lock are shown, even with the highest limit", async () => {
  const { cluster, ports } = await startHttpCluster(1);
  const kv = cluster.client();
  const options = { limit: 256, ttlMs: 600_000 };
  try {
    await Promise.all(Array.from({ length: options.limit }, () => kv.lock("pool", options)));
    kv.lock("pool", { ...options, value: "late" }).catch(() => {});
    await queueLength(kv, "pool", options.limit + 1);
    await withPage(`http://localhost:${ports[0]}/keys#locks`, {}, async (page) => {
      await page.locator("#holders tr", { hasText: /waiter 1late/ }).waitFor();
      const positions = await page.locator("#holders td:nth-child(2)").allTextContents();
      const holders = Array.from({ length: options.limit }, (_, at) => `holder ${at + 1} of 256`);
      assert.equal(positions, [...holders, "waiter 1"]);
    });
  } finally {
    await cluster.stop();
  }
});

test.run();
