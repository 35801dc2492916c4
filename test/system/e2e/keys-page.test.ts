// test-budget-s: 45
// test-limit-ms: 300000
/** Keys, leases and locks in a real browser. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { startHttpCluster, startSecureHttp } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const MARKUP = "<img src=x onerror=\"document.title='caught'\">";
const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const open = (page: Page, name: string) => page.locator("#entries").getByText(name, { exact: true }).click();

testThatNeeds(
  BROWSER_LACK,
  "keys are browsed, followed and changed, whatever they hold and however many there are",
  async () => {
    const { cluster, ports } = await startHttpCluster(1);
    const kv = cluster.client();
    const value = async (key: string | Buffer) => (await kv.get(key))?.value.toString();
    try {
      await kv
        .txn()
        .put(`cfg/${MARKUP}`, MARKUP)
        .put("cfg/..", Buffer.from([0xff, 0]))
        .put("cfg/json", '{"id":12345678901234567890,"on":[]}')
        .commit();
      await kv.put("cfg/dos", "a\r\nb", { ttlMs: 600_000 });
      for (let first = 0; first < 100_000; first += 1_000) {
        const txn = kv.txn();
        for (let at = first; at < first + 1_000; at++) txn.put(`many/${String(at).padStart(5, "0")}`, "");
        await txn.commit();
      }
      await kv.lock("jobs", { value: MARKUP, ttlMs: 600_000 });
      kv.lock("jobs", { value: "second", ttlMs: 600_000 }).catch(() => {});
      await withPage(`http://localhost:${ports[0]}/keys`, {}, async (page) => {
        page.on("dialog", (dialog) => dialog.accept());
        const shown = (text: string) => page.locator("#value").getByText(text).waitFor();
        await open(page, "cfg/");
        await open(page, MARKUP);
        await shown(MARKUP);
        await open(page, "..");
        await shown("ff 00");
        await open(page, "json");
        await shown('"id": 12345678901234567890, "on": []');
        await kv.put("cfg/json", '{"id":1,"on":[]}');
        await page.locator("ins", { hasText: '"id": 1,' }).waitFor();

        await open(page, "dos");
        await page
          .locator("#left")
          .getByText(/^in \d+ min( \d+ s)?$/)
          .waitFor();
        await press(page, "Edit");
        await page.getByLabel("Value").fill("a\nb\nc");
        await kv.put("cfg/dos", "theirs", { keepLease: true });
        await press(page, "Save");
        await page.getByText("another client has changed the key since you opened it").waitFor();
        assert.is(await value("cfg/dos"), "theirs");
        await press(page, "Save anyway");
        await shown("a b c");
        assert.equal(
          [await value("cfg/dos"), (await kv.entry("cfg/dos"))!.lease?.ttlMs],
          ["a\r\nb\r\nc", 600_000],
        );

        await press(page, "New key");
        await page.getByLabel("Key", { exact: true }).fill("cfg/ü\\xff");
        await page.getByRole("checkbox", { name: "as a byte" }).check();
        await page.getByLabel("Value").fill("new");
        await press(page, "Save");
        await shown("new");
        const key = Buffer.from("cfg/\xc3\xbc\xff", "latin1");
        assert.is(await value(key), "new");
        await press(page, "Delete");
        await page.getByText("This key does not exist").waitFor();
        assert.is(await value(key), undefined);

        await page.getByLabel("Prefix").fill("many/");
        await press(page, "Next");
        await page.locator("#entries").getByText("00399").waitFor();
        assert.is(await page.locator("#entries li").count(), 200);
        await page.getByLabel("Prefix").fill("many/9999");
        await eventually(
          "ten are left",
          async () => (await page.locator("#entries li").count()) === 10 || undefined,
        );

        // The first match is shown while the second request is held back.
        const firstMatch = page.locator("#matches").getByText("many/00000");
        await page.route(/search.*cursor/, (route) => firstMatch.waitFor().then(() => route.continue()));
        await page.getByLabel("Prefix").fill("many/");
        await page.getByLabel("Search names").fill("00000");
        await page.getByText("1 match in 100,000 keys. Finished.").waitFor();

        await page.getByRole("link", { name: "Locks" }).click();
        await page.getByRole("row", { name: /jobs holder <img/ }).waitFor();
        await page.getByRole("row", { name: /waiter 1 second/ }).waitFor();
        await page.getByRole("link", { name: "Leases" }).click();
        await page.getByRole("row", { name: /^[0-9a-f]{16} 10 min/ }).waitFor();
        assert.equal([await page.title(), await page.locator("main img").count()], ["Sundial", 0]);
      });
    } finally {
      await cluster.stop();
    }
  },
);

testThatNeeds(
  BROWSER_LACK,
  "lists, searches and changes follow a user's permissions, also on a phone",
  async () => {
    const { cluster, port, root, ann, ofAnn, administer } = await startSecureHttp();
    const origin = `https://localhost:${port}`;
    try {
      await root.ask("PUT keys/app/motto", { body: "carpe diem" });
      await administer("access", "deny", "user:ann", "read", "app/db/secret/");
      for (const key of ["app/db/a", "app/db/secret/motto", "app/db/y", "app/db/z", "other/motto"])
        await root.ask(`PUT keys/${key}`);
      for (const name of ["app/db/job", "app/db/secret/job"])
        await root.ask(`POST locks/${name}`, { body: { ttlMs: 600_000 } });
      assert.equal((await ann.ask("GET search?prefix=app/db/secret/")).json, { entries: [], examined: 0 });
      const options = {
        ignoreHTTPSErrors: true,
        clientCertificates: [{ origin, ...ofAnn }],
        viewport: { width: 320, height: 600 },
      };
      await withPage(`${origin}/keys`, options, async (page) => {
        await page.getByText("User: ann").waitFor();
        await open(page, "app/");
        await open(page, "motto");
        await page.locator("#value").getByText("carpe diem").waitFor();
        assert.equal(await page.getByRole("button").allTextContents(), ["Download", "Text", "Hex"]);
        assert.equal(await page.locator("#key .author").allTextContents(), ["root", "root"]);
        assert.equal(await page.locator("#entries a").allTextContents(), ["db/", "motto"]);
        await open(page, "db/");
        await open(page, "z");
        assert.equal(await page.locator("#entries a").allTextContents(), ["a", "y", "z"]);
        await page.getByLabel("Prefix").fill("");
        await page.getByLabel("Search names").fill("motto");
        await page.getByText("1 match in 4 keys. Finished.").waitFor();
        assert.is(await page.evaluate("document.documentElement.scrollWidth"), 320);
        await page.getByRole("link", { name: "Activity" }).click();
        await page.getByLabel("Author").fill("ann");
        await page.getByText("No changes match.").waitFor();
        await page.getByLabel("Author").fill("root");
        await page.locator("#revisions summary", { hasText: "app/motto" }).click();
        await page.locator("#revisions ins").getByText("carpe diem").waitFor();
        assert.equal(await page.locator(".changed-keys .data").allTextContents(), [
          "app/db/z",
          "app/db/y",
          "app/db/a",
          "app/motto",
        ]);
        assert.is(await page.getByRole("button", { name: "Undo" }).count(), 0);
        assert.is(await page.evaluate("document.documentElement.scrollWidth"), 320);
        await page.getByRole("link", { name: "Leases" }).click();
        await page.getByText("Only administrators may list leases").waitFor();
        await page.getByRole("link", { name: "Locks" }).click();
        await page.getByRole("row", { name: "app/db/job holder" }).waitFor();
        assert.is(await page.getByRole("row", { name: "holder" }).count(), 1);

        await administer("access", "grant", "user:ann", "write", "app/more/");
        await root.ask("PUT keys/app/more/1");
        await page.goto(`${origin}/keys#keys?prefix=app/`);
        await press(page, "Delete prefix…");
        await page.getByText("The keys could not be counted. Nothing was deleted.").waitFor();
        await page.keyboard.press("Escape");
        await page.getByLabel("Prefix").fill("app/mo");
        await press(page, "Delete prefix…");
        await press(page, "Delete 1 key");
        await page.getByText("Deleted 1 key. Skipped: 1 key that you may not write.").waitFor();
        await press(page, "Close");

        for (const key of ["app/more/2", "app/more/kept"]) await root.ask(`PUT keys/${key}`);
        await administer("access", "deny", "user:ann", "write", "app/more/kept");
        await page.goto(`${origin}/keys#keys?prefix=app/more/&key=app/more/kept`);
        await page.locator("#key h2").waitFor();
        await press(page, "Delete prefix…");
        await page.getByText("1 key will be deleted. Skipped: 1 key that you may not write.").waitFor();
        await administer("access", "revoke", "--denial", "user:ann", "write", "app/more/kept");
        await page.locator("#key button", { hasText: "Edit" }).waitFor();
        await press(page, "Delete 1 key");
        await page.getByText("Deleted 1 key. Skipped: 1 key that you may not write.").waitFor();
        assert.is(await root.outcome("GET keys/app/more/kept"), "200");
      });
    } finally {
      await cluster.stop();
    }
  },
);

testThatNeeds(
  BROWSER_LACK,
  "no open view causes a denial, also after the permissions have changed",
  async () => {
    const audit = join(scratchDirectory(), "audit.log");
    const { cluster, port, root, ofAnn, administer } = await startSecureHttp([`--audit=${audit}`]);
    const origin = `https://localhost:${port}`;
    const options = {
      ignoreHTTPSErrors: true,
      clientCertificates: [{ origin, ...ofAnn }],
      expectedStatuses: [409],
    };
    try {
      for (const key of ["app/a", "other/a"]) await root.ask(`PUT keys/${key}`);
      await root.ask("POST locks/other/job", { body: { ttlMs: 600_000 } });
      await withPage(`${origin}/keys#leases`, options, async (page) => {
        const denied: string[] = [];
        page.on("response", (response) => response.status() === 403 && denied.push(response.url()));
        const visit = async (view: string, text: string) => {
          await page.goto(`${origin}/keys#${view}`);
          await page.getByText(text).first().waitFor();
        };
        await visit("keys", "Only the keys that you may read are listed.");
        await visit("keys?prefix=other/&key=other/a", "You may not read this key.");
        await visit("activity?prefix=other/", "There are no keys here that you may read.");
        await visit("leases", "Only administrators may list leases.");
        await visit("locks", "Only the locks that you may read are listed. None of them is held.");
        await administer("access", "grant", "user:ann", "read", "other/");
        await page.getByRole("row", { name: "other/job holder" }).waitFor();
        await visit("leases", "Only administrators may list leases.");
        await administer("access", "revoke", "user:ann", "read", "app/");
        await visit("keys?prefix=app/&key=app/a", "You may not read this key.");
        await administer("access", "grant", "user:ann", "write", "other/");
        await administer("access", "deny", "user:ann", "read,write", "other/secret/");
        const then = ["other/b", "other/secret/b"].map((key) => ({ op: "put", key, value: "" }));
        const { revision: partlyHidden } = (await root.ask("POST txn", { body: { then } })).json;
        await visit("activity?prefix=other/", `Revision ${partlyHidden}`);
        await page.locator("#revisions summary").first().click();
        await press(page, `Undo revision ${partlyHidden}…`);
        await page.locator("dialog").getByText("other/b").waitFor();
        await administer("access", "revoke", "--denial", "user:ann", "read,write", "other/secret/");
        await press(page, "Undo");
        await page.getByText("would change other keys than its preview listed").waitFor();
        assert.is(await root.outcome("GET keys/other/secret/b"), "200");
        await press(page, "Close");
        await visit("leases", "Only administrators may list leases.");
        const { revision } = (await root.ask("PUT keys/other/a", { body: "mistake" })).json;
        await visit("activity?prefix=other/", `Revision ${revision}`);
        await page.locator("#revisions summary").first().click();
        await press(page, `Undo revision ${revision}…`);
        await page.getByText("may also have changed keys that you may not read").waitFor();
        await press(page, "Undo");
        await page.getByText("was undone by revision").waitFor();
        const lines = await eventually("the undo is audited", () => {
          const text = readFileSync(audit, "utf8");
          return /^(?=.*\bann\b).*KV_TXN/m.test(text) ? text : undefined;
        });
        assert.not.match(lines, "DENIED");
        assert.equal(denied, []);
      });
    } finally {
      await cluster.stop();
    }
  },
);

test.run();
