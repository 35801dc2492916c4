import { documentLink, linkTo } from "./address.js";
import { ask, isUncertain, newIdempotencyKey, Refusal, sentenceOf } from "./api.js";
import { field, shown } from "./bytes.js";
import { isDocumentPrefix } from "./document-dialog.js";
import { button, element } from "./elements.js";
import { levelOf } from "./key-list.js";
import { counted } from "./words.js";

const KEYS_LISTED = 5;
/** @type {Record<string, string>} */
const SKIP_REASONS = {
  lock: "Skipped, because they belong to a lock",
  lease: "Skipped, because the old or the new value has a time to live",
  unknownExpiry: "Skipped, because it is not known whether they had a time to live",
};

/** Shows what undoing a revision would do, and asks for confirmation. The server decides what is safe. */
export class UndoDialog {
  dialog = element("dialog", { class: "card", "aria-labelledby": "undo-title" });
  status = element("p", { role: "status" }, "Checking for later changes…");
  plan = element("div", { class: "stack" });
  failure = element("p", { class: "failure", role: "alert" });
  nextSteps = element("p", {});
  cancel = button("Cancel", () => this.dialog.close(), { autofocus: "" });
  confirm = button("Undo", () => void this.undo(), { class: "main", hidden: "" });
  /** All attempts use one key, so that repeating an undo with an unknown outcome applies it once. */
  idempotencyKey = newIdempotencyKey();
  mayHaveWritten = false;
  hadUnknownOutcome = false;
  /** Identifies the plan that the user saw. The server refuses to apply any other. */
  planId = "";

  /** @param {number} revision @param {string} prefix @param {() => void} onUndone */
  constructor(revision, prefix, onUndone) {
    // The dialog warns of unreadable keys before the user confirms.
    this.query = { revision, prefix, readableOnly: "true" };
    this.dialog.append(
      element("h2", { id: "undo-title" }, `Undo revision ${revision}`),
      this.status,
      this.plan,
      this.failure,
      this.nextSteps,
      element("div", { class: "row" }, this.cancel, this.confirm),
    );
    this.dialog.addEventListener("close", () => {
      this.dialog.remove();
      if (this.mayHaveWritten) onUndone();
    });
  }

  async open() {
    document.body.append(this.dialog);
    this.dialog.showModal();
    try {
      const plan = await ask("undo", this.query);
      this.planId = plan.planId;
      this.showPlan(plan);
      this.confirm.hidden = plan.restored.length + plan.deleted.length === 0;
      this.status.textContent = this.confirm.hidden
        ? "There is nothing to undo."
        : "The undo is one transaction, which adds a new revision.";
    } catch (error) {
      this.status.textContent = isUnavailable(error)
        ? "The revision could not be checked."
        : "This revision cannot be undone.";
      this.showFailure(error);
    }
  }

  async undo() {
    this.cancel.textContent = "Close";
    this.cancel.focus();
    this.confirm.hidden = true;
    this.failure.textContent = "";
    this.status.textContent = "Undoing…";
    this.mayHaveWritten = true;
    try {
      const headers = { "idempotency-key": this.idempotencyKey };
      const query = { ...this.query, planId: this.planId };
      const { revision } = await ask("undo", query, { method: "POST", headers });
      this.status.textContent = `Revision ${this.query.revision} was undone by revision ${revision}.`;
    } catch (error) {
      this.hadUnknownOutcome ||= isUncertain(error);
      if (isUncertain(error)) this.status.textContent = "It is safe to choose Undo again.";
      else if (this.hadUnknownOutcome) this.status.textContent = "An earlier attempt may have been applied.";
      else this.status.textContent = "Nothing was changed.";
      this.showFailure(error);
      this.confirm.hidden = !isUncertain(error);
    }
  }

  /** Shows an error, and what to do about a key that has changed again. @param {unknown} error */
  showFailure(error) {
    this.failure.textContent = sentenceOf(error);
    const key = error instanceof Refusal && error.code === "CONFLICT" ? field(error.fields, "key") : "";
    if (key === "") return;
    const link = element("a", { class: "data", href: linkTo(levelOf(key), key) }, shown(key));
    const prefix = isDocumentPrefix(this.query.prefix) ? this.query.prefix : levelOf(key);
    this.nextSteps.replaceChildren("Open ", link, " to restore a version from its history.");
    if (prefix !== "")
      this.nextSteps.append(
        " To discard all later changes too, open the history of ",
        element("a", { class: "data", href: documentLink(prefix) }, shown(prefix)),
        `, and roll back to the revision before ${this.query.revision}.`,
      );
    for (const next of this.nextSteps.querySelectorAll("a"))
      next.addEventListener("click", () => this.dialog.close());
  }

  /** @param {{ restored: any[], deleted: any[], skipped: any[], otherKeys: number, mayHaveHiddenKeys: boolean }} plan */
  showPlan({ restored, deleted, skipped, otherKeys, mayHaveHiddenKeys }) {
    this.listKeys("Restored to their previous values", restored);
    this.listKeys("Deleted, because this revision created them", deleted);
    for (const [code, text] of Object.entries(SKIP_REASONS))
      this.listKeys(
        text,
        skipped.filter(({ reason }) => reason === code),
      );
    if (otherKeys > 0)
      this.warn(
        `This is a partial undo: the revision also changed ${counted(otherKeys, "key")} outside this prefix.`,
      );
    if (mayHaveHiddenKeys)
      this.warn(
        "The undo covers only the keys above. The revision may also have changed keys that you may not read.",
      );
  }

  /** @param {string} text */
  warn(text) {
    this.plan.append(element("p", { class: "warning" }, text));
  }

  /** @param {string} title @param {any[]} entries */
  listKeys(title, entries) {
    if (entries.length === 0) return;
    const items = entries
      .slice(0, KEYS_LISTED)
      .map((entry) => element("li", { class: "data" }, shown(field(entry, "key"))));
    if (entries.length > KEYS_LISTED)
      items.push(element("li", {}, `and ${counted(entries.length - KEYS_LISTED, "more key")}`));
    this.plan.append(element("div", {}, `${title}:`, element("ul", { class: "faint" }, ...items)));
  }
}

/** @param {unknown} error */
function isUnavailable(error) {
  return error instanceof Refusal && ["UNAVAILABLE", "BUSY"].includes(error.code);
}
