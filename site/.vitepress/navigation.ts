/** Derives the navigation from docs/README.md, which is the only list of the manual's pages. */
import { posix } from "node:path";
import type { DefaultTheme } from "vitepress";
import { LIBRARIES } from "../../tools/manifest.ts";
import { apiPageOf } from "../pages/api-index.ts";
import { API_INDEX, MANUAL_INDEX, pageOfMarkdown, readPage, readSource } from "../pages/paths.ts";

interface Section {
  readonly title: string;
  /** The paths of its pages, from the root of the repository. */
  readonly pages: string[];
}

/** Returns the manual's pages that a text links to. A link to a folder stands for its README. */
function pagesIn(text: string): string[] {
  return [...text.matchAll(/\]\(([\w./-]+)[#)]/g)]
    .map(([, link]) => posix.join("docs", link!))
    .filter((path) => path.startsWith("docs/"))
    .map((path) => (path.endsWith(".md") ? path : posix.join(path, "README.md")));
}

/** A section has the pages in its table's first column. Every other page joins the section named like its folder. */
function sectionsOf(index: string): Section[] {
  const [, ...parts] = index.split(/^## /m);
  const sections = parts.map((part) => ({
    title: part.slice(0, part.indexOf("\n")),
    pages: pagesIn(part.match(/^\|[^|]*/gm)?.join("\n") ?? ""),
  }));
  for (const page of pagesIn(index)) {
    if (sections.some(({ pages }) => pages.includes(page))) continue;
    const section = sections.find(({ title }) => page.startsWith(`docs/${title.toLowerCase()}/`));
    if (section === undefined) throw new Error(`${MANUAL_INDEX} has no section for ${page}`);
    section.pages.push(page);
  }
  return sections;
}

function linkTo(path: string): string {
  return `/${pageOfMarkdown(path)}`;
}

/** Labels a page with its first heading. The theme reads a label as HTML. */
function itemOf(path: string): DefaultTheme.SidebarItem {
  const [, heading] = /^# (.*)/m.exec(readPage(pageOfMarkdown(path)))!;
  const item = { text: heading!.replaceAll("`", "").replaceAll("<", "&lt;"), link: linkTo(path) };
  if (path !== API_INDEX) return item;
  const items = LIBRARIES.map((library) => ({ text: library.specifier, link: linkTo(apiPageOf(library)) }));
  return { ...item, collapsed: true, items };
}

const SECTIONS = sectionsOf(readSource(MANUAL_INDEX));

export const SIDEBAR: DefaultTheme.SidebarItem[] = SECTIONS.map(({ title, pages }, at) => ({
  text: title,
  collapsed: at > 0,
  items: pages.map(itemOf),
}));

export const TOP_BAR: DefaultTheme.NavItem[] = [
  { text: "Manual", link: linkTo(MANUAL_INDEX) },
  { text: "API", link: linkTo(API_INDEX) },
  { text: "Changelog", link: linkTo("CHANGELOG.md") },
];
