import { linkTo } from "./address.js";
import { ask, sentenceOf } from "./api.js";
import { field, shown } from "./bytes.js";
import { button, byId, element } from "./elements.js";
import { counted } from "./words.js";

/** The search pauses after this many matches, until the user asks for more. */
const MATCHES_PER_RUN = 200;

/** Searches the names of keys, and shows the matches as they arrive. */
export class KeySearch {
  list = element("ul", { id: "matches", class: "keys" });
  status = element("small", { class: "wide", role: "status" });
  control = button("Stop", () => (this.running === undefined ? void this.run() : this.stop()));
  examined = 0;
  /** Writes the last report again. */
  repeatReport = () => {};
  /** @type {string | undefined} */
  cursor = undefined;
  /** @type {AbortController | undefined} */
  running = undefined;

  /** @param {string} prefix @param {string} contains */
  constructor(prefix, contains) {
    this.prefix = prefix;
    this.contains = contains;
    byId("results").replaceChildren(element("div", { class: "row" }, this.status, this.control), this.list);
  }

  stop() {
    this.running?.abort();
  }

  /** Continues at the cursor, or starts from the beginning if there is none. */
  async run() {
    this.running = new AbortController();
    const { signal } = this.running;
    if (this.cursor === undefined) {
      this.examined = 0;
      this.list.replaceChildren();
    }
    try {
      await this.fetchMatches(signal);
      if (this.cursor === undefined) this.report("Finished.", "Search again");
      else this.report("There may be more matches.", "Continue");
    } catch (error) {
      this.report(signal.aborted ? "Stopped." : sentenceOf(error), "Continue");
    }
    this.running = undefined;
  }

  /** @param {AbortSignal} signal */
  async fetchMatches(signal) {
    const { prefix, contains } = this;
    let limit = MATCHES_PER_RUN;
    do {
      this.report("Searching…", "Stop");
      const page = await ask(
        "search",
        { prefix, contains, withoutMarks: true, limit, cursor: this.cursor },
        { signal },
      );
      for (const entry of page.entries) {
        const key = field(entry, "key");
        const name = element("span", { class: "data" }, shown(key));
        this.list.append(element("li", {}, element("a", { href: linkTo(prefix, key, contains) }, name)));
      }
      limit -= page.entries.length;
      this.examined += page.examined;
      this.cursor = page.cursor;
    } while (this.cursor !== undefined && limit > 0);
  }

  /** @param {string} state @param {"Stop" | "Continue" | "Search again"} action */
  report(state, action) {
    this.repeatReport = () => this.report(state, action);
    const matches = counted(this.list.childElementCount, "match", "matches");
    // A screen reader announces the outcome, but not each step.
    this.status.ariaBusy = String(action === "Stop");
    this.status.textContent = `${matches} in ${counted(this.examined, "key")}. ${state}`;
    if (this.control.textContent !== action) this.control.textContent = action;
  }

  /** Takes the selected key out of the matches, after it has been deleted. */
  removeSelected() {
    this.list.querySelector("a[aria-current]")?.parentElement?.remove();
    this.repeatReport();
  }

  /** @param {string | undefined} key */
  markSelected(key) {
    const selected = linkTo(this.prefix, key, this.contains);
    for (const link of this.list.querySelectorAll("a"))
      link.ariaCurrent = link.getAttribute("href") === selected ? "true" : null;
  }
}
