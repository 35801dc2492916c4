import { Activity } from "./activity.js";
import { activityLink, currentAddress, documentLink, linkTo } from "./address.js";
import { ask, Refusal, Rights, sentenceOf } from "./api.js";
import { DeletionDialog } from "./deletion-dialog.js";
import { isDocumentPrefix } from "./document-dialog.js";
import { DocumentView } from "./document-view.js";
import { byId, clear, show } from "./elements.js";
import { forgetAge, refresh } from "./freshness.js";
import { drawLocks } from "./holders.js";
import { stateOf } from "./key-editor.js";
import { KeyList, levelLinks, levelOf } from "./key-list.js";
import { KeySearch } from "./key-search.js";
import { KeyView } from "./key-view.js";
import { drawLeases } from "./leases.js";
import { NameField } from "./name-field.js";

/* Shows what the address names, and keeps it current. */

/** Times to live run down without a change of any key. */
const REFRESH_MS = 5_000;
/** A server that hangs must not delay the next refresh, which is what notices it. */
const WATCH_MS = REFRESH_MS + 1_000;
/** The pause between two drawings is a multiple of the time that the last one took, within these limits. */
const PAUSE = { leastMs: 300, mostMs: REFRESH_MS, times: 5, afterFailedWaitMs: 1_000 };
const DISCARD = "Discard your unsaved changes?";

const searchField = new NameField(byId("search"), filterKeys);
const prefixField = new NameField(byId("prefix"), filterKeys);
const activityPrefix = new NameField(byId("activity-prefix"));
const activitySince = /** @type {HTMLSelectElement} */ (byId("activity-since"));
const activityTime = /** @type {HTMLInputElement} */ (byId("activity-time"));
const activityUser = new NameField(byId("activity-user"));
/** The views share this object, and each refresh updates it. */
const rights = new Rights({ names: [], unrestricted: false, rights: [] });
let running = new AbortController();
let shownView = "";
let list = new KeyList("", rights, redraw);
let view = new KeyView(undefined, rights, redraw);
/** @type {KeySearch | undefined} */
let keySearch;
/** @type {Activity | undefined} */
let activity;
/** @type {DocumentView | undefined} */
let documentView;

/** Switches to the view that the address names, and removes the data of any other. It needs no response from the server. */
function showAddress() {
  updateDocument();
  const { tab, lease, from } = currentAddress();
  for (const link of document.querySelectorAll("header nav a"))
    link.ariaCurrent =
      link.getAttribute("href") === `keys#${tab === "document" ? "keys" : tab}` ? "page" : null;
  byId("browser").hidden = tab !== "keys";
  byId("document").hidden = tab !== "document";
  byId("activity").hidden = tab !== "activity";
  byId("holders").hidden = tab !== "leases" && tab !== "locks";
  const wanted = JSON.stringify([tab, lease, from]);
  if (wanted !== shownView) {
    shownView = wanted;
    for (const id of ["holders", "entries", "pages"]) clear(id);
    if (!view.isEditing) clear("key");
    forgetAge();
  }
  updateSearch();
  updateActivity();
  if (tab === "keys") updateBrowser();
}

/** Opens or leaves a document, if the address asks for it. If the user keeps unsaved changes, the address goes back. */
function updateDocument() {
  const { tab, prefix } = currentAddress();
  const wanted = tab === "document" ? prefix : undefined;
  if (wanted === documentView?.prefix) return;
  if (documentView?.isEditing && !confirm(DISCARD))
    return history.replaceState(null, "", documentLink(documentView.prefix));
  documentView?.stop();
  documentView = wanted === undefined ? undefined : new DocumentView(wanted, rights, redraw);
  forgetAge();
}

/** Replaces the list and the selected key, if the address asks for different ones. */
function updateBrowser() {
  const { prefix, key, search } = currentAddress();
  prefixField.fill(prefix);
  searchField.fill(search);
  byId("prefix-activity").setAttribute("href", activityLink(prefix));
  byId("prefix-history").setAttribute("href", linkTo(prefix, prefix));
  byId("prefix-document").setAttribute("href", documentLink(prefix));
  if (list.prefix !== prefix && (key === undefined || key !== view.key)) forgetAge();
  if (list.prefix !== prefix) list = new KeyList(prefix, rights, redraw);
  show("levels", prefix, () => levelLinks(prefix));
  if (view.key !== key) {
    if (view.isEditing && !confirm(DISCARD)) history.replaceState(null, "", linkTo(prefix, view.key, search));
    else view = new KeyView(key, rights, redraw);
  }
  offerActions();
}

function offerActions() {
  const { prefix, search } = currentAddress();
  byId("create").hidden = !rights.mayWrite(undefined);
  // Next to search results, the button would seem to delete only the matches.
  byId("delete-prefix").hidden = prefix === "" || search !== "" || !rights.mayWrite(undefined);
  byId("prefix-document").hidden = !isDocumentPrefix(prefix) || !rights.mayReadSome(prefix);
  // The list does not have deleted keys, so this link is the way to them.
  const mayBeKey = prefix !== levelOf(prefix) || list.hasOwnHistory;
  byId("prefix-history").hidden = !mayBeKey || search !== "" || !rights.mayRead(prefix);
}

/** Ends the activity view, if the address asks for a different one. */
function updateActivity() {
  const { tab, prefix, since, user } = currentAddress();
  const filter = tab === "activity" ? { prefix, since, user } : undefined;
  if (activity !== undefined && JSON.stringify(filter) !== JSON.stringify(activity.filter)) {
    activity.stop();
    activity = undefined;
    byId("log").replaceChildren();
    forgetAge();
  }
  activityPrefix.fill(prefix);
  activityUser.fill(user);
  if (activityTime.value === since && since !== "") return;
  const isListed = [...activitySince.options].some(({ value }) => value === since);
  activitySince.value = isListed ? since : "";
  activityTime.value = isListed ? "" : since;
}

/** Starts or ends the search, if the address asks for a different one. */
function updateSearch() {
  const { prefix, key, search } = currentAddress();
  if (keySearch?.prefix !== prefix || keySearch.contains !== search) {
    keySearch?.stop();
    keySearch = search === "" ? undefined : new KeySearch(prefix, search);
    void keySearch?.run();
    // The list is not refreshed while it is hidden.
    if (keySearch !== undefined) clear("entries");
  }
  keySearch?.markSelected(key);
  byId("results").hidden = search === "";
  byId("listing").hidden = search !== "";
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
  const { tab, prefix, key, search, since, user } = currentAddress();
  const own = new Rights(await ask("whoami", {}, { signal }).catch(asRejection));
  signal.throwIfAborted();
  Object.assign(rights, own);
  byId("asked").textContent = rights.user === undefined ? "" : `User: ${rights.user}`;
  const later = () => sleep(byId("holders").hidden ? REFRESH_MS : 1_000);
  if (tab === "activity") {
    activity ??= new Activity({ prefix, since, user }, rights, byId("log"));
    return activity.refresh(signal).then(() => later);
  }
  if (documentView !== undefined) {
    await documentView.draw(signal);
    const { etag } = documentView.content;
    if (etag === undefined || documentView.isEditing || !rights.mayReadAll(prefix)) return later;
    const headers = { "if-none-match": etag };
    return () => ask("documents/", { prefix, waitMs: REFRESH_MS }, { headers, signal: whileWaiting(signal) });
  }
  if (tab !== "keys") return (tab === "leases" ? drawLeases : drawLocks)(rights, signal).then(() => later);
  offerActions();
  const revision = search === "" ? await list.draw(key, signal) : undefined;
  offerActions();
  await view.draw(signal);
  if (view.state?.modRevision === 0 && view.key === key) keySearch?.removeSelected();
  if (revision === undefined) return later;
  // Lock keys are not listed, but the selected key can be one.
  const asked = { prefix, withLocks: true, from: revision + 1, values: false, waitMs: REFRESH_MS };
  return () => ask("watch", asked, { signal: whileWaiting(signal) });
}

/** @param {AbortSignal} signal */
function whileWaiting(signal) {
  return AbortSignal.any([signal, AbortSignal.timeout(WATCH_MS)]);
}

/** @param {number} ms */
function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

async function follow() {
  running.abort();
  running = new AbortController();
  const { signal } = running;
  showAddress();
  while (!signal.aborted && !document.hidden) {
    const startedMs = performance.now();
    let pauseMs = REFRESH_MS / 2;
    try {
      const nextChange = await refresh(() => draw(signal), signal);
      byId("trouble").replaceChildren();
      const wantedMs = PAUSE.times * (performance.now() - startedMs);
      const restMs = Math.min(PAUSE.mostMs, Math.max(PAUSE.leastMs, wantedMs));
      const drawnMs = performance.now();
      // The next refresh reports the cause of a failed wait, and marks the data.
      await nextChange().catch(() => sleep(PAUSE.afterFailedWaitMs));
      pauseMs = drawnMs + restMs - performance.now();
    } catch (error) {
      if (!signal.aborted) byId("trouble").replaceChildren(sentenceOf(error));
      if (error instanceof Refusal && error.code === "REJECTED") return;
    }
    await sleep(pauseMs);
  }
}

function filterKeys() {
  const key = view.isEditing ? view.key : undefined;
  history.replaceState(null, "", linkTo(prefixField.bytes, key, searchField.bytes));
  void follow();
}

byId("prefix-row").after(prefixField.choice);
byId("search").after(searchField.choice);
byId("filters").append(activityPrefix.choice, activityUser.choice);
byId("filters").addEventListener("input", ({ target }) => {
  if (target === activitySince) activityTime.value = "";
  if (target === activityTime) activitySince.value = "";
  const since = activityTime.value || activitySince.value;
  const link = activityLink(activityPrefix.bytes, since, activityUser.bytes);
  history.replaceState(null, "", link);
  void follow();
});
byId("time-zone").textContent =
  `Times are in your time zone, ${Intl.DateTimeFormat().resolvedOptions().timeZone}. Lock keys are not listed.`;
byId("create").addEventListener("click", () => {
  if (!view.isEditing || confirm(DISCARD)) view.edit(stateOf(levelOf(currentAddress().prefix)));
});
byId("delete-prefix").addEventListener("click", () => {
  const { prefix } = currentAddress();
  if (prefix !== "") void new DeletionDialog(prefix, rights, redraw).open();
});
// Choosing a key moves the focus past the rest of the list, and Escape moves it back.
byId("browser").addEventListener("click", ({ target }) => {
  const link = target instanceof Element ? target.closest('a[href*="&key="]') : null;
  if (link === null) return;
  // The address stays the same, so no other event closes the form.
  if (link.ariaCurrent !== null && view.isEditing && confirm(DISCARD)) {
    view = new KeyView(view.key, rights, redraw);
    void follow();
  }
  byId("key").focus();
});
byId("key").addEventListener("keydown", (event) => {
  if (event.key !== "Escape" || view.isEditing) return;
  const selected = byId(keySearch === undefined ? "listing" : "results").querySelector("a[aria-current]");
  (selected instanceof HTMLElement ? selected : prefixField.input).focus();
});
addEventListener("hashchange", () => {
  for (const dialog of document.querySelectorAll("dialog")) dialog.requestClose();
  void follow();
});
addEventListener(
  "beforeunload",
  (event) => (view.isEditing || documentView?.isEditing) && event.preventDefault(),
);
// A browser has few connections for all its tabs.
document.addEventListener("visibilitychange", () => void follow());
void follow();
