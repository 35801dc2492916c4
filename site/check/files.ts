/** Checks of the built files, and of the Markdown rules behind them. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { createMarkdownRenderer } from "vitepress";
import { createSSRApp } from "vue";
import { renderToString } from "vue/server-renderer";
import { LIBRARIES, ROOT } from "../../tools/manifest.ts";
import { MARKDOWN } from "../.vitepress/markdown.ts";
import { apiPageOf } from "../pages/api-index.ts";
import { HTML, PAGES } from "../pages/paths.ts";
import { SITE_PAGES, withIndex } from "./built-site.ts";

const ORIGIN = "http://site.test";

function linksIn(html: string): string[] {
  return [...html.matchAll(/<[^<>]* (?:href|src)="([^"]*)"/g)].map(([, link]) => link!);
}

function isBroken(link: string, from: string): boolean {
  const { origin, pathname, hash } = new URL(link, ORIGIN + from);
  if (origin !== ORIGIN) return false;
  const html = SITE_PAGES.get(withIndex(pathname));
  if (html === undefined) return !existsSync(join(HTML, withIndex(pathname)));
  return hash !== "" && !html.includes(` id="${decodeURIComponent(hash.slice(1))}"`);
}

async function render(markdown: string): Promise<string> {
  const md = await createMarkdownRenderer(PAGES, { ...MARKDOWN, highlight: () => "" });
  return renderToString(createSSRApp({ template: await md.renderAsync(markdown) }));
}

test("every link leads to a file and an anchor of the site", () => {
  const links = [...SITE_PAGES].flatMap(([page, html]) =>
    [...new Set(linksIn(html))].map((link) => ({ page, link })),
  );
  assert.ok(links.length > 1000);
  assert.equal(
    links.filter(({ page, link }) => isBroken(link, page)),
    [],
  );
});

test("the sidebar lists every page of the manual once, except for the single decision records", () => {
  const [sidebar] = /<aside class="VPSidebar.*?<\/aside>/s.exec(SITE_PAGES.get("/docs/index.html")!)!;
  const manual = readdirSync(join(PAGES, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md") && !/^(?:index\.md|adr\/\d)/.test(name))
    .map((name) => `/docs/${name.replace(/\.md$/, ".html")}`);
  assert.equal(linksIn(sidebar).map(withIndex).sort(), manual.sort());
});

test("the API reference has a section for everything that an entry point exports at run time", async () => {
  for (const library of LIBRARIES) {
    const html = SITE_PAGES.get(`/${apiPageOf(library).replace(/\.md$/, ".html")}`)!;
    const headings = [...html.matchAll(/<h3 .*?<\/h3>/gs)].map(([heading]) =>
      heading.replace(/<[^>]*>/g, " "),
    );
    const documented = new Set(headings.join(" ").match(/\w+/g));
    const names = Object.keys(await import(join(ROOT, library.file)));
    assert.ok(names.length > 0);
    assert.equal(
      names.filter((name) => !documented.has(name)),
      [],
      library.specifier,
    );
  }
});

test("text that looks like HTML, a template or an extension of Markdown stays text", async () => {
  for (const text of [
    "<KEY>",
    "{{x}}",
    "<script>1</script>",
    "host:smile:port",
    "ends with {.name}",
    "[[toc]]",
  ]) {
    const escaped = text.replaceAll("<", "&lt;").replaceAll(">", "&gt;");
    const html = await render(`# ${text}\n\n${text}\n\n| A |\n|---|\n| \`${text}\` |\n`);
    for (const place of [`>${escaped} <a`, `<p>${escaped}</p>`, `<code>${escaped}</code>`])
      assert.ok(html.includes(place), `${place} is not in ${html}`);
  }
});

test("the cells of a table with prose are labelled, and those of a table of numbers are not", async () => {
  const labelsOf = async (row: string): Promise<string[]> => {
    const html = await render(`| Name | The \`value\` |\n|---|---|\n${row}\n`);
    return [...html.matchAll(/data-label="(.*?)"/g)].map(([, label]) => label!);
  };
  assert.equal(await labelsOf("| `key` | The key. |"), ["Name", "The value"]);
  assert.equal(await labelsOf("| `key` | what is stored |"), ["Name", "The value"]);
  assert.equal(await labelsOf("| puts of one client | 1.5 ms |"), []);
});

test("only adjacent examples in different languages become tabs", async () => {
  const tabsOf = async (...languages: string[]): Promise<string[]> => {
    const blocks = languages.map((language) =>
      language === "prose" ? "Text" : `\`\`\`${language}\nx\n\`\`\``,
    );
    const html = await render(blocks.join("\n\n"));
    return [...html.matchAll(/>(\w+)<\/label>/g)].map(([, label]) => label!);
  };
  assert.equal(await tabsOf("ts", "python", "go", "console"), ["TypeScript", "Python", "Go"]);
  assert.equal(await tabsOf("c", "ts", "c", "ts"), ["C", "TypeScript", "C", "TypeScript"]);
  assert.equal(await tabsOf("ts", "prose", "go"), []);
  assert.equal(await tabsOf("ts", "ts"), []);
  assert.equal(await tabsOf("ts", "", "yaml"), []);
});
