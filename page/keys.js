import { ask, Rights, sentenceOf, unless } from "./api.js";
import { decoded, shown, typed } from "./bytes.js";
import { byId } from "./elements.js";
import { drawLeases, drawLocks } from "./holders.js";
import { KeyList, levelOf, linkTo } from "./key-list.js";
import { KeyView } from "./key-view.js";

/* Shows what the address names, and keeps it current. */

/** Times to live run down without a change of any key. */
const REFRESH_MS = 5_000;
/** Between two drawings there is at least this, and some times what the last one took. */
const PAUSE = { leastMs: 300, times: 5 };

const search = /** @type {HTMLInputElement} */ (byId("prefix"));
let running = new AbortController();
/** @type {Rights | undefined} */
let rights;
/** @type {KeyList | undefined} */
let list;
/** @type {KeyView | undefined} */
let view;

function place() {
  const [tab = "", query = ""] = location.hash.slice(1).split("?");
  const given = new Map(
    query.split("&").map((part) => [part.split("=")[0], decoded(part.split("=")[1] ?? "")]),
  );
  return {
    tab: tab === "leases" || tab === "locks" ? tab : "keys",
    prefix: given.get("prefix") ?? "",
    key: given.get("key") || undefined,
  };
}

/** @param {string} [written]  a key to go to */
function redraw(written) {
  const { prefix, key } = place();
  if (written !== undefined && written !== key)
    location.hash = linkTo(written.startsWith(prefix) ? prefix : levelOf(written), written);
  else void follow();
}

/** @param {AbortSignal} signal @returns {Promise<() => Promise<unknown>>} what waits for the next change */
async function draw(signal) {
  const { tab, prefix, key } = place();
  for (const link of document.querySelectorAll("header nav a"))
    link.ariaCurrent = link.getAttribute("href") === `keys#${tab}` ? "page" : null;
  const own = new Rights(await ask("whoami", {}, { signal }));
  signal.throwIfAborted();
  rights = Object.assign(rights ?? own, own);
  byId("asked").textContent = rights.user === undefined ? "" : `as ${rights.user}`;
  byId("browser").hidden = tab !== "keys";
  byId("holders").hidden = tab === "keys";
  byId("create").hidden = !rights.mayWrite(undefined);
  const later = () => new Promise((resolve) => setTimeout(resolve, tab === "keys" ? REFRESH_MS : 1_000));
  if (tab !== "keys")
    return (tab === "leases" ? drawLeases(signal) : drawLocks(rights, signal)).then(() => later);
  if (document.activeElement !== search) search.value = shown(prefix);
  if (list?.prefix !== prefix) list = new KeyList(prefix, rights, redraw);
  if (view?.isEditing && view.key !== key && !confirm("Discard what you typed?"))
    history.replaceState(null, "", linkTo(prefix, view.key));
  else if (view?.key !== key) view = undefined;
  view ??= new KeyView(key, rights, redraw);
  const revision = await list.draw(key, signal);
  await view.draw(signal);
  if (revision === undefined) return later;
  const asked = { prefix, from: revision + 1, values: false, waitMs: REFRESH_MS };
  return () => ask("watch", asked, { signal }).catch(unless("COMPACTED", "TOO_LARGE"));
}

async function follow() {
  running.abort();
  running = new AbortController();
  const { signal } = running;
  while (!signal.aborted && !document.hidden) {
    const startedMs = performance.now();
    let pauseMs = REFRESH_MS / 2;
    try {
      const nextChange = await draw(signal);
      byId("trouble").replaceChildren();
      const restMs = Math.max(PAUSE.leastMs, PAUSE.times * (performance.now() - startedMs));
      const drawnMs = performance.now();
      await nextChange();
      pauseMs = drawnMs + restMs - performance.now();
    } catch (error) {
      if (!signal.aborted) byId("trouble").replaceChildren(sentenceOf(error));
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

search.addEventListener("input", () => {
  history.replaceState(null, "", linkTo(typed(search.value), view?.isEditing ? view.key : undefined));
  void follow();
});
byId("create").addEventListener("click", () => {
  if (view?.isEditing !== true)
    view?.edit({ key: levelOf(place().prefix), value: "", modRevision: 0, expires: false });
});
addEventListener("hashchange", () => void follow());
addEventListener("beforeunload", (event) => view?.isEditing && event.preventDefault());
// A browser has few connections for all its tabs.
document.addEventListener("visibilitychange", () => void follow());
void follow();
