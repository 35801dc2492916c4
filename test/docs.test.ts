/** What the docs point to is there. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { headlinePages, recordedFigures } from "../bench/headlines/pages.ts";
import { headlinesOf } from "../bench/headlines/rows.ts";
import { LIBRARIES } from "../tools/manifest.ts";
import { ROOT } from "./support/child-programs.ts";
import { brokenLinks } from "./support/markdown-links.ts";
import { filesUnder } from "./support/source-files.ts";

const RAFT_CHECKLIST = "test/raft/checklist.md";

const PAGES: readonly string[] = [
  ...["README.md", "CHANGELOG.md", "bench/README.md", "examples/README.md", "test/support/README.md"],
  ...["bench/interface-figures.md", "bench/store-figures.md", "bench/toolkit-figures.md"],
  ...["CONTRIBUTING.md", "SECURITY.md"],
  RAFT_CHECKLIST,
  "test/system/clients/specification.md",
  "test/oncrpc/wire/README.md",
  "test/system/clients/server-specification/README.md",
  ...readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name}`),
];

test("links in the docs lead to files and headings that are there", () => {
  assert.equal(brokenLinks(ROOT, PAGES), []);
});

test("the source files and tests that the manual names are there", () => {
  const named = PAGES.filter((page) => page.startsWith("docs/") || page === RAFT_CHECKLIST).flatMap(
    (page) => readFileSync(join(ROOT, page), "utf8").match(/(?<=`)(?:src|test)\/[\w./-]+(?=`)/g) ?? [],
  );
  assert.ok(named.length > 20);
  assert.equal(
    named.filter((path) => !existsSync(join(ROOT, path))),
    [],
  );
});

test("the index lists every page of the manual", () => {
  const index = readFileSync(join(ROOT, "docs/README.md"), "utf8");
  const pages = PAGES.filter((page) => /^docs\/(?!adr\/|README)/.test(page));
  assert.equal(
    pages.filter((page) => !index.includes(`](${page.slice("docs/".length)})`)),
    [],
  );
});

test("the index of the design decisions lists every ADR once", () => {
  const index = readFileSync(join(ROOT, "docs/adr/README.md"), "utf8");
  const listed = [...index.matchAll(/^- \[\d+\. .*?\]\(([^)]+)\)/gm)].map(([, name]) => name);
  const records = readdirSync(join(ROOT, "docs/adr")).filter((name) => name !== "README.md");
  assert.equal(listed.sort(), records.sort());
});

test("the pages that messages and comments name exist", () => {
  const named = filesUnder("src").flatMap(({ text }) => text.match(/\bdocs\/[\w/-]+\.md/g) ?? []);
  assert.ok(named.length > 20);
  assert.equal(
    named.filter((page) => !PAGES.includes(page)),
    [],
  );
});

test("what messages and alerts quote of the troubleshooting page is in one of its headings", () => {
  const headings = readFileSync(join(ROOT, "docs/operations/troubleshooting.md"), "utf8")
    .match(/^## .*/gm)!
    .join("\n")
    .toLowerCase();
  const texts = [
    ...filesUnder("src").map(({ text }) => text),
    readFileSync(join(ROOT, "ops/prometheus-rules.yaml"), "utf8"),
  ];
  const quoted = texts.flatMap(
    (text) => text.match(/(?<=")[^"\n]+(?=" in docs\/operations\/troubleshooting)/g) ?? [],
  );
  assert.ok(quoted.length > 5);
  assert.equal(
    quoted.filter((words) => !headings.includes(words.toLowerCase())),
    [],
  );
});

test("the API page has a row for every entry point", () => {
  const page = readFileSync(join(ROOT, "docs/reference/api.md"), "utf8");
  assert.equal(
    [...page.matchAll(/^\| `(.*?)` \|/gm)].map(([, specifier]) => specifier).sort(),
    LIBRARIES.map(({ specifier }) => specifier).sort(),
  );
});

test("the headline table and the README's chart show the recorded figures: npm run record", () => {
  for (const [path, contents] of Object.entries(headlinePages(ROOT)))
    assert.is(readFileSync(join(ROOT, path), "utf8"), contents);
});

test("the README's chart has at most twelve rows, and among them every clear win of etcd", () => {
  const groups = headlinesOf(recordedFigures(ROOT));
  assert.ok(groups.flatMap(({ rows }) => rows).filter(({ isInChart }) => isInChart).length <= 12);
  const clearWins = groups.flatMap(({ isHigherBetter, rows }) => {
    const lead = (ratio: number) => (isHigherBetter ? 1 / ratio : ratio);
    return rows.filter(
      ({ ratio, roundRatios }) => lead(ratio) >= 1.5 && roundRatios.every((one) => lead(one) > 1),
    );
  });
  assert.ok(clearWins.length > 0);
  assert.equal(
    clearWins.filter(({ isInChart }) => !isInChart),
    [],
  );
});

test.run();
