import { Activity } from "./activity.js";
import { activityLink, currentAddress, linkTo } from "./address.js";
import { ask, Refusal, Rights, sentenceOf, unless } from "./api.js";
import { shown, typed } from "./bytes.js";
import { DeletionDialog } from "./deletion-dialog.js";
import { byId, show } from "./elements.js";
import { drawLeases, drawLocks } from "./holders.js";
import { stateOf } from "./key-editor.js";
import { KeyList, levelOf } from "./key-list.js";
import { KeySearch } from "./key-search.js";
import { KeyView } from "./key-view.js";

/* Shows what the address names, and keeps it current. */

/** Times to live run down without a change of any key. */
const REFRESH_MS = 5_000;
/** The pause between two drawings is a multiple of the time that the last one took, within these limits. */
const PAUSE = { leastMs: 300, mostMs: REFRESH_MS, times: 5 };

const searchInput = /** @type {HTMLInputElement} */ (byId("search"));
const prefixInput = /** @type {HTMLInputElement} */ (byId("prefix"));
const activityPrefix = /** @type {HTMLInputElement} */ (byId("activity-prefix"));
const activitySince = /** @type {HTMLSelectElement} */ (byId("activity-since"));
const activityTime = /** @type {HTMLInputElement} */ (byId("activity-time"));
const activityUser = /** @type {HTMLInputElement} */ (byId("activity-user"));
let running = new AbortController();
/** @type {Rights | undefined} */
let rights;
/** @type {KeyList | undefined} */
let list;
/** @type {KeyView | undefined} */
let view;
/** @type {KeySearch | undefined} */
let keySearch;
/** @type {Activity | undefined} */
let activity;

/** Starts or ends the activity view, if the address asks for a different one. @param {Rights} rights */
function updateActivity(rights) {
  const { tab, prefix, since, user } = currentAddress();
  const filter = tab === "activity" ? { prefix, since, user } : undefined;
  if (JSON.stringify(filter) === JSON.stringify(activity?.filter)) return;
  activity?.stop();
  activity = filter && new Activity(filter, rights);
  fill(activityPrefix, prefix);
  fill(activityUser, user);
  const isListed = [...activitySince.options].some(({ value }) => value === since);
  activitySince.value = isListed ? since : "";
  if (activityTime.value !== since) activityTime.value = isListed ? "" : since;
}

/** Starts or ends the search, if the address asks for a different one. */
function updateSearch() {
  const { prefix, key, search } = currentAddress();
  if (keySearch?.prefix !== prefix || keySearch.contains !== search) {
    keySearch?.stop();
    keySearch = search === "" ? undefined : new KeySearch(prefix, search);
    void keySearch?.run();
  }
  keySearch?.markSelected(key);
  byId("results").hidden = search === "";
  byId("listing").hidden = search !== "";
}

/** Leaves the input alone if it already means these bytes. @param {HTMLInputElement} input @param {string} bytes */
function fill(input, bytes) {
  if (typed(input.value) !== bytes) input.value = shown(bytes);
}

/** @param {string} [written]  a key to go to */
function redraw(written) {
  const { prefix, key } = currentAddress();
  if (written !== undefined && written !== key)
    location.hash = linkTo(written.startsWith(prefix) ? prefix : levelOf(written), written);
  else void follow();
}

/** Every user may call `whoami`, so a denial concerns the certificate, and a retry would only be logged. @param {unknown} error */
function asRejection(error) {
  throw error instanceof Refusal && error.code === "DENIED" ? new Refusal("REJECTED", error.message) : error;
}

/** @param {AbortSignal} signal @returns {Promise<() => Promise<unknown>>} what waits for the next change */
async function draw(signal) {
  const { tab, prefix, key, search } = currentAddress();
  for (const link of document.querySelectorAll("header nav a"))
    link.ariaCurrent = link.getAttribute("href") === `keys#${tab}` ? "page" : null;
  fill(prefixInput, prefix);
  fill(searchInput, search);
  updateSearch();
  if (view !== undefined && view.key !== key && !view.isEditing) view = new KeyView(key, view.rights, redraw);
  const own = new Rights(await ask("whoami", {}, { signal }).catch(asRejection));
  signal.throwIfAborted();
  rights = Object.assign(rights ?? own, own);
  byId("asked").textContent = rights.user === undefined ? "" : `User: ${rights.user}`;
  byId("browser").hidden = tab !== "keys";
  byId("activity").hidden = tab !== "activity";
  byId("holders").hidden = tab !== "leases" && tab !== "locks";
  byId("create").hidden = !rights.mayWrite(undefined);
  const later = () =>
    new Promise((resolve) => setTimeout(resolve, byId("holders").hidden ? REFRESH_MS : 1_000));
  updateActivity(rights);
  if (activity !== undefined) return activity.refresh(signal).then(() => later);
  if (tab !== "keys") return (tab === "leases" ? drawLeases : drawLocks)(rights, signal).then(() => later);
  byId("prefix-activity").setAttribute("href", activityLink(prefix));
  // Next to search results, the button would seem to delete only the matches.
  byId("delete-prefix").hidden = prefix === "" || search !== "" || !rights.mayWrite(undefined);
  if (list?.prefix !== prefix) list = new KeyList(prefix, rights, redraw);
  show("levels", prefix, list.levels.bind(list));
  if (view?.isEditing && view.key !== key && !confirm("Discard your unsaved changes?"))
    history.replaceState(null, "", linkTo(prefix, view.key, search));
  else if (view?.key !== key) view = undefined;
  view ??= new KeyView(key, rights, redraw);
  const revision = search === "" ? await list.draw(key, signal) : undefined;
  await view.draw(signal);
  if (revision === undefined) return later;
  // Lock keys are not listed, but the selected key can be one.
  const asked = { prefix, withLocks: true, from: revision + 1, values: false, waitMs: REFRESH_MS };
  return () => ask("watch", asked, { signal }).catch(unless("COMPACTED", "TOO_LARGE", "DENIED"));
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
      const wantedMs = PAUSE.times * (performance.now() - startedMs);
      const restMs = Math.min(PAUSE.mostMs, Math.max(PAUSE.leastMs, wantedMs));
      const drawnMs = performance.now();
      await nextChange();
      pauseMs = drawnMs + restMs - performance.now();
    } catch (error) {
      if (!signal.aborted) byId("trouble").replaceChildren(sentenceOf(error));
      if (error instanceof Refusal && error.code === "REJECTED") return;
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

for (const input of [prefixInput, searchInput]) {
  input.addEventListener("input", () => {
    const key = view?.isEditing ? view.key : undefined;
    history.replaceState(null, "", linkTo(typed(prefixInput.value), key, typed(searchInput.value)));
    void follow();
  });
}
byId("filters").addEventListener("input", ({ target }) => {
  if (target === activitySince) activityTime.value = "";
  if (target === activityTime) activitySince.value = "";
  const since = activityTime.value || activitySince.value;
  const link = activityLink(typed(activityPrefix.value), since, typed(activityUser.value));
  history.replaceState(null, "", link);
  void follow();
});
byId("time-zone").textContent =
  `Times are in your time zone, ${Intl.DateTimeFormat().resolvedOptions().timeZone}. Lock keys are not listed.`;
byId("create").addEventListener("click", () => view?.edit(stateOf(levelOf(currentAddress().prefix))));
byId("delete-prefix").addEventListener("click", () => {
  const { prefix } = currentAddress();
  if (rights !== undefined && prefix !== "") void new DeletionDialog(prefix, rights, redraw).open();
});
// Choosing a key moves the focus past the rest of the list, and Escape moves it back.
byId("browser").addEventListener("click", ({ target }) => {
  if (target instanceof Element && target.closest('a[href*="&key="]')) byId("key").focus();
});
byId("key").addEventListener("keydown", (event) => {
  if (event.key !== "Escape" || view?.isEditing) return;
  const selected = byId(keySearch === undefined ? "listing" : "results").querySelector("a[aria-current]");
  (selected instanceof HTMLElement ? selected : prefixInput).focus();
});
addEventListener("hashchange", () => void follow());
addEventListener("beforeunload", (event) => view?.isEditing && event.preventDefault());
// A browser has few connections for all its tabs.
document.addEventListener("visibilitychange", () => void follow());
void follow();
