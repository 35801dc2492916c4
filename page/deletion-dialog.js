import { sentenceOf } from "./api.js";
import { shown } from "./bytes.js";
import { button, element } from "./elements.js";
import { PrefixDeletion } from "./prefix-deletion.js";
import { counted } from "./words.js";

const EXAMPLES_SHOWN = 5;

/** Counts the keys with a prefix, asks for confirmation, and shows the progress of their deletion. */
export class DeletionDialog {
  dialog = element("dialog", { class: "card", "aria-labelledby": "deletion-title" });
  status = element("p", { role: "status" }, "Counting keys…");
  examples = element("ul", { class: "faint" });
  failure = element("p", { class: "failure", role: "alert" });
  cancel = button("Cancel", () => this.stopOrClose(), { autofocus: "" });
  confirm = button("", () => void this.deleteKeys(), { class: "danger", hidden: "" });
  running = new AbortController();
  isDeleting = false;

  /** @param {string} prefix @param {import("./api.js").Rights} rights @param {() => void} onClose */
  constructor(prefix, rights, onClose) {
    this.deletion = new PrefixDeletion(prefix, rights, this.running.signal);
    const name = element("span", { class: "data" }, shown(prefix));
    this.dialog.append(
      element("h2", { id: "deletion-title" }, "Delete all keys that begin with ", name),
      this.status,
      this.examples,
      this.failure,
      element("div", { class: "row" }, this.cancel, this.confirm),
    );
    this.dialog.addEventListener("cancel", (event) => {
      event.preventDefault();
      this.stopOrClose();
    });
    this.dialog.addEventListener("close", () => {
      this.running.abort();
      this.dialog.remove();
      onClose();
    });
  }

  async open() {
    document.body.append(this.dialog);
    this.dialog.showModal();
    let total = 0;
    try {
      for await (const keys of this.deletion.pages()) {
        for (const { key } of keys.slice(0, Math.max(0, EXAMPLES_SHOWN - total)))
          this.examples.append(element("li", { class: "data" }, shown(key)));
        total += keys.length;
        this.status.textContent = `Counting… ${counted(total, "key")} so far.`;
      }
    } catch (error) {
      this.status.textContent = "The keys could not be counted. Nothing was deleted.";
      this.failure.textContent = sentenceOf(error);
      return;
    }
    if (total > EXAMPLES_SHOWN) this.examples.append(element("li", {}, "…"));
    this.report(`${counted(total, "key")} will be deleted.`);
    this.confirm.textContent = `Delete ${counted(total, "key")}`;
    this.confirm.hidden = total === 0;
  }

  /** An interrupted deletion leaves the dialog open, to show how far it got. */
  stopOrClose() {
    if (this.isDeleting) this.running.abort();
    else this.dialog.close();
  }

  async deleteKeys() {
    const progress = () => counted(this.deletion.deleted, "key");
    this.isDeleting = true;
    this.cancel.textContent = "Stop";
    this.cancel.focus();
    this.confirm.remove();
    this.examples.remove();
    this.status.textContent = "Deleting…";
    try {
      await this.deletion.run(() => this.report(`Deleting… ${progress()} so far.`));
      this.report(`Deleted ${progress()}.`);
    } catch (error) {
      this.report(`Stopped after deleting ${progress()}.`);
      if (error !== this.running.signal.reason) this.failure.textContent = sentenceOf(error);
    }
    this.isDeleting = false;
    this.cancel.textContent = "Close";
  }

  /** @param {string} outcome */
  report(outcome) {
    const { locks, readOnly, changed } = this.deletion.skipped;
    const skipped = [
      locks > 0 && counted(locks, "lock key"),
      readOnly > 0 && `${counted(readOnly, "key")} that you may not write`,
      changed > 0 && `${counted(changed, "key")} that changed after counting began`,
    ].filter(Boolean);
    this.status.textContent = skipped.length === 0 ? outcome : `${outcome} Skipped: ${skipped.join(", ")}.`;
  }
}
