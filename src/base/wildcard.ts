/** A pattern element that consumes no character, and matches only after a slash. */
export const AFTER_SLASH = "after slash";

/**
 * Matches characters against a pattern with `*` and `?`. It backtracks only to the last star, whereas a regular
 * expression could take exponential time.
 */
export function matches(pattern: readonly string[], text: readonly string[]): boolean {
  let at = 0;
  let star: { readonly at: number; inText: number } | undefined;
  for (let inText = 0; inText < text.length;) {
    if (pattern[at] === "*") {
      at += 1;
      star = { at, inText };
    } else if (pattern[at] === AFTER_SLASH && text[inText - 1] === "/") {
      at += 1;
    } else if (pattern[at] === "?" || pattern[at] === text[inText]) {
      at += 1;
      inText += 1;
    } else {
      if (star === undefined) return false;
      star.inText += 1;
      at = star.at;
      inText = star.inText;
    }
  }
  return pattern.slice(at).every((rest) => rest === "*");
}
