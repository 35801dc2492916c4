// test-budget-s: 30
// test-limit-ms: 300000
// test-mostly-waits
/** The pages of a cluster that loses its quorum, in a real browser. */
import { connect } from "node:net";
import type { Page } from "playwright-core";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { HttpCaller, requestHead } from "../../support/http-api.ts";
import { type HttpCluster, startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { openKey, putMany, totalOf } from "../../support/page-tasks.ts";
import { PageUser } from "../../support/page-user.ts";

/** Starts with a key on the screen, and ends with an editor that was opened during the outage. */
async function checkViewsWithoutQuorum(page: Page): Promise<void> {
  const user = new PageUser(page, "mouse");
  await user.sees(/^Last updated \d.* ago/, ".stale #age");
  assert.is(
    await page
      .locator("#value")
      .evaluate((value) => value.ownerDocument.defaultView.getComputedStyle(value).opacity),
    "0.55",
  );
  await user.press("Edit");
  await user.press("Cancel");
  assert.is(await page.locator("#key form").count(), 0);
  await user.fill("Prefix", "other/");
  assert.is(await page.locator("#entries li").count(), 0);
  await user.press("New key");
  await user.fill("Value", "typed during the outage");
}

async function checkTraffic(page: Page, http: HttpCaller): Promise<void> {
  await eventually("failed writes are shown", async () => {
    await Promise.all([http.ask("PUT keys/lost"), http.ask("GET keys/lost")]);
    return (
      /^0 and [\d.]+ failed$/.exec(await totalOf(page, "Writes per second").innerText().then(oneLine)) ??
      undefined
    );
  });
  assert.match(oneLine(await totalOf(page, "Reads per second").innerText()), /^0 and [\d.]+ failed$/);
  assert.match(await totalOf(page, "Write latency").innerText(), "–");
  const legend = page.getByRole("figure", { name: "Writes per second" }).getByRole("row", { name: "failed" });
  await legend.getByText(/\d/).waitFor();
}

/** Nothing else reads the history of a key meanwhile. */
async function checkCountedOnce(http: HttpCaller): Promise<void> {
  const answers = await Promise.all(Array.from({ length: 10 }, () => http.outcome("GET history/lost")));
  assert.equal(new Set(answers), new Set(["503 UNAVAILABLE"]));
  const text = async (path: string) => (await fetch(`http://127.0.0.1:${http.port}/${path}`)).text();
  const counts = (await text("metrics")).matchAll(
    /^sundial_calls_total\{procedure="history",status="(?!OK)\w+"\} (\d+)/gm,
  );
  assert.is(
    counts.reduce((sum, [, count]) => sum + Number(count), 0),
    10,
  );
}

async function checkConnections(status: Page, port: number): Promise<void> {
  const sockets = Array.from({ length: 30 }, () => connect(port, "127.0.0.1").resume());
  for (const socket of sockets) socket.write(requestHead("GET whoami"));
  const connections = status.locator('#servers li:has-text("Server 3") dt:text-is("Connections") + dd');
  await eventually(
    "the card counts HTTP connections",
    async () => Number(await connections.innerText()) >= 30 || undefined,
  );
  for (const socket of sockets) socket.destroy();
}

function oneLine(text: string): string {
  return text.replace(/\s+/g, " ").trim();
}

async function checkOutages({ cluster, ports }: HttpCluster): Promise<void> {
  const kv = cluster.client();
  const [first, second, third] = cluster.servers;
  const origin = `http://localhost:${ports[2]}`;
  await kv.put("motto", "carpe diem", { ttlMs: 600_000 });
  await withPage(`${origin}/keys`, { expectedStatuses: [503] }, async (keys) => {
    const open = async (path: string): Promise<Page> => {
      const page = await keys.context().browser()!.newPage();
      page.setDefaultTimeout(60_000);
      await page.goto(origin + path);
      return page;
    };
    await openKey(new PageUser(keys, "mouse"), keys, "motto");
    const leases = await open("/keys#leases");
    await leases.locator("#holders td").first().waitFor();
    // The server knows since when a member is down only if one of its polls has found that member up.
    const healthy = await open("/");
    await healthy.locator("#servers .role:not(.down)").nth(2).waitFor();
    await checkConnections(healthy, ports[2]!);
    await healthy.close();
    await Promise.all([first!.kill("SIGKILL"), second!.kill("SIGKILL")]);
    await checkViewsWithoutQuorum(keys);
    await leases.getByText(/^Last updated/).waitFor();
    await leases.getByRole("link", { name: "Locks", exact: true }).click();
    const placeholder = 'getComputedStyle(document.getElementById("holders"), "::before").content';
    await eventually(
      "the view is not blank",
      async () => /Loading|Unknown/.exec(await leases.evaluate(placeholder)) ?? undefined,
    );
    await leases.getByText("Nothing could be loaded yet.").waitFor();
    assert.is(await leases.locator("#holders").textContent(), "");
    await leases.close();

    const status = await open("/");
    await checkCountedOnce(new HttpCaller(ports[2]!));
    await checkTraffic(status, new HttpCaller(ports[2]!));
    await status
      .getByText(/^Not responding since \d/)
      .first()
      .waitFor();
    assert.ok((await status.getByRole("status").innerText()).length < 120);
    assert.not.ok(await status.getByText("--salvage").isVisible());
    assert.not.match(await status.locator("#health").innerText(), "(leader)");

    for (const server of [first!, second!]) server.start();
    await keys.getByText("No keys have this prefix.").waitFor();
    await keys.locator("body:not(.stale)").waitFor();
    assert.is(await keys.getByLabel("Value", { exact: true }).inputValue(), "typed during the outage");
    await keys.close();

    // The third server misses writes, and then becomes the only survivor.
    await third!.kill("SIGKILL");
    await putMany(kv, "missed/", 1);
    await Promise.all([first!.kill("SIGKILL"), second!.kill("SIGKILL")]);
    third!.start();
    await status.getByText("It is not known since when").first().waitFor();
    await status.locator("#servers").getByText("unknown without a leader").waitFor();
    for (const label of ["Keys", "Data", "History"])
      assert.match(await totalOf(status, label).innerText(), /^unknown/);
    assert.is(await status.getByText("up to date").count(), 0);
  });
}

testThatNeeds(
  BROWSER_LACK,
  "without a quorum, no view shows old data or failures as the current state",
  async () => {
    const running = await startHttpCluster(3, ["--request-timeout-ms=2000"]);
    await checkOutages(running).finally(() => running.cluster.stop());
  },
);

test.run();
