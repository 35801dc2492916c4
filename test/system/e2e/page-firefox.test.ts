// test-budget-s: 30
// test-limit-ms: 300000
/** The main views in Debian's Firefox. Puppeteer drives it, because Playwright needs commands that Firefox ESR lacks. */
import { existsSync } from "node:fs";
import { launch, type Page } from "puppeteer-core";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";

const FIREFOX = "/usr/bin/firefox-esr";
const FIREFOX_LACK = existsSync(FIREFOX) ? undefined : lackOf(["firefox-esr"]);

async function sees(page: Page, within: string, text: string): Promise<void> {
  const shown = `document.querySelector(${JSON.stringify(within)})?.innerText`;
  await page
    .waitForFunction(`${shown}?.includes(${JSON.stringify(text)})`, { polling: 100 })
    .catch(async (cause) => {
      throw new Error(`${within} lacks "${text}", and has: ${await page.evaluate(shown)}`, { cause });
    });
}

function press(page: Page, control: string, text: string): Promise<void> {
  return page.locator(`${control}::-p-text(${JSON.stringify(text)})`).click();
}

async function editAndUndo(page: Page, kv: KvClient): Promise<void> {
  await kv.put("app/config", '{ "port": 1 }');
  await press(page, "header a", "Keys");
  await press(page, "#entries span", "app/");
  await press(page, "#entries span", "config");
  await press(page, "button", "Edit");
  await page.locator("textarea").fill('{"port":2}');
  await press(page, "button", "Save");
  await sees(page, "#key ins", '"port": 2');
  const edited = (await kv.get("app/config"))!;
  assert.is(edited.value.toString(), '{ "port": 2 }');
  await page.locator("#search").fill("CONF");
  await sees(page, "#results", "1 match in 1 key. Finished.");

  await press(page, "header a", "Activity");
  await page.locator("#revisions summary").click();
  await press(page, "button", `Undo revision ${edited.modRevision}`);
  await press(page, "dialog button", "Undo");
  await sees(page, "dialog", "was undone by revision");
  await press(page, "dialog button", "Close");
  assert.is((await kv.get("app/config"))?.value.toString(), '{ "port": 1 }');
}

testThatNeeds(
  FIREFOX_LACK,
  "every view works in Firefox, and is marked when the server is gone",
  async () => {
    // No name resolves, so the browser reaches only the server's address.
    const extraPrefsFirefox = { "network.dns.disabled": true, "network.proxy.type": 0 };
    await using browser = await launch({
      browser: "firefox",
      executablePath: FIREFOX,
      extraPrefsFirefox,
      timeout: 120_000,
    });
    const { cluster, ports } = await startHttpCluster(1);
    try {
      const kv = cluster.client();
      await kv.lock("nightly", { ttlMs: 600_000 });
      const page = (await browser.pages())[0]!;
      const errors: unknown[] = [];
      page.on("pageerror", (error) => errors.push(error));
      page.setDefaultTimeout(60_000);
      await page.goto(`http://127.0.0.1:${ports[0]}/`);
      await sees(page, "#verdict", "Healthy.");
      await page.waitForSelector("figure canvas");
      await editAndUndo(page, kv);
      await kv.put("session", "", { ttlMs: 3_000_000 });
      await press(page, "header a", "Leases");
      await sees(page, "#holders", "50 min");
      await press(page, "header a", "Locks");
      await sees(page, "#holders", "nightly");
      await cluster.servers[0]!.kill("SIGKILL");
      await sees(page, "#age", "Last updated");
      assert.equal(errors, []);
    } finally {
      await cluster.stop();
    }
  },
);

test.run();
