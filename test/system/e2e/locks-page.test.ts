// test-budget-s: 30
/** The views of locks and leases, in a real browser. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import { startHttpCluster, startSecureHttp } from "../../support/http-cluster.ts";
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
      await page.getByText('see "A lock is stuck"').waitFor();
    });
  } finally {
    await cluster.stop();
  }
});

testThatNeeds(BROWSER_LACK, "a lock names its users, and a lease its keys, also on a phone", async () => {
  const { cluster, port, root, ann, ofAnn, administer } = await startSecureHttp();
  const origin = `https://localhost:${port}`;
  const options = {
    ignoreHTTPSErrors: true,
    clientCertificates: [{ origin, ...ofAnn }],
    viewport: { width: 320, height: 640 },
    expectedStatuses: [410],
  };
  try {
    await administer("access", "grant", "user:ann", "write", "app/");
    const body = { ttlMs: 600_000, keepPlace: true };
    await root.ask("POST locks/app/nightly-report", { body: { ...body, value: "db3 pid 4711" } });
    await ann.ask("POST locks/app/nightly-report", { body });
    const { queue } = (await root.ask("GET locks/app/nightly-report")).json;
    const { id } = (await root.ask("POST leases", { body: { ttlMs: 600_000 } })).json;
    for (const key of ["app/<b>web", "secret/web"]) await root.ask(`PUT keys/${encodeURI(key)}?lease=${id}`);
    await withPage(`${origin}/keys#locks`, options, async (page) => {
      const cells = (title: string) => page.locator(`#holders td[data-title="${title}"]`);
      await cells("User").first().waitFor();
      assert.equal(await cells("User").allTextContents(), ["root", "ann"]);
      for (const [at, { time }] of queue.entries())
        assert.is(await cells("In the queue since").nth(at).locator("time").getAttribute("datetime"), time);
      const name = (await page.getByText("app/nightly-report").boundingBox())!;
      const expiry = (await cells("Expires in").first().boundingBox())!;
      assert.ok(name.width > 5 * name.height, "the name is on one line");
      assert.ok(expiry.x + expiry.width <= 320, "the expiry is on the screen");
      assert.is(await page.evaluate("document.documentElement.scrollWidth"), 320);

      // A denial splits the readable prefix, and a grant of one entry does not cover its queue.
      await administer("access", "deny", "user:ann", "read", "app/private/");
      await root.ask("POST locks/app/private/job", { body });
      const { place } = (await root.ask("POST locks/other/job", { body })).json;
      await administer("access", "grant", "user:ann", "read", place);
      await root.ask("POST locks/app/weekly", { body });
      const searches: string[] = [];
      page.on("request", (request) => request.url().includes("/search") && searches.push(request.url()));
      await page.reload();
      await page.getByText("app/weekly").waitFor();
      assert.equal(await cells("Lock").allTextContents(), ["app/nightly-report", "", "app/weekly"]);
      assert.equal(searches, [], "names that resemble a lock's do not matter");
      assert.is(await root.outcome("GET locks?prefix=app/&end=b"), "400 INVALID");

      await page.getByRole("link", { name: "Leases" }).click();
      await page.getByLabel("Open a lease by its id").fill(id);
      await page.getByText("It has 1 key that you may not read.").waitFor();
      assert.equal(await cells("Key").allTextContents(), ["app/<b>web"]);
      await root.ask(`DELETE leases/${id}`);
      await page.getByText("There is no such lease.").waitFor();
      assert.is(await cells("Key").count(), 0);
    });
  } finally {
    await cluster.stop();
  }
});

testThatNeeds(
  BROWSER_LACK,
  "the list of leases keeps a selection, has pages, and leads to the keys",
  async () => {
    const { cluster, ports } = await startHttpCluster(1);
    const kv = cluster.client();
    const grant = (number: number, ttlMs: number): Promise<string> =>
      kv.leases.create(Buffer.from(number.toString(16).padStart(16, "0"), "hex"), ttlMs, false);
    try {
      const ids = await Promise.all(Array.from({ length: 501 }, (_, at) => grant(at + 2, 600_000)));
      await kv.put("web/1", "here", { lease: ids[500]! });
      await withPage(
        `http://localhost:${ports[0]}/keys#leases`,
        { expectedStatuses: [503] },
        async (page) => {
          await page.getByText(ids[0]!).dblclick();
          const brief = await grant(1, 59_000);
          const countdown = page
            .locator("#holders tr", { hasText: brief })
            .locator('[data-title="Expires in"]');
          const before = await countdown.textContent();
          await countdown.filter({ hasNotText: before! }).waitFor();
          assert.is(await page.evaluate("getSelection().toString().trim()"), ids[0]);

          await page.getByRole("link", { name: "Next page" }).click();
          await page.getByRole("link", { name: "1 key" }).click();
          await page.getByRole("link", { name: "web/1" }).click();
          await page.locator("#key").getByRole("link", { name: ids[500]! }).click();
          await page.getByText("It has 1 key and a time to live of 10 min").waitFor();

          // Another view of leases must not show this one's keys while it cannot be fetched.
          await page.route("**/v1/**", (route) => route.fulfill({ status: 503 }));
          await page.getByRole("link", { name: "Leases" }).click();
          await page.locator("#holders").getByText("web/1").waitFor({ state: "detached" });
        },
      );
    } finally {
      await cluster.stop();
    }
  },
);

test.run();
