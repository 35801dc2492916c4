/* Compares the whitespace of two JSON documents, and carries it over from one to the other. */

/** Beyond so many tokens that differ, two documents count as unrelated. */
const EDITS_MAX = 1_000;
/** Whitespace, followed by a string, a punctuation mark, or a number or literal. */
const SPACED_TOKEN = /(\s*)("[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s[\]{},:"]+)/gy;

/**
 * @typedef {object} Token
 * @property {string} text
 * @property {string} space  the whitespace before the token
 * @property {string} place  the kind of gap that this whitespace fills, such as the one after a comma in an array
 */

/**
 * Returns JSON with the whitespace of another document. Unchanged parts keep their bytes, and a new part is spaced like
 * the nearest part of its kind.
 * @param {string} text  valid JSON
 * @param {string} model  valid JSON
 */
export function inLayoutOf(text, model) {
  const modelTokens = tokensOf(model);
  const spaces = new Map(modelTokens.toReversed().map(({ place, space }) => [place, space]));
  const usualSpace = spaces.get("{ after :") ?? spaces.get("[ after ,") ?? "";
  let result = "";
  for (const [old, token] of aligned(modelTokens, tokensOf(text))) {
    if (old !== undefined) spaces.set(old.place, old.space);
    if (token === undefined) continue;
    result += (spaces.get(token.place) ?? (/after [,:]/.test(token.place) ? usualSpace : "")) + token.text;
  }
  return result + endOf(model);
}

/** Whether the parts that two valid documents share are spaced differently. @param {string} before @param {string} after */
export function differInLayout(before, after) {
  const pairs = aligned(tokensOf(before), tokensOf(after));
  const isRespaced = pairs.some(([old, token], at) => {
    const followsSharedToken = pairs[at - 1]?.every(Boolean) ?? true;
    return followsSharedToken && old !== undefined && token !== undefined && old.space !== token.space;
  });
  return isRespaced || endOf(before) !== endOf(after);
}

/** @param {string} text */
function endOf(text) {
  return text.slice(text.trimEnd().length);
}

/** @param {string} json @returns {Token[]} */
function tokensOf(json) {
  /** @type {Token[]} */
  const tokens = [];
  const brackets = [];
  for (const [, space = "", text = ""] of json.matchAll(SPACED_TOKEN)) {
    tokens.push({ text, space, place: `${brackets.at(-1) ?? ""} ${gapBetween(tokens.at(-1)?.text, text)}` });
    if (text === "{" || text === "[") brackets.push(text);
    if (text === "}" || text === "]") brackets.pop();
  }
  return tokens;
}

/** @param {string | undefined} previous @param {string} next */
function gapBetween(previous, next) {
  if (previous === undefined) return "start";
  if (previous === "{" || previous === "[") return next === "}" || next === "]" ? "empty" : "first";
  return previous === "," || previous === ":" ? `after ${previous}` : `before ${next}`;
}

/**
 * Pairs the tokens that two documents share. A token that only one of them has is paired with undefined.
 * @param {Token[]} before @param {Token[]} after @returns {[Token | undefined, Token | undefined][]}
 */
function aligned(before, after) {
  const texts = (/** @type {Token[]} */ tokens) => tokens.map(({ text }) => text);
  const { diffArrays } = /** @type {{ Diff: typeof import("diff") }} */ (/** @type {unknown} */ (globalThis))
    .Diff;
  const runs = diffArrays(texts(before), texts(after), { maxEditLength: EDITS_MAX }) ?? [
    { count: before.length, added: false, removed: true },
    { count: after.length, added: true, removed: false },
  ];
  const olds = before.values();
  const news = after.values();
  return runs.flatMap(({ count, added, removed }) =>
    Array.from({ length: count }, () => [
      added ? undefined : olds.next().value,
      removed ? undefined : news.next().value,
    ]),
  );
}
