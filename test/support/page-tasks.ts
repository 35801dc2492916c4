/** Steps that the tests of the web pages share. */
import type { Locator, Page, Route } from "playwright-core";
import * as assert from "uvu/assert";
import type { KvClient } from "../../src/kv/index.ts";
import { eventually } from "./eventually.ts";
import { PageUser } from "./page-user.ts";

export type PageTask = (user: PageUser, page: Page, kv: KvClient) => Promise<void>;

export async function putMany(kv: KvClient, prefix: string, hundreds: number): Promise<void> {
  for (let batch = 0; batch < hundreds; batch++) {
    const txn = kv.txn();
    for (let at = 0; at < 100; at++) txn.put(`${prefix}${1_000 + batch * 100 + at}`, "");
    await txn.commit();
  }
}

export async function openKey(user: PageUser, page: Page, key: string): Promise<void> {
  await user.fill("Prefix", key);
  await user.activate(page.locator(`#entries a[href="#keys?prefix=${key}&key=${key}"]`));
  await user.sees(key, "#key h2");
}

/** Holds back the next request that matches. The result waits until that request has been made. */
export async function holdNext(page: Page, url: RegExp): Promise<() => Promise<Route>> {
  let held: Route | undefined;
  await page.route(url, (route) => (held = route), { times: 1 });
  return () => eventually(`a request for ${url}`, async () => held);
}

/** Locates one of the totals on the status page. */
export function totalOf(page: Page, label: string): Locator {
  return page.locator(`#totals dt:text-is("${label}") + dd`);
}

/** Uses each view of a healthy store once: creates and edits a key, undoes the edit, and finds a lease and a lock. */
export async function visitEveryView(page: Page, origin: string, kv: KvClient): Promise<void> {
  const user = new PageUser(page, "mouse");
  const open = (name: string): Promise<void> =>
    user.activate(page.locator("header").getByRole("link", { name }));
  await using _lock = await kv.lock("tour-lock", { ttlMs: 600_000 });
  await page.goto(`${origin}/`);
  await user.sees(/^Healthy\./, "#verdict");
  await totalOf(page, "Keys")
    .getByText(/^[\d,]+$/)
    .waitFor();

  await open("Keys");
  await user.press("New key");
  await user.fill("Key", "tour/config");
  await user.fill("Value", '{ "port": 1 }');
  await user.press("Save");
  await user.press("Edit");
  await user.fill("Value", '{"port":2}');
  await user.press("Save");
  await user.sees('"port": 2', "#key ins");
  const edited = (await kv.get("tour/config"))!;
  assert.is(edited.value.toString(), '{ "port": 2 }');
  await user.fill("Search names", "TOUR/");
  await user.sees("tour/config", "#matches");

  await open("Activity");
  await user.activate(page.locator("#revisions summary", { hasText: `Revision ${edited.modRevision} ` }));
  await user.press(`Undo revision ${edited.modRevision}…`);
  await user.press("Undo");
  await user.sees("was undone by revision");
  await user.press("Close");
  assert.is((await kv.get("tour/config"))?.value.toString(), '{ "port": 1 }');

  await kv.put("tour/session", "", { ttlMs: 3_000_000 });
  await open("Leases");
  await page.locator("#holders").getByText("50 min", { exact: true }).first().waitFor();
  await open("Locks");
  await user.sees("tour-lock", "#holders");
  await open("Cluster");
  await page.locator("figure canvas").nth(5).waitFor();
}
