// test-budget-s: 75
// test-limit-ms: 600000
/** Finding and repairing keys in a real browser, on both engines, with the mouse and with the keyboard alone. */
import { readFile } from "node:fs/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import {
  holdNext,
  openKey,
  type PageTask,
  putMany,
  totalOf,
  visitEveryView,
} from "../../support/page-tasks.ts";
import { PageUser } from "../../support/page-user.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { EDIT_TASKS } from "./keys-page-edits.ts";

const MARKUP = "<img src=x>";
const BINARY = Buffer.from([0xff, 0, 0x0d, 0x0a, 0x0a]);

const TASKS: Record<string, PageTask> = {
  async "a search can be stopped and continued, and leads to a key"(user, page, kv) {
    await putMany(kv, "hosts/Zürich-", 3);
    await kv.put(`a/zürich${MARKUP}`, "found");
    await kv.put("other", "zürich");
    await user.fill("Search names", "ZÜR");
    await user.sees("200 matches in 200 keys. There may be more matches.");
    const held = await holdNext(page, /v1\/search/);
    await user.press("Continue");
    await held();
    await user.press("Stop");
    await user.sees("200 matches in 200 keys. Stopped.");
    await user.press("Continue");
    await user.sees("301 matches in 302 keys. Finished.");
    await user.activate(page.getByRole("link", { name: MARKUP }));
    await user.sees("found", "#value");
    await page.keyboard.press("Escape");
    await user.sees(MARKUP, "a:focus");
  },

  async "a new key gets a time to live and a file, and downloads unchanged"(user, page, kv) {
    await user.press("New key");
    await user.fill("Key", "files/logo.bin");
    await user.upload("large", Buffer.alloc((1 << 20) + 1));
    await user.press("Save");
    await user.sees("the limit is 1,048,576");
    await user.press("Remove file");
    await user.upload("logo.bin", BINARY);
    await user.fill(/Time to live/, "90");
    await user.press("Save");
    await user.sees('got "90"');
    await user.fill(/Time to live/, "1.5h");
    await user.press("Save");
    const download = page.waitForEvent("download");
    await user.press("Download");
    const file = await download;
    assert.equal([file.suggestedFilename(), await readFile(await file.path())], ["logo.bin", BINARY]);
    const entry = await kv.entry("files/logo.bin", { values: true });
    assert.equal([entry?.value, entry?.lease?.ttlMs], [BINARY, 5_400_000]);
  },

  async "broken JSON and a conflict each need a confirmation"(user, page, kv) {
    await kv.put("config", '\ufeff{"port": 1}\r\n');
    await openKey(user, page, "config");
    await user.press("Edit");
    await user.sees("saved with CRLF line endings");
    await user.fill("Value", '{"port": 2,}');
    await user.press("Save");
    await user.sees("the current value is valid JSON, but the new value is not");
    assert.is((await kv.get("config"))?.keyVersion, 1);
    await kv.put("config", MARKUP);
    await user.press("Save anyway");
    await user.sees(MARKUP, "#conflict ins");
    await user.sees('"port": 1', "#conflict del");
    await user.press("Save anyway");
    await user.sees('{"port": 2,}', "#value");
  },

  async "a conflict reports a time to live that was added or removed"(user, page, kv) {
    await kv.put("timed", "same");
    await openKey(user, page, "timed");
    await user.press("Edit");
    await user.fill("Value", "mine");
    await kv.put("timed", "same", { ttlMs: 600_000 });
    await user.press("Save");
    await user.sees("it will still expire");
    await kv.put("timed", "same");
    await user.press("Save anyway");
    await user.sees("it will never expire");
    await user.press("Save anyway");
    await user.sees("mine", "#value");
  },

  async "an old version is restored, also after a deletion"(user, page, kv) {
    const { revision } = await kv.put("motd", BINARY);
    await kv.put("motd", "wrong", { ttlMs: 600_000 });
    await openKey(user, page, "motd");
    await user.activate(page.locator("summary", { hasText: "created" }));
    for (const ttlMs of [600_000, undefined]) {
      await user.press(`Restore revision ${revision}`);
      await user.sees("ff 00 0d 0a 0a", "form ins");
      if (ttlMs !== undefined) await user.sees("keeps its time to live");
      await user.press("Save");
      await user.sees("ff 00 0d 0a 0a", "#value");
      const entry = await kv.entry("motd", { values: true });
      assert.equal([entry?.value, entry?.lease?.ttlMs], [BINARY, ttlMs]);
      await kv.delete("motd");
      await user.sees("This key does not exist");
    }
  },

  async "a deleted key is restored although its last write has been compacted"(user, page, kv) {
    const { revision } = await kv.put("lost", "precious");
    await kv.put("unrelated", "1");
    await kv.compact((await kv.put("unrelated", "2")).revision);
    await kv.txn().delete("unrelated").delete("lost").commit();
    await user.fill("Prefix", "lost");
    await user.activate(page.getByRole("link", { name: "Show this key's history" }));
    await user.activate(page.locator("summary", { hasText: "created" }));
    await user.press(`Restore revision ${revision}`);
    await user.press("Save");
    await user.sees("precious", "#value");
  },

  async "deleting a prefix deletes only the keys that were counted"(user, page, kv) {
    await putMany(kv, "old/", 3);
    await kv.put(Buffer.from(`old/ ${MARKUP}\xff`, "latin1"), "");
    await kv.put("older", "");
    const lock = await kv.lock("old/job", { ttlMs: 600_000 });
    await user.fill("Prefix", "old/");
    await user.press("Delete prefix…");
    await user.sees("301 keys will be deleted. Skipped: 1 lock key.");
    await user.sees(MARKUP, "dialog");
    let held = await holdNext(page, /v1\/txn/);
    await user.press("Delete 301 keys");
    await held();
    await user.press("Stop");
    await (await held()).continue();
    await user.sees("Stopped after deleting 100 keys.");
    await user.press("Close");

    await user.press("Delete prefix…");
    await user.sees("201 keys will be deleted.");
    await kv.put("old/new", "created after counting");
    held = await holdNext(page, /v1\/txn/);
    await user.press("Delete 201 keys");
    await held();
    await kv.put("old/1150", "changed during the deletion");
    await (await held()).continue();
    await user.sees("Deleted 200 keys. Skipped: 1 lock key, 2 keys that changed");
    await user.press("Close");
    const left = (await kv.range({ prefix: "old", withLocks: true })).pairs.map(({ key }) =>
      key.toString().slice(0, 8),
    );
    assert.equal(left, ["old/1150", "old/job/", "old/new", "older"]);
    await lock.release();
  },

  async "a revision is undone from the activity view, unless a key has changed again"(user, page, kv) {
    const first = await kv.txn().put("deploy/image", "v1").put("deploy/old", BINARY).commit();
    const { id: lease } = await kv.leases.grant(600_000, { keepAlive: false });
    const { revision } = await kv
      .txn()
      .put("deploy/image", MARKUP)
      .put("deploy/new", "")
      .delete("deploy/old")
      .put("deploy/timed", "", { lease })
      .put("deployed", "")
      .commit();
    await user.fill("Prefix", "deploy/");
    await user.sees("timed", "#entries");
    await user.activate(page.getByRole("link", { name: "Recent changes" }));
    await page.locator("#revisions").waitFor();
    await user.activate(page.locator("#revisions summary").last());
    await user.press(`Undo revision ${first.revision}…`);
    await user.sees(`changed again at revision ${revision}`, "dialog");
    await user.press("Cancel");

    await user.activate(page.locator("#revisions summary").first());
    await user.sees(MARKUP, "#revisions ins");
    await user.sees("ff 00 0d 0a 0a", "#revisions del");
    await user.press(`Undo revision ${revision}…`);
    await user.sees("also changed 1 key outside this prefix");
    await user.sees(/Skipped.*time to live:deploy\/timed/);
    const held = await holdNext(page, /v1\/undo/);
    await user.press("Undo");
    const route = await held();
    await route.fetch();
    await route.fulfill({ status: 504 });
    await user.sees("It is safe to choose Undo again.");
    await user.press("Undo");
    const undone = (await kv.get("deploy/image"))!.modRevision;
    await user.sees(`was undone by revision ${undone}.`);
    await user.press("Close");
    await user.sees(`Revision ${undone}`, "#revisions b");
    const { pairs } = await kv.range({ prefix: "deploy" });
    assert.equal(
      pairs.map(({ key, value }) => `${key}=${value}`),
      ["deploy/image=v1", `deploy/old=${BINARY}`, "deploy/timed=", "deployed="],
    );
  },

  async "a save whose response a proxy loses can be repeated"(user, page, kv) {
    await user.press("New key");
    await user.fill("Key", "proxied");
    await user.fill("Value", "once");
    const held = await holdNext(page, /v1\/keys.*key=proxied/);
    await user.press("Save");
    const route = await held();
    await route.fetch();
    await route.fulfill({ status: 504, contentType: "text/html", body: "<h1>Gateway Time-out</h1>" });
    await user.sees("HTTP 504; the change may or may not have been made");
    const json = { code: "UNAVAILABLE", detail: "the servers are busy; nothing was changed" };
    const busy = { status: 503, contentType: "application/problem+json", json };
    await page.route(/v1\/keys.*key=proxied/, (retry) => retry.fulfill(busy), { times: 1 });
    await user.press("Save");
    await user.sees("are busy; the change may or may not have been made");
    await user.press("Save");
    await user.sees("once", "#value");
    assert.is((await kv.get("proxied"))?.keyVersion, 1);
  },

  async "a link to a key with = and ? clears the previous key's pane before it loads"(user, page, kv) {
    await kv.put("env", "previous");
    await kv.put("env=a?b", "linked");
    await openKey(user, page, "env");
    const held = await holdNext(page, /v1\/keys.*env%3d/i);
    await page.evaluate('location.hash = "#keys?key=env=a?b"');
    const route = await held();
    assert.is(await page.locator("#key button").count(), 0);
    await route.continue();
    await user.sees("linked", "#value");
  },

  async "a lock's long value is not shown as empty"(user, page) {
    const http = new HttpCaller(Number(new URL(page.url()).port));
    const body = { ttlMs: 600_000, value: "x".repeat(257) };
    assert.is(await http.outcome("POST locks/long", { body }), "201");
    await page.evaluate('location.hash = "#locks"');
    await user.sees("too long to show", "#holders");
  },

  async "a refresh keeps the focus, and fetches no value or history again"(user, page, kv) {
    for (let version = 1; version <= 23; version++) await kv.put("calm", `version ${version}`);
    await openKey(user, page, "calm");
    await user.sees("version 22", "del");
    await user.press("Older changes");
    await user.sees("created", "summary");
    const urls: string[] = [];
    page.on("request", (request) => urls.push(request.url()));
    await user.press("Hex");
    await user.sees("76 65 72", "#value");
    await user.sees("Hex", "button:focus");
    assert.equal(
      urls.filter((url) => /history|metadata=true(?!&values=false)/.test(url)),
      [],
    );
  },
};

/** These tasks need no second run with the keyboard. */
const MOUSE_TASKS: typeof TASKS = {
  async "the activity view has pages, announces new changes, and shows unknown stamps as unknown"(
    user,
    page,
    kv,
  ) {
    for (let version = 1; version <= 31; version++) await kv.put("busy", String(version));
    await page.evaluate('location.hash = "#activity?prefix=busy"');
    await user.press("Older changes");
    await user.sees("created", "#revisions");
    assert.equal(await page.locator(".stamp i").last().textContent(), "unknown author");
    assert.is(await page.locator("#revisions").getByText("unknown time").count(), 31);
    const { revision } = await kv.txn().delete("busy").commit();
    await page.locator("#log").getByText("Show new changes").waitFor();
    const json = {
      revision,
      entries: [{ revision, time: "2026-12-28T09:00:00.000Z", author: `${MARKUP}\u202e`, changes: [] }],
    };
    await page.route(/v1\/log.*limit=30/, (route) => route.fulfill({ json }), { times: 1 });
    await user.press("Show new changes");
    await user.sees(`${MARKUP}\\xe2\\x80\\xae`, ".author");
    await user.sees("2026-12-28T14:30:00.000+05:30", "#revisions");
    const pasted = page.waitForRequest(
      (request) => new URL(request.url()).searchParams.get("since") === "2026-12-28T14:30:00.000+05:30",
    );
    await user.fill("Or since", "2026-12-28T14:30:00.000+05:30");
    await pasted;
    await user.fill("Or since", "25:00");
    await user.sees("no such date or time of day.", "#log .failure");
    assert.not.match((await page.locator("#log .failure").textContent())!, "..");
    await user.fill("Or since", `${revision} `);
    await user.sees("busy", "#revisions");
    await page.getByLabel("Period").selectOption("1h");
    await user.sees("etcd", "#log .failure");
  },

  async "invisible characters are shown in keys, values and differences"(user, page, kv) {
    for (const name of ["port", "port ", " port", "port\u00a0", "port\u3164", "po rt"])
      await kv.put(`blank/${name}`, "80");
    await kv.put("blank/port", "80 \n\u200b");
    await user.fill("Prefix", "blank/");
    await user.sees("po rt", "#entries");
    assert.equal(await page.locator("#entries .data").allTextContents(), [
      "\\x20port",
      "po rt",
      "port",
      "port\\x20",
      "port\\xc2\\xa0",
      "port\\xe3\\x85\\xa4",
    ]);
    await openKey(user, page, "blank/port");
    await page.locator("ins mark[data-code='U+200B']").waitFor();
    assert.equal(await page.locator("#value mark").allTextContents(), [" ", "\u200b"]);
    assert.is(await page.locator("#value").textContent(), "80 \n\u200b");

    await user.press("New key");
    await user.fill("Key", "blank/pasted ");
    await user.press("Save");
    await user.sees("the key has invisible characters");
    assert.is(await page.getByLabel("Key", { exact: true }).inputValue(), "blank/pasted\\x20");
    assert.is(await kv.get("blank/pasted "), undefined);
    await user.press("Save anyway");
    await user.sees("blank/pasted\\x20", "#key h2");
    assert.ok(await kv.get("blank/pasted "));
  },

  async "JSON is edited formatted, and only the edited part changes"(user, page, kv) {
    const input = page.getByLabel("Value", { exact: true });
    const save = async (): Promise<string> => {
      await user.press("Save");
      await page.locator("#value").waitFor();
      return (await kv.get("json"))!.value.toString();
    };
    const compact = '{"id":12345678901234567890,"2":1.0,"1":[1e400,-0,{}],"a, b":"\\u00e9: \\"","1":"old"}';
    for (const stored of [compact, '\ufeff{"a": [1.10, 2], "b": "old"}\r\n']) {
      await kv.put("json", stored);
      await page.reload();
      await openKey(user, page, "json");
      await user.press("Edit");
      assert.match(await input.inputValue(), /^\{\n {2}"/);
      await input.fill((await input.inputValue()).replace("old", "new"));
      assert.is(await save(), stored.replace("old", "new"));
    }
    await user.press("Edit");
    await page.getByLabel("Save JSON on one line").uncheck();
    await input.fill('{"n":9007199254740993}\n');
    await user.press("Format JSON");
    assert.is(await save(), '\ufeff{\r\n  "n": 9007199254740993\r\n}\r\n');
  },

  async "a lock key is not deleted without a warning, or created again after its release"(user, page, kv) {
    const lock = await kv.lock("edited", { ttlMs: 600_000 });
    // The list leaves out lock keys, so only an address opens one.
    await page.evaluate(`location.hash = "#keys?prefix=edited/&key=${lock.place}"`);
    await user.sees(lock.place.toString(), "#key h2");
    const question = page
      .waitForEvent("dialog")
      .then((dialog) => dialog.dismiss().then(() => dialog.message()));
    await user.press("Delete");
    assert.match(await question, "belongs to a lock");
    await user.press("Edit");
    await lock.release();
    await user.press("Save");
    await user.sees("would block the lock");
    await user.press("Cancel");
    assert.is(await kv.get(lock.place), undefined);
    const restore = page.getByRole("button", { name: "Restore revision", includeHidden: true });
    await page.locator("summary", { hasText: "deleted" }).waitFor();
    assert.is(await restore.count(), 0);
    const numbered = "edited/0000000000000001";
    await kv.put(numbered, "data");
    await openKey(user, page, numbered);
    await kv.delete(numbered);
    await restore.waitFor({ state: "attached" });
  },

  async "a change loses neither a click in progress nor the scroll position"(user, page, kv) {
    const lines = "line\n".repeat(200);
    await kv.txn().put("hot", lines).put("hot2", "clicked").commit();
    await openKey(user, page, "hot");
    await page.locator("#value").evaluate((value) => value.scrollTo(0, 500));
    await page.getByRole("link", { name: "hot2" }).hover();
    await page.mouse.down();
    await kv.put("hot", `${lines}${lines}changed`);
    await user.sees("changed", "#value");
    assert.is(await page.locator("#value").evaluate((value) => value.scrollTop), 500);
    await page.mouse.up();
    await user.sees("clicked", "#value");
  },

  async "the list returns to the previous page when a page's keys are deleted"(user, _page, kv) {
    await putMany(kv, "paged/", 2);
    await kv.put("paged/last", "");
    await user.fill("Prefix", "paged/");
    await user.press("Next");
    await user.sees("last", "#entries");
    await kv.delete("paged/last");
    await user.sees("1199", "#entries");
  },

  async "both pages work with a password in the URL, and a proxy's error is shown as text"(_user, page) {
    const other = await page.context().browser()!.newPage();
    other.setDefaultTimeout(60_000);
    const root = `http://ann:secret@${new URL(page.url()).host}/`;
    await other.goto(`${root}keys`);
    await other.getByText("Choose a key").waitFor();
    const json = { code: "UNAVAILABLE", detail: "all are down" };
    await other.route(/cluster\.json/, (route) =>
      route.fulfill({ status: 503, contentType: "application/problem+json", json }),
    );
    await other.goto(root);
    await other.getByText("this page: all are down.").waitFor();
    await other.close();
  },
};

async function runTasks(
  port: number,
  kv: KvClient,
  device: "mouse" | "keyboard",
  tasks: typeof TASKS,
): Promise<void> {
  const url = `http://localhost:${port}/keys`;
  await withPage(
    url,
    { expectedStatuses: [400, 409, 503, 504], timezoneId: "Asia/Kolkata" },
    async (page) => {
      for (const [name, task] of Object.entries(tasks)) {
        await task(new PageUser(page, device), page, kv).catch(async (error: Error) => {
          error.message += `\nTask: ${name}\nThe page ends with: ${(await page.textContent("body"))?.slice(-600)}`;
          throw error;
        });
        await page.goto(url);
      }
    },
  );
}

testThatNeeds(BROWSER_LACK, "keys are found and repaired with the keyboard alone", async () => {
  const { cluster, ports } = await startHttpCluster(1);
  await runTasks(ports[0]!, cluster.client(), "keyboard", TASKS).finally(() => cluster.stop());
});

testThatNeeds(BROWSER_LACK ?? ETCD_LACK, "keys in etcd are found and repaired with the mouse", async () => {
  const etcd = await RealEtcd.start();
  try {
    const port = (await freePorts(1))[0]!;
    const { kv } = await etcd.gateway([PATIENT[0]!, `--http=${port}`, "--http-data"]);
    await new HttpCaller(port).ready();
    await runTasks(port, kv, "mouse", {
      ...TASKS,
      ...MOUSE_TASKS,
      ...EDIT_TASKS,
      async "every view works on a gateway, whose totals are unknown without etcd"(user, page) {
        await visitEveryView(page, `http://localhost:${port}`, kv);
        await etcd.kill(0);
        await user.sees("does not reach etcd", "#verdict");
        await totalOf(page, "Keys").getByText("unknown").waitFor();
      },
    });
  } finally {
    await etcd.stop();
  }
});

test.run();
