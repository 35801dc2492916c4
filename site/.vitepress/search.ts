/**
 * The search, which runs in the browser on an index of the pages' sections.
 *
 * VitePress sends the source text of the `miniSearch` functions to the browser, so they cannot refer to anything outside
 * themselves.
 */
import type { DefaultTheme } from "vitepress";
import { LISTING_HEADER } from "../pages/paths.ts";

/**
 * Splits at everything but letters, digits and underscores, so that a name such as KV_NO_SPACE stays whole. A flag stays
 * whole too. The text also gets a flag's words, so that "heartbeat" finds `--heartbeat-ms`.
 *
 * @param field  the part of a section that is being indexed, or undefined for a query
 */
function tokenize(text: string, field?: string): string[] {
  const terms = text.replace(/&#?\w+;/g, " ").match(/(?<![\w-])--[a-z][a-z\d-]*|[\p{L}\p{N}_]+/giu) ?? [];
  if (field === undefined || field === "flags") return terms;
  return terms.flatMap((term) => (term.startsWith("--") ? [term, ...term.match(/[^-]+/g)!] : term));
}

/** Drops filler words and common endings, so that "the certificate expired" finds "certificates expire". */
function processTerm(term: string): string | null {
  const word = term.toLowerCase();
  if (/^(?:a|an|the|i|my|how|do|to|of|is|are)$/.test(word)) return null;
  return word.replace(/(?<=^[a-z]{3,})(?:ing|ed|es|e|(?<!s)s)$/, "");
}

/**
 * Adds the field `flags`: the flags that a section defines, each at the start of a table row. As part of the text, a single
 * mention in a long table would rank below every example that uses the flag.
 */
function extractField(section: Record<string, string>, field: string): string {
  if (field !== "flags") return section[field]!;
  // VitePress has removed the tags. The line breaks after `</td>`, `</tr>` and `<tr>` remain.
  return section["text"]!.match(/(?<=\n\n\n)--[\w-]+/g)?.join(" ") ?? "";
}

/** Allows one typing error in a long word. In a short word, one letter makes another word: lock, lost, list. */
function fuzzy(term: string): number {
  return term.length > 5 ? 1 : 0;
}

/** Most readers search for a task, so pages that show how to do one come first, and background comes last. */
function boostDocument(id: string): number {
  if (/^\/docs\/(?:guides|operations)\//.test(id)) return 2;
  if (id.startsWith("/docs/toolkit/")) return 1.5;
  if (id.startsWith("/docs/reference/api/")) return 0.5;
  if (id.startsWith("/docs/reference/")) return 1;
  return 0.4;
}

/** VitePress passes all of these to MiniSearch, although its type does not list `fields`. */
const INDEX_OPTIONS = { fields: ["title", "titles", "text", "flags"], extractField, tokenize, processTerm };

export const SEARCH: DefaultTheme.LocalSearchOptions = {
  // Source files and folders are not searched.
  _render: (source, env, md) => (source.startsWith(LISTING_HEADER) ? "" : md.renderAsync(source, env)),
  miniSearch: {
    options: INDEX_OPTIONS,
    // `title` is a section's heading, and `titles` are the headings above it, which say what the page is about.
    searchOptions: { fuzzy, boostDocument, boost: { title: 4, titles: 3, text: 2, flags: 20 } },
  },
};
