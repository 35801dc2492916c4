/** Where the site's files are. A page has the same path on the site as its source has in the repository. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "../../tools/manifest.ts";

/** The output of every step, which git ignores. */
export const BUILD: string = join(ROOT, "site", "build");
/** The Markdown files and images that VitePress reads. */
export const PAGES: string = join(BUILD, "pages");
/** The finished site. */
export const HTML: string = join(BUILD, "html");

export const MANUAL_INDEX = "docs/README.md";
export const API_INDEX = "docs/reference/api.md";
export const API_FOLDER = "docs/reference/api";

/** The front matter of a page that shows a source file or a folder. */
export const LISTING_HEADER = "---\naside: false\nprev: false\nnext: false\n---\n\n";

export function readSource(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

/** Returns the page for a Markdown file. A README becomes its folder's index. */
export function pageOfMarkdown(path: string): string {
  return path.replace(/(?<=^|\/)README\.md$/, "index.md");
}

/** Leaves an unchanged file alone, so that the development server reloads only what was edited. */
export function writePage(page: string, content: string | Buffer): void {
  const file = join(PAGES, page);
  if (existsSync(file) && readFileSync(file).equals(Buffer.from(content))) return;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}

export function readPage(page: string): string {
  return readFileSync(join(PAGES, page), "utf8");
}
