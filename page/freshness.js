import { byId, element } from "./elements.js";
import { span } from "./words.js";

/*
 * Marks the page's data while it cannot be refreshed. Every view fetches and draws inside `refresh`, and lets its errors
 * pass. The body then has the class `stale`, which fades each element of the class `live`, and `#age` gives their age.
 */

/** A server that hangs fails only after a long timeout, so a refresh that takes this long marks the data too. */
const OVERDUE_MS = 4_000;

/** When the data on the screen was fetched. It is undefined if there is none. @type {number | undefined} */
let fetchedMs;
/** Runs while the data is marked. @type {ReturnType<typeof setInterval> | undefined} */
let ticker;

/**
 * Runs a function that fetches and draws data, and marks the old data if it fails or is overdue.
 *
 * @template Result
 * @param {() => Promise<Result>} draw
 * @param {AbortSignal} [signal]  aborted if another refresh replaces this one, which is no failure
 */
export async function refresh(draw, signal) {
  const overdue = setTimeout(markStale, OVERDUE_MS);
  try {
    const result = await draw();
    signal?.throwIfAborted();
    fetchedMs = Date.now();
    markFresh();
    return result;
  } catch (error) {
    if (!signal?.aborted) markStale();
    throw error;
  } finally {
    clearTimeout(overdue);
  }
}

/** Records that the data has been removed from the screen, so that the next view does not inherit its age. */
export function forgetAge() {
  fetchedMs = undefined;
  if (ticker !== undefined) drawAge();
}

function markStale() {
  document.body.classList.add("stale");
  ticker ??= setInterval(drawAge, 1_000);
  drawAge();
}

function markFresh() {
  document.body.classList.remove("stale");
  clearInterval(ticker);
  ticker = undefined;
  byId("age").replaceChildren();
}

function drawAge() {
  if (fetchedMs === undefined) return byId("age").replaceChildren("Nothing could be loaded yet.");
  const age = element("b", {}, `Last updated ${span(Date.now() - fetchedMs)} ago.`);
  byId("age").replaceChildren(age, " The data below may have changed since.");
}
