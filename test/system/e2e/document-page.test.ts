// test-budget-s: 45
// test-limit-ms: 600000
/** Documents and types in a real browser, on both engines, for a user who may not read `app/shop/secret/`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import type { Json } from "../../support/http-api.ts";
import { type SecureUsers, startSecureGateway, startSecureHttp } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { PageUser } from "../../support/page-user.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";

const MARKUP = "<img src=x>";

class Scene {
  readonly page: Page;
  readonly user: PageUser;
  readonly server: SecureUsers;

  constructor(page: Page, server: SecureUsers) {
    this.page = page;
    this.user = new PageUser(page, "mouse");
    this.server = server;
  }

  /** Replaces a document as the administrator, and returns the revision. */
  async put(prefix: string, body: string): Promise<number> {
    const { status, json } = await this.server.root.ask(`PUT documents/${prefix}?format=yaml`, { body });
    assert.is(status, 200, json.detail);
    return json.revision;
  }

  async read(prefix: string): Promise<Json> {
    return (await this.server.root.ask(`GET documents/${prefix}`)).json;
  }

  async go(hash: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(hash)}`);
  }

  async openKey(key: string): Promise<void> {
    await this.go(`#keys?prefix=${key.replace(/[^/]*$/, "")}&key=${key}`);
    await this.user.sees(key, "#key h2");
  }

  openRevision(revision: number): Promise<void> {
    return this.page.locator("summary", { hasText: `Revision ${revision} ` }).click();
  }

  async editYaml(from: string, to: string): Promise<void> {
    const input = this.page.getByLabel("Settings, as YAML");
    await input.fill((await input.inputValue()).replace(from, to));
    await this.user.press("Save…");
  }

  async rows(): Promise<string[][]> {
    const rows = await this.page.locator("#settings tbody tr").all();
    return Promise.all(rows.map((row) => row.locator("td").allTextContents()));
  }
}

const TASKS: Record<string, (scene: Scene) => Promise<void>> = {
  async "one view has all readable settings, and an edit leaves the others alone"(scene) {
    const { page, user, server } = scene;
    await scene.put(
      "app/shop/",
      `version: "1.10"\nproxy: null\nnote: ""\ndb: {port: 5432}\ntitle: "${MARKUP}\\n"\nsecret: {pin: "007"}`,
    );
    await user.fill("Prefix", "app/shop/");
    await user.sees("version", "#entries");
    assert.equal(await page.locator("#entries .data").allTextContents(), [
      "db/",
      "note",
      "proxy",
      "title",
      "version",
    ]);
    await page.getByRole("link", { name: "Show as a document" }).click();
    await user.sees("5 settings. Only those that you may read are shown.");
    assert.equal(await scene.rows(), [
      ["db/port", "5432", "number"],
      ["note", "empty", "string"],
      ["proxy", "null", "null"],
      ["title", MARKUP, "string"],
      ["version", "1.10", "string"],
    ]);
    assert.is(await page.locator('#settings mark[data-code="LF"]').count(), 1);
    await user.press("Edit");
    await scene.editYaml("proxy: null", "proxy: [");
    await user.sees(/^Line \d+: this is not YAML/, "dialog");
    await page.keyboard.press("Escape");
    await scene.editYaml("proxy: [", "proxy: squid");
    await user.sees("1 setting will change");
    await user.sees("The type changes from null to string.", "#changes");
    await user.press("Save");
    await user.sees("Written as revision");
    await user.press("Close");
    await user.sees("squid", "#settings");
    const { proxy, version, secret } = await scene.read("app/shop/");
    assert.equal([proxy, version, secret], ["squid", "1.10", { pin: "007" }]);
    assert.not.match(await page.locator("main").innerText(), "sundial-types");

    assert.is(await server.ann.outcome("GET documents/app/shop/"), "403 DENIED");
    const sent = { body: "secret: {pin: 1}" };
    assert.is(
      await server.ann.outcome("PUT documents/app/shop/?format=yaml&readableOnly", sent),
      "403 DENIED",
    );
    assert.is(await server.ann.outcome("POST rollback/app/shop/?to=1&dryRun"), "403 DENIED");
  },

  async "a concurrent change is shown and kept, also after the preview"(scene) {
    const { page, user } = scene;
    const text = "a: 1\nb: 1\nc: 1\n";
    await scene.put("app/raced/", text);
    await scene.go("#document?prefix=app/raced/");
    await user.press("Edit");
    await scene.editYaml("a: 1", "a: 2");
    await user.sees("1 setting will change");
    await scene.put("app/raced/", text.replace("b: 1", "b: theirs"));
    await user.press("Save");
    await user.sees("only the settings that you have edited will change");
    await user.sees("b: theirs", "#conflict ins");
    await user.press("Save…");
    await user.sees("1 setting will change");
    await scene.put("app/raced/", "a: 3\nb: theirs\n");
    await user.press("Save");
    await user.sees("a: 3", "#conflict ins");
    const question = page.waitForEvent("dialog").then((dialog) => dialog.dismiss());
    await page.getByRole("link", { name: "Locks" }).click();
    await question;
    await user.press("Save…");
    await user.sees("This overwrites another client's change of: app/raced/a");
    await user.press("Save anyway");
    await user.press("Close");
    assert.equal(await scene.read("app/raced/"), { a: 2, b: "theirs" });
    await scene.put("app/raced/", "a: followed");
    await user.sees("followed", "#settings");
  },

  async "a rollback undoes several revisions as one, or gives the command that does"(scene) {
    const { page, user, server } = scene;
    const first = await scene.put("app/back/", 'version: "1.10"\ncpu: null');
    await scene.put("app/back/", "version: 1.2\ncpu: 4");
    await scene.put("app/back/", "version: 1.2\ncpu: 4\nextra: 1");
    await scene.go("#document?prefix=app/back/");
    await scene.openRevision(first);
    await user.press("Roll back to here…");
    await user.sees("3 settings will change");
    await server.root.ask("PUT keys/app/back/late");
    await user.press("Roll back");
    await user.sees("4 settings will change");
    await user.press("Roll back");
    await user.press("Close");
    assert.equal(await scene.read("app/back/"), { cpu: null, version: "1.10" });

    const file = join(server.home, "large.yaml");
    writeFileSync(file, Array.from({ length: 3_000 }, (_, at) => `name${at}: "${at}"\n`).join(""));
    await server.administer("import", "--format=yaml", "--add-prefix=app/back/", file);
    await page.reload();
    await user.sees("3,002 settings.");
    const older = page.getByRole("button", { name: "Older changes" });
    const start = page.locator("summary", { hasText: `Revision ${first} ` });
    await start.or(older).waitFor();
    if (await older.isVisible()) await older.click();
    await start.click();
    await user.press("Roll back to here…");
    await user.sees("--batches", "#command");
    const [, , ...words] = (await page.locator("#command").innerText()).split(" ");
    await server.administer(...words);
    assert.equal(await scene.read("app/back/"), { cpu: null, version: "1.10" });
    await page.goBack();
    await page.locator("dialog").waitFor({ state: "detached" });
  },

  async "the editor of one key shows the resulting type, and lets the user choose it"(scene) {
    const { page, user } = scene;
    await scene.put("app/edit/", "image: 1.9.3\nname: shop\nproxy: null\nport: 5432");
    const type = page.getByLabel("Type", { exact: true });
    const edit = async (name: string, text: string, note?: string): Promise<void> => {
      await scene.openKey(`app/edit/${name}`);
      await user.press("Edit");
      await user.fill("Value", text);
      if (note !== undefined) await user.sees(note, "#key");
    };
    const save = async (): Promise<void> => {
      await user.press("Save");
      await page.locator("#value").waitFor();
    };
    await edit("image", "1.10");
    await type.getByText("number").waitFor({ state: "attached" });
    assert.is(await type.inputValue(), "string");
    await save();
    await edit("name", '"1.10"', "The quotes become part of the string.");
    await user.fill("Value", "true");
    await type.selectOption("boolean");
    await save();
    await edit("proxy", "null");
    await save();
    await edit("port", "6432\n", "The type changes from number to string.");
    await user.sees("The value ends with a line break.", "#key");
    await user.fill("Value", "6432");
    await save();
    await user.press("New key");
    await user.fill("Key", "app/edit/zip");
    await user.fill("Value", "10115");
    await type.selectOption("string");
    await save();
    assert.equal(await scene.read("app/edit/"), {
      image: "1.10",
      name: true,
      port: 6432,
      proxy: null,
      zip: "10115",
    });
  },

  async "without marks, the editor shows a type only if it would change"(scene) {
    const { page, user } = scene;
    await scene.put("app/plain/", "tag: v1");
    await scene.openKey("app/plain/tag");
    await user.press("Edit");
    await user.fill("Value", "1.10");
    await user.sees("The type changes from string to number.");
    await user.fill("Value", "v2");
    await page.locator("#type").waitFor({ state: "hidden" });
    await user.fill("Value", "1.10");
    await page.locator("#type").selectOption("string");
    await user.press("Save");
    await user.sees("1.10", "#value");
    assert.equal(await scene.read("app/plain/"), { tag: "1.10" });
  },

  async "restoring a version brings back its type and its name"(scene) {
    const { page, user } = scene;
    const first = await scene.put(
      "app/old/",
      'version: "1.10"\nproxy: null\ndebug: true\nann: {example.com/team: core}',
    );
    const before = await scene.read("app/old/");
    await scene.put("app/old/", 'version: 1.10.1\nproxy: squid\ndebug: "false"');
    for (const name of ["version", "proxy", "debug", "ann/example.com/team"]) {
      await scene.openKey(`app/old/${name}`);
      await scene.openRevision(first);
      await user.press(`Restore revision ${first}`);
      await user.sees("Restoring revision");
      assert.not.ok(await page.locator("#type").isVisible());
      await user.press("Save");
      await page.locator("#value").waitFor();
    }
    assert.equal(await scene.read("app/old/"), before);
  },

  async "a change of type appears under its setting, and the marks go with the last value"(scene) {
    const { page, user, server } = scene;
    await scene.put("app/typed/", 'version: "1.10"\nother: null');
    const retyped = await scene.put("app/typed/", "version: 1.10\nother: null");
    const { json } = await server.root.ask("PUT keys/app/typed/.sundial-types", {
      body: '{"version":"string","other":"null"}',
    });
    await scene.go("#activity?prefix=app/typed/version");
    await scene.openRevision(retyped);
    await user.sees("The type changes from string to number.");
    await scene.go("#activity?prefix=app/typed/");
    await scene.openRevision(json.revision);
    await user.sees("The type changes from number to string.");
    assert.not.match(await page.locator("main").innerText(), "sundial-types");
    await scene.go("#keys?prefix=app/typed/");
    await user.press("Delete prefix…");
    await user.press("Delete 2 keys");
    await user.sees("Deleted 2 keys.");
    await user.press("Close");
    assert.equal((await server.root.ask("GET keys?prefix=app/typed/")).json.entries, []);
  },

  async "a refused undo leads to the document's history"(scene) {
    const { page, user } = scene;
    const first = await scene.put("app/undo/", "a: 1");
    await scene.put("app/undo/", "a: 2");
    await scene.go("#activity?prefix=app/undo/");
    const asked = page.waitForRequest(/since=20%3a18/);
    await user.fill("Or since", "8:18pm");
    await asked;
    await user.fill("Or since", "");
    await scene.openRevision(first);
    await user.press(`Undo revision ${first}…`);
    await page.locator("dialog").getByRole("link", { name: "app/undo/", exact: true }).click();
    await user.sees("1 setting.");
  },

  async "a key that would break a document needs a confirmation, and the view names it"(scene) {
    const { page, user } = scene;
    await scene.put("app/q/", "db: {host: a}\nport: 1");
    await scene.openKey("app/q/port");
    await user.press("New key");
    const question = page.waitForEvent("dialog").then((dialog) => dialog.accept());
    await page.locator("#entries").getByText("port").click();
    await question;
    await user.sees("1", "#value");
    await user.press("New key");
    await user.fill("Key", "app/q/db");
    await user.fill("Value", "x");
    await user.press("Save");
    await user.sees("beside the key app/q/db/host");
    await user.press("Save anyway");
    await user.sees("x", "#value");
    await scene.go("#document?prefix=app/q/");
    await page.getByRole("link", { name: "Open this key" }).click();
    await user.sees("app/q/db", "#key h2");
  },

  async "deleted and compacted keys are handled in the search and the history"(scene) {
    const { page, user, server } = scene;
    const { json } = await server.root.ask("PUT keys/app/folder/", { body: "first" });
    await server.root.ask("PUT keys/app/folder/", { body: "second" });
    await user.fill("Search names", "folder");
    await page.locator("#matches a").click();
    const question = page.waitForEvent("dialog").then((dialog) => dialog.accept());
    await user.press("Delete");
    await question;
    await user.sees("0 matches");
    await scene.go("#keys?prefix=app/folder/");
    await page.getByRole("link", { name: "Show this key's history" }).click();
    await page.reload();
    await page.locator("summary", { hasText: `Revision ${json.revision} ` }).waitFor();
    const last = await server.root.ask("PUT keys/app/last");
    await server.administer("compact", String(last.json.revision));
    await scene.openRevision(json.revision);
    await user.sees(/^History was compacted/, "#key .failure");
  },
};

async function runTasks(server: SecureUsers): Promise<void> {
  await server.administer("access", "grant", "user:ann", "write", "app/");
  await server.administer("access", "deny", "user:ann", "read", "app/shop/secret/");
  const origin = `https://localhost:${server.port}`;
  const options = {
    ignoreHTTPSErrors: true,
    clientCertificates: [{ origin, ...server.ofAnn }],
    expectedStatuses: [400, 409, 410, 413],
  };
  await withPage(`${origin}/keys`, options, async (page) => {
    for (const [name, task] of Object.entries(TASKS)) {
      await task(new Scene(page, server)).catch(async (error: Error) => {
        error.message += `\nTask: ${name}\nThe page ends with: ${(await page.locator("body").innerText()).slice(-900)}`;
        throw error;
      });
      await page.goto(`${origin}/keys`);
    }
  });
}

testThatNeeds(BROWSER_LACK, "sundial: documents are read, edited and rolled back", async () => {
  const server = await startSecureHttp();
  await runTasks(server).finally(() => server.cluster.stop());
});

testThatNeeds(BROWSER_LACK ?? ETCD_LACK, "etcd: documents are read, edited and rolled back", async () => {
  const etcd = await RealEtcd.start();
  await startSecureGateway(etcd)
    .then(runTasks)
    .finally(() => etcd.stop());
});

test.run();
