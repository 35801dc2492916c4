/** Tasks for `keys-page-tasks.test.ts`: the page changes only what the user saw and typed, and explains what it shows. */
import type { Locator, Page } from "playwright-core";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { holdNext, openKey, type PageTask, putMany } from "../../support/page-tasks.ts";
import type { PageUser } from "../../support/page-user.ts";

/** Edits the selected key, and saves it. */
async function edit(user: PageUser, page: Page, change: (text: string) => string): Promise<void> {
  await user.press("Edit");
  await user.fill("Value", change(await page.getByLabel("Value", { exact: true }).inputValue()));
  await user.press("Save");
  await page.locator("#value").waitFor();
}

async function textAt(kv: KvClient, key: string): Promise<string | undefined> {
  return (await kv.get(key))?.value.toString();
}

/** Lets the next matching request succeed, but answers it as a server that has timed out. */
async function loseResponse(page: Page, method: string, send: () => Promise<void>): Promise<void> {
  const json = { code: "UNCERTAIN", detail: "timed out; retry with the same session and sequence" };
  await page.route(/v1\/keys\//, async (route) => {
    if (route.request().method() !== method) return route.fallback();
    await route.fetch();
    await route.fulfill({ status: 504, contentType: "application/problem+json", json });
  });
  await send();
  await page.getByText("The write was not confirmed; the change may or may not have been made.").waitFor();
  await page.unroute(/v1\/keys\//);
}

export const EDIT_TASKS: Record<string, PageTask> = {
  async "typed backslashes stay text, unless the user chooses bytes"(user, page, kv) {
    await kv.put("bind.conf", "");
    for (const [key, title] of [
      ["builds\\x64\\app", "builds\\x64\\app"],
      ["builds\\x86\\app", "builds\\x86\\app"],
      // This name must not look like the one with the byte 0x86.
      ["bin\\x86", "bin\\x5cx86"],
    ] as const) {
      await user.press("New key");
      await user.fill("Key", key);
      await user.press("Save");
      await user.sees(title, "#key h2");
      assert.ok(await kv.get(key), key);
    }
    await user.fill("Search names", "bin\\x64");
    await user.sees(/^0 matches .* Finished/);
    await user.fill("Search names", "");
    await user.fill("Prefix", "bin\\x64");
    await page.reload();
    await user.press("Delete prefix…");
    await user.sees(/^0 keys will be deleted/);
    await user.press("Cancel");
    await page.getByRole("checkbox", { name: "as a byte" }).check();
    await user.sees("bind.conf", "#entries");
  },

  async "an edit keeps the spacing of JSON, and the history shows when a client has changed it"(
    user,
    page,
    kv,
  ) {
    await kv.put("spaced", '{ "host": "db1", "ports": [1,2,3] , "on":[ ] }');
    await openKey(user, page, "spaced");
    await edit(user, page, (text) => text.replace("db1", "db2"));
    assert.is(await textAt(kv, "spaced"), '{ "host": "db2", "ports": [1,2,3] , "on":[ ] }');
    await edit(user, page, (text) => text.replace("3", "3, 4").replace('"db2",', '"db2","tls":true,'));
    const extended = '{ "host": "db2", "tls": true, "ports": [1,2,3,4] , "on":[ ] }';
    assert.is(await textAt(kv, "spaced"), extended);
    await user.sees('"tls": true', "#key ins");
    assert.is(await page.getByText("The whitespace has changed").count(), 0);
    await kv.put("spaced", extended.replaceAll(" ", "").replace("db2", "db3"));
    await user.sees(extended, "#key del");

    await kv.put("marked", '\ufeff{"a":1,\n"b":2}\n');
    await openKey(user, page, "marked");
    await user.press("Edit");
    await user.press("Format JSON");
    await user.press("Save");
    await page.locator("#value").waitFor();
    assert.is(await textAt(kv, "marked"), '\ufeff{\n  "a": 1,\n  "b": 2\n}\n');
  },

  async "a second conflict still shows the first, and New key replaces the editor"(user, page, kv) {
    await kv.put("contested", "a\nb\nc");
    await openKey(user, page, "contested");
    await user.press("Edit");
    await user.fill("Value", "mine\nb\nc");
    await kv.put("contested", "a\nfirst\nc");
    await user.press("Save");
    await user.sees("first", "#conflict");
    await kv.put("contested", "a\nfirst\nsecond");
    await user.press("Save anyway");
    await user.sees("second", "#conflict");
    assert.equal(await page.locator("#conflict ins").allTextContents(), ["+first", "+second"]);
    page.once("dialog", (dialog) => void dialog.accept());
    await user.press("New key");
    await page.getByLabel("Key", { exact: true }).waitFor();
    await user.press("Cancel");
  },

  async "the user's own write is not blamed on another client after its response was lost"(user, page, kv) {
    await kv.put("own", "old");
    await openKey(user, page, "own");
    await user.press("Edit");
    await user.fill("Value", "first try");
    await loseResponse(page, "PUT", () => user.press("Save"));
    await user.fill("Value", "second try");
    await user.press("Save");
    await user.sees("the value of your earlier save");
    await user.press("Save anyway");
    await user.sees("second try", "#value");

    // The page must not learn of the deletion before the second click.
    const held = await holdNext(page, /v1\/whoami/);
    await page.evaluate('location.hash = "#keys?key=own&search=own"');
    await held();
    const dialogs: string[] = [];
    page.on("dialog", (dialog) => {
      dialogs.push(dialog.type());
      void dialog.accept();
    });
    await loseResponse(page, "DELETE", () => user.press("Delete"));
    await user.press("Delete");
    await user.sees("This key does not exist");
    page.removeAllListeners("dialog");
    assert.equal(dialogs, ["confirm", "confirm"]);
  },

  async "a refused undo links to the key, and only a dry run of a rollback is advised"(user, page, kv) {
    await putMany(kv, "bulk/", 3);
    const first = (await kv.get("bulk/1000"))!.modRevision;
    await kv.put("elsewhere", "");
    await kv.put("bulk/1001", "later");
    await page.evaluate('location.hash = "#activity?prefix=bulk/"');
    await user.sees(`Revision ${first}`, "#revisions summary");
    assert.not.match((await page.locator("#log").textContent())!, "rollback");
    await user.activate(page.locator("#revisions summary").last());
    await user.press(`Undo revision ${first}…`);
    await user.sees(`kv_client rollback --dry-run --prefix PREFIX --to ${first - 1}`, "dialog");
    await user.activate(page.locator("dialog").getByRole("link", { name: "bulk/1001" }));
    await user.sees("later", "#value");
    assert.is(await page.locator("dialog").count(), 0);
  },

  async "each page and each folder starts at its top"(user, page, kv) {
    await putMany(kv, "scroll/", 4);
    await putMany(kv, "scroll/1399/", 1);
    const scrollTop = (): Promise<number> => page.locator("#entries").evaluate((list) => list.scrollTop);
    const row = (name: string): Locator => page.locator("#entries").getByText(name, { exact: true });
    await user.fill("Prefix", "scroll/");
    await row("1199").scrollIntoViewIfNeeded();
    await user.press("Next");
    await row("1200").waitFor();
    assert.is(await scrollTop(), 0);
    await row("1399").scrollIntoViewIfNeeded();
    await page.evaluate('location.hash = "#keys?prefix=scroll/1399/"');
    await row("1000").waitFor();
    assert.is(await scrollTop(), 0);
  },

  async "a decomposed accent is found, and a deleted key beside a longer name"(user, page, kv) {
    await kv.txn().put("staff/Jose\u0301", "").put("gone", "last words").put("gone2", "").commit();
    await kv.delete("gone");
    await user.fill("Search names", "Jos\u00e9");
    await user.sees(/^1 match /);
    await user.fill("Search names", "");
    await user.fill("Prefix", "gone");
    await user.sees("gone2", "#entries");
    await user.activate(page.getByRole("link", { name: "Show this key's history" }));
    await user.sees("deleted", "summary");
  },

  async "hex comes with its reason, and a large difference only on request"(user, page, kv) {
    await kv.put("mixed", "a\r\nb\n", { ttlMs: 71.5 * 3_600_000 });
    await openKey(user, page, "mixed");
    await user.sees("in 2 days 23 h", "#left");
    await user.press("Edit");
    await user.sees("because it has line endings that a text field would change");
    await user.press("Cancel");
    for (const last of [1, 2])
      await kv.put("blob", Buffer.alloc(100 << 10, 0xff).fill(last, (100 << 10) - 1));
    await openKey(user, page, "blob");
    await user.sees("The value is not UTF-8 text. Only the first 64 KiB are shown.");
    await user.press("Show the differences in 100 KiB");
    await user.sees("ff 02", "#key ins");
  },

  async "the oldest version after a compaction does not appear as added"(user, page, kv) {
    await kv.put("aged", "same\nold");
    await kv.put("aged", "same\nnew");
    await kv.compact((await kv.put("aged", "same\nnewer")).revision);
    await openKey(user, page, "aged");
    await user.sees("The previous value has been compacted");
    assert.is(await page.locator("#key ins").count(), 0);
  },

  async "a time without an offset is in the browser's time zone"(user, page) {
    await page.evaluate('location.hash = "#activity"');
    for (const time of ["14:50", "2026-12-28", "2026-12-28 9:00:30"]) {
      const sent = page.waitForRequest(
        (request) => new URL(request.url()).searchParams.get("since") === `${time} +05:30`,
      );
      await user.fill("Or since", time);
      await sent;
      // The time was understood, although etcd records none.
      await user.sees("etcd", "#log .failure");
    }
  },
};
