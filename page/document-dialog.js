import { ask, isUncertain, newIdempotencyKey, Refusal, sentenceOf } from "./api.js";
import { field, shown, textOf } from "./bytes.js";
import { button, element } from "./elements.js";
import { typedDifferences } from "./types.js";
import { counted } from "./words.js";

/**
 * @typedef {object} DocumentChange
 * @property {string} title
 * @property {string} action  the label of the button that applies it
 * @property {string} commandAdvice  introduces the command for a change that is too large
 * @property {string} prefix
 * @property {(query: { dryRun: boolean }, headers: Record<string, string>) => Promise<any>} send
 * @property {(isApplied: boolean) => void} onWritten  called when the dialog closes, if the document may have changed
 * @property {() => void} [onOutdated]  takes over if another client has changed the document. By default, the dialog previews again.
 */

const KEYS_LISTED = 5;

/** @param {string} prefix */
export function isDocumentPrefix(prefix) {
  return /[/:.]$/.test(prefix) && textOf(prefix) !== undefined;
}

/** @param {string} prefix @param {number} to @param {import("./api.js").Rights} rights @param {() => void} onWritten */
export function rollbackDialog(prefix, to, rights, onWritten) {
  /** @type {DocumentChange["send"]} */
  const send = (query, headers) =>
    ask("rollback/", { prefix, to, readableOnly: true, ...query }, { method: "POST", headers });
  const title = `Roll ${shown(prefix)} back to revision ${to}`;
  return new DocumentDialog(
    { title, action: "Roll back", commandAdvice: "Run this command", prefix, send, onWritten },
    rights,
  );
}

/** Shows what a change of a whole document would do, and then applies exactly that. */
export class DocumentDialog {
  dialog = element("dialog", { class: "card changes", "aria-labelledby": "change-title" });
  status = element("p", { role: "status" }, "Working out the changes…");
  warnings = element("div", { class: "stack" });
  changes = element("div", { id: "changes", tabindex: "0" });
  failure = element("p", { class: "failure", role: "alert" });
  command = element("pre", { id: "command" });
  cancel = button("Cancel", () => this.dialog.close(), { autofocus: "" });
  /** The version of the document that the preview has shown. */
  etag = "";
  /** All attempts at one preview use one key, so that repeating a write with an unknown outcome applies it once. */
  idempotencyKey = "";
  mayHaveWritten = false;
  isApplied = false;

  /** @param {DocumentChange} change @param {import("./api.js").Rights} rights */
  constructor(change, rights) {
    this.change = change;
    this.rights = rights;
    this.confirm = button(change.action, () => void this.apply(), { class: "main", hidden: "" });
    this.dialog.append(
      element("h2", { id: "change-title" }, change.title),
      this.status,
      this.warnings,
      this.changes,
      this.failure,
      this.command,
      element("div", { class: "row" }, this.cancel, this.confirm),
    );
    // The dialog stays open during a write, so that the user learns its outcome.
    this.dialog.addEventListener("cancel", (event) => this.cancel.disabled && event.preventDefault());
    this.dialog.addEventListener("close", () => {
      this.dialog.remove();
      if (this.mayHaveWritten) change.onWritten(this.isApplied);
    });
  }

  async open() {
    document.body.append(this.dialog);
    this.dialog.showModal();
    await this.preview();
  }

  async preview() {
    try {
      const { etag, changes, skipped, conflicts = [] } = await this.change.send({ dryRun: true }, {});
      this.etag = etag;
      this.idempotencyKey = newIdempotencyKey();
      this.showPlan(changes, skipped);
      this.warn("This overwrites another client's change of", conflicts);
      if (conflicts.length > 0) this.confirm.textContent = `${this.change.action} anyway`;
    } catch (error) {
      this.status.textContent = "Nothing was changed.";
      await this.showFailure(error);
    }
  }

  /** @param {any[]} changes @param {any[]} skipped */
  showPlan(changes, skipped) {
    const { prefix } = this.change;
    const readOnly = changes.filter((change) => !this.rights.mayWrite(field(change, "key")));
    this.status.textContent =
      changes.length === 0
        ? "No setting would change."
        : `${counted(changes.length, "setting")} will change, in one transaction.`;
    this.changes.replaceChildren(...changes.map((change) => changeNode(change, prefix)));
    this.warnings.replaceChildren();
    this.warn("These keys stay as they are, because of a time to live", skipped);
    this.warn("The change cannot be made, because you may not write these keys", readOnly);
    if (!this.rights.mayReadAll(prefix))
      this.warnings.append(
        element("p", { class: "warning" }, "The keys that you may not read stay as they are."),
      );
    this.confirm.hidden = changes.length === 0 || readOnly.length > 0;
  }

  /** @param {string} text @param {any[]} entries */
  warn(text, entries) {
    if (entries.length === 0) return;
    const keys = entries.slice(0, KEYS_LISTED).map((entry) => shown(field(entry, "key")));
    if (entries.length > KEYS_LISTED) keys.push("…");
    this.warnings.append(
      element("p", { class: "warning" }, `${text}: `, element("bdi", { class: "data" }, keys.join(", "))),
    );
  }

  async apply() {
    const hadUnknownOutcome = this.mayHaveWritten;
    this.cancel.textContent = "Close";
    this.cancel.disabled = true;
    this.confirm.hidden = true;
    this.failure.textContent = "";
    this.status.textContent = "Writing…";
    this.mayHaveWritten = true;
    try {
      const headers = { "if-match": this.etag, "idempotency-key": this.idempotencyKey };
      const { revision } = await this.change.send({ dryRun: false }, headers);
      this.isApplied = true;
      this.status.textContent = `Written as revision ${revision}.`;
    } catch (error) {
      this.mayHaveWritten = hadUnknownOutcome || isUncertain(error);
      if (isUncertain(error))
        this.status.textContent = `It is safe to choose ${this.confirm.textContent} again.`;
      else
        this.status.textContent = hadUnknownOutcome
          ? "An earlier attempt may have been applied."
          : "Nothing was changed.";
      this.confirm.hidden = !isUncertain(error);
      await this.showFailure(error);
    }
    this.cancel.disabled = false;
    this.cancel.focus();
  }

  /** @param {unknown} error */
  async showFailure(error) {
    const { status, command } = /** @type {{ status?: number, command?: string }} */ (
      error instanceof Refusal ? error.fields : {}
    );
    if (status === 412) return this.showOutdated();
    this.failure.textContent = sentenceOf(error).replace(
      `; use ${command}`,
      `. ${this.change.commandAdvice} instead`,
    );
    this.command.textContent = command ?? "";
  }

  async showOutdated() {
    const { onOutdated } = this.change;
    if (onOutdated !== undefined) {
      this.dialog.close();
      return onOutdated();
    }
    this.failure.textContent =
      "Another client has changed the document, so nothing was written. Check the changes again.";
    await this.preview();
  }
}

/** @param {any} change @param {string} prefix */
function changeNode(change, prefix) {
  const { kind, type, previous } = change;
  const before = { value: previous ? field(previous, "value") : undefined, type: previous?.type };
  const after = { value: kind === "put" ? field(change, "value") : undefined, type };
  let verb = previous ? "change" : "create";
  if (kind === "delete") verb = "delete";
  const name = element("bdi", { class: "data" }, shown(field(change, "key").slice(prefix.length)));
  return element(
    "div",
    { class: "diff" },
    element("span", { class: "faint" }, verb),
    " ",
    name,
    typedDifferences(before, after),
  );
}
