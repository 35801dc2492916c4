/**
 * The search, which runs in the browser on an index of the pages' sections.
 *
 * VitePress sends the source text of the `miniSearch` functions to the browser, so they cannot refer to anything outside
 * themselves.
 */
import type { DefaultTheme } from "vitepress";
import { LISTING_HEADER } from "../pages/paths.ts";

/** Splits at everything but letters, digits and underscores, so that a name such as KV_NO_SPACE stays whole. */
function tokenize(text: string): string[] {
  return text.replace(/&#?\w+;/g, " ").match(/[\p{L}\p{N}_]+/gu) ?? [];
}

/** Drops filler words and common endings, so that "the certificate expired" finds "certificates expire". */
function processTerm(term: string): string | null {
  const word = term.toLowerCase();
  if (/^(?:a|an|the|i|my|how|do|to|of|is|are)$/.test(word)) return null;
  return word.replace(/(?<=^[a-z]{3,})(?:ing|ed|es|e|(?<!s)s)$/, "");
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

export const SEARCH: DefaultTheme.LocalSearchOptions = {
  // Source files and folders are not searched.
  _render: (source, env, md) => (source.startsWith(LISTING_HEADER) ? "" : md.renderAsync(source, env)),
  miniSearch: {
    options: { tokenize, processTerm },
    // `title` is a section's heading, and `titles` are the headings above it, which say what the page is about.
    searchOptions: { fuzzy, boostDocument, boost: { title: 4, titles: 3, text: 2 } },
  },
};
