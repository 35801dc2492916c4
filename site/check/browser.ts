/** Checks of the site in Chromium. `withPage` also fails if a page has an error, or requests anything from elsewhere. */
import type { Page } from "playwright-core";
import * as assert from "uvu/assert";
import { BROWSER_LACK, withPage } from "../../test/support/browser.ts";
import { testThatNeeds } from "../../test/support/needs.ts";
import { readPage } from "../pages/paths.ts";
import { SITE_PAGES, serveSite, withIndex } from "./built-site.ts";

const ORIGIN = await serveSite();
const PHONE = { viewport: { width: 360, height: 740 }, reducedMotion: "reduce" } as const;
const DESKTOP = { viewport: { width: 1400, height: 900 }, reducedMotion: "reduce" } as const;

/** What users search for, and the page in docs/ that answers it. */
const SEARCHES: Readonly<Record<string, string>> = {
  backup: "operations/backup",
  "lock lost": "guides/locks",
  "certificate expired": "operations/security",
  KV_NO_SPACE: "operations/troubleshooting",
  "no leader": "operations/troubleshooting",
  "add a server": "operations/cluster",
  ttl: "guides/expiring-keys",
  kubernetes: "operations/deployment",
  "migrate from etcd": "guides/from-etcd",
  prometheus: "operations/monitoring",
  "--peers": "reference/kv_server",
  "--join": "reference/kv_server",
  "--data-dir": "reference/kv_server",
  "--http-data": "reference/kv_server",
  "--disk-reserve-mib": "reference/kv_server",
  "--delete-others": "guides/bulk-changes",
  "--keep": "operations/backup",
};

/** Loads a page, and waits until its controls work. */
async function visit(page: Page, path: string): Promise<void> {
  await page.goto(ORIGIN + path);
  await page.waitForFunction(() => "__vue_app__" in document.querySelector("#app")!);
}

function scrollsSideways(page: Page): Promise<boolean> {
  return page.evaluate(() => document.documentElement.scrollWidth > document.documentElement.clientWidth);
}

/** Returns the headings of the tables that have prose and must be scrolled sideways. */
function cutOffTables(page: Page): Promise<string[]> {
  return page.evaluate(() =>
    [...document.querySelectorAll("table")]
      .filter((table) => table.scrollWidth > table.clientWidth)
      .filter(
        (table) => table.matches(".prose-table") || /Description|Meaning/.test(table.tHead!.textContent),
      )
      .map((table) => table.tHead!.textContent),
  );
}

/** Clicks the copy button of the first code block that contains `text`, and returns the clipboard. */
async function copyBlock(page: Page, text: string): Promise<string> {
  const block = page.locator("div[class*=language-]", { hasText: text }).first();
  await block.locator("button.copy").click();
  await block.locator("button.copied").waitFor();
  return page.evaluate(() => navigator.clipboard.readText());
}

/** Types a query into the open search box, and returns the pages of the first three results. */
async function search(page: Page, query: string): Promise<string[]> {
  const results = page.locator(".VPLocalSearchBox .result");
  await page.locator(".search-input").fill("");
  await results.first().waitFor({ state: "detached" });
  await page.locator(".search-input").fill(query);
  await results.or(page.locator(".no-results")).first().waitFor();
  const paths = await results.evaluateAll((links: HTMLAnchorElement[]) => links.map((link) => link.pathname));
  return paths.slice(0, 3).map(withIndex);
}

async function checkDiagrams(page: Page, path: string, count: number): Promise<void> {
  for (const mode of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme: mode });
    if (mode === "light") await visit(page, path);
    await page.waitForFunction(
      (state) => !document.querySelector(`.diagram:not([data-state=${state}], [data-state=failed])`),
      mode,
    );
    assert.equal(await page.locator(".diagram[data-state=failed]").allTextContents(), [], path);
    assert.is(await page.locator(".diagram > svg:visible").count(), count, path);
    assert.not.ok(await scrollsSideways(page), path);
  }
}

testThatNeeds(BROWSER_LACK, "on a desktop, the sidebar, the tabs and the dark mode work", () =>
  withPage(ORIGIN, DESKTOP, async (page) => {
    await visit(page, "/docs/toolkit/tutorial.html");
    await page.locator(".VPSidebar a[href$='toolkit/compiler.html']").click();
    const tabs = page.locator(".vp-code-group").first();
    await tabs.locator(".language-python").waitFor();
    assert.not.ok(await tabs.locator(".language-go").isVisible());
    await tabs.locator("label", { hasText: "Go" }).click();
    await tabs.locator(".language-go").waitFor();
    assert.not.ok(await tabs.locator(".language-python").isVisible());

    const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    assert.is(await background(), "rgb(255, 255, 255)");
    await page.locator(".VPSwitchAppearance:visible").click();
    await page.locator("html.dark").waitFor();
    await page.reload();
    assert.match(await background(), /^rgb\(\d\d, \d\d, \d\d\)$/);
  }),
);

testThatNeeds(BROWSER_LACK, "the copy button copies a block's commands", () =>
  withPage(ORIGIN, { ...DESKTOP, permissions: ["clipboard-read", "clipboard-write"] }, async (page) => {
    await visit(page, "/docs/guides/mount.html");
    assert.is(
      await copyBlock(page, "kv_client put app/db/host alpha"),
      "kv_client put app/db/host alpha\ncat /mnt/app/db/host",
    );
  }),
);

testThatNeeds(BROWSER_LACK, "on a phone, each search has the right page among its first three results", () =>
  withPage(ORIGIN, PHONE, async (page) => {
    await visit(page, "/docs/");
    await page.getByRole("button", { name: "Search" }).click();
    const misses: string[] = [];
    for (const [query, answer] of Object.entries(SEARCHES)) {
      const found = await search(page, query);
      if (!found.includes(`/docs/${answer}.html`)) misses.push(`"${query}" finds ${found.join(", ")}`);
    }
    assert.equal(misses, []);

    const [first] = await search(page, "backup");
    await page.keyboard.press("Enter");
    await page.waitForURL(({ pathname }) => withIndex(pathname) === first);
    await page.locator("button[aria-controls=VPSidebarNav]").click();
    await page.locator(".VPSidebar a[href$='guides/locks.html']").click();
    await page.locator("h1", { hasText: "Locks" }).waitFor();
  }),
);

testThatNeeds(BROWSER_LACK, "on a phone, every diagram is drawn in both colour modes", () =>
  withPage(ORIGIN, PHONE, async (page) => {
    const counts = [...SITE_PAGES.keys()]
      .map((path) => ({ path, blocks: readPage(path.replace(/\.html$/, ".md")).match(/^[ >]*```mermaid/gm) }))
      .filter(({ blocks }) => blocks !== null);
    console.log(`\npages with diagrams: ${counts.length}`);
    for (const { path, blocks } of counts) await checkDiagrams(page, path, blocks!.length);
  }),
);

testThatNeeds(BROWSER_LACK, "on a phone, no page and no table with prose scrolls sideways", () =>
  withPage(ORIGIN, PHONE, async (page) => {
    await visit(page, "/docs/");
    // All pages have the same frame. Replacing its content costs much less than loading each page.
    const tooWide: string[] = [];
    for (const [path, html] of SITE_PAGES) {
      const [main] = /<main .*<\/main>/s.exec(html)!;
      await page.evaluate((content) => {
        document.querySelector("main")!.outerHTML = content;
      }, main);
      if (await scrollsSideways(page)) tooWide.push(path);
      for (const headings of await cutOffTables(page)) tooWide.push(`${path}: ${headings}`);
    }
    assert.equal(tooWide, []);
  }),
);
