// test-limit-ms: 300000
// test-mostly-waits
/** Pages of other origins in a real browser, over plain HTTP, where browsers reveal the least about a request. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "playwright-core";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BROWSER_LACK, launchBrowser } from "../../support/browser.ts";
import { followInBrowser } from "../../support/event-source.ts";
import { eventually } from "../../support/eventually.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";

/** Returns the status of a request for an iframe. The page itself cannot see it, but can measure its timing. */
async function statusOfFrame(page: Page, url: string, referrerPolicy: string): Promise<number> {
  const response = page.waitForResponse(url);
  await page.setContent(`<iframe referrerpolicy="${referrerPolicy}" src="${url}"></iframe>`);
  return (await response).status();
}

testThatNeeds(
  BROWSER_LACK,
  "only an allowed origin can use the API, and its EventSource survives an outage",
  async () => {
    const pages = createServer((_request, response) => response.setHeader("content-type", "text/html").end());
    await once(pages.listen(0, "127.0.0.1"), "listening");
    const { port } = pages.address() as AddressInfo;
    const { cluster, ports } = await startHttpCluster(2, [
      "--http-names=kv.test",
      `--http-origins=HTTP://App.test:${port}/`,
    ]);
    const server = `http://kv.test:${ports[0]}`;
    const browser = await launchBrowser();
    try {
      const page = await browser.newPage();
      const put = () =>
        page.evaluate(async (url) => {
          const { headers } = await fetch(url, {
            method: "PUT",
            body: "1",
            headers: { "idempotency-key": "1" },
          });
          return headers.get("etag") ?? undefined;
        }, `${server}/v1/keys/shared`);

      await page.goto(`http://foreign.test:${port}/`);
      assert.match(String(await put().catch(String)), "Failed to fetch");
      for (const policy of ["no-referrer", "origin"])
        assert.is(await statusOfFrame(page, `${server}/v1/watch?waitMs=0`, policy), 403);

      await page.goto(`http://app.test:${port}/`);
      const stream = await followInBrowser(page, `${server}/v1/events?key=shared`);
      assert.is(await eventually("the put succeeds", put), '"1"');
      for (const member of cluster.servers) await member.kill("SIGKILL");
      // One server alone has no quorum.
      cluster.server(1).start();
      await stream.reopened();
      cluster.server(2).start();
      await cluster.client().put("shared", "2");
      assert.equal(await stream.values(2), ["1", "2"]);

      await page.goto(`${server}/keys`);
      await page.locator("#entries").getByText("shared").waitFor();
    } finally {
      await browser.close();
      pages.close();
      await cluster.stop();
    }
  },
);

test.run();
