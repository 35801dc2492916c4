import { ActivityEntry } from "./activity-entry.js";
import { ask, Refusal, sentenceOf } from "./api.js";
import { button, element } from "./elements.js";
import { withOffset } from "./words.js";

/** @typedef {{ prefix: string, since: string, user: string }} Filter */

const REVISIONS_SHOWN = 30;
/** The server's work per request is limited. The search pauses after this many requests, or after this time. */
const REQUESTS_MAX = 20;
const SEARCH_MS = 5_000;

/** The revisions that changed a prefix, newest first. New revisions appear on request, so that the list holds still. */
export class Activity {
  list = element("ol", { id: "revisions" });
  status = element("p", { class: "faint", role: "status" });
  newer = button("Show new changes", () => this.reload(), { class: "main", hidden: "" });
  older = button("Older changes", () => void this.loadOlder(), { hidden: "" });
  running = new AbortController();
  /** The newest revision that has been examined. It is undefined until the first response. @type {number | undefined} */
  newest = undefined;
  /** The revision at which older changes continue. @type {number | undefined} */
  next = undefined;

  /** @param {Filter} filter @param {import("./api.js").Rights} rights @param {HTMLElement} container */
  constructor(filter, rights, container) {
    this.container = container;
    this.filter = filter;
    this.rights = rights;
    container.replaceChildren(this.newer, this.list, this.status, this.older);
    this.reload();
  }

  stop() {
    this.running.abort();
  }

  reload() {
    if (this.container.contains(document.activeElement)) this.container.focus();
    this.stop();
    this.running = new AbortController();
    this.newest = undefined;
    this.next = undefined;
    this.newer.hidden = true;
    this.older.hidden = true;
    this.list.replaceChildren();
    void this.loadOlder();
  }

  /** @param {Record<string, number | undefined>} range @param {AbortSignal} signal */
  async fetchPage(range, signal) {
    const { prefix, since, user } = this.filter;
    if (!this.rights.mayReadSome(prefix))
      throw new Refusal("DENIED", "there are no keys here that you may read");
    return ask(
      "log",
      {
        prefix,
        since: withOffset(since.trim()) || undefined,
        user: user || undefined,
        withoutMarks: true,
        ...range,
      },
      { signal },
    );
  }

  async loadOlder() {
    if (this.list.ariaBusy === "true" && this.newest !== undefined) return;
    const { signal } = this.running;
    this.list.ariaBusy = "true";
    this.report("Loading…");
    try {
      const isCutOff = await this.fetchOlder(signal);
      this.report(this.endText(isCutOff));
      this.older.hidden = this.next === undefined;
    } catch (error) {
      if (signal.aborted) return;
      this.report(sentenceOf(error), "failure");
    }
    this.list.ariaBusy = "false";
  }

  /** Returns whether older changes may be missing. @param {AbortSignal} signal @returns {Promise<boolean>} */
  async fetchOlder(signal) {
    const pauseAtMs = performance.now() + SEARCH_MS;
    let limit = REVISIONS_SHOWN;
    for (let requests = 1; ; requests++) {
      const page = await this.fetchPage({ revision: this.next, limit }, signal);
      signal.throwIfAborted();
      this.newest ??= page.revision;
      this.next = page.next;
      for (const entry of page.entries)
        this.list.append(new ActivityEntry(entry, this.filter.prefix, this.rights, () => this.reload()).node);
      limit -= page.entries.length;
      const pauses = requests === REQUESTS_MAX || performance.now() >= pauseAtMs;
      if (page.next === undefined || limit === 0 || pauses) return page.cutOff;
    }
  }

  /** @param {boolean} isCutOff */
  endText(isCutOff) {
    const isEmpty = this.list.childElementCount === 0;
    if (this.next !== undefined) return isEmpty ? `No changes match after revision ${this.next}.` : "";
    const missing = isCutOff
      ? "Any older changes have been compacted, or have no recorded time and author."
      : "";
    return isEmpty ? `No changes match. ${missing}` : missing;
  }

  /** @param {string} text */
  report(text, style = "faint") {
    this.status.className = style;
    this.status.textContent = text;
  }

  /** Looks for new changes, and repeats a first request that has failed. @param {AbortSignal} signal */
  async refresh(signal) {
    if (this.list.ariaBusy === "true" || !this.newer.hidden) return;
    const after = this.newest;
    if (after === undefined) return this.loadOlder();
    let page = await this.fetchPage({ after, limit: 1 }, signal);
    const { revision } = page;
    while (page.entries.length === 0 && page.next !== undefined)
      page = await this.fetchPage({ after, limit: 1, revision: page.next }, signal);
    if (this.newest !== after) return;
    if (page.entries.length === 0) this.newest = revision;
    else if (this.list.childElementCount === 0) this.reload();
    else this.newer.hidden = false;
  }
}
