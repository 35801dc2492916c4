import { ask, isUncertain, newIdempotencyKey, sentenceOf, unless } from "./api.js";
import { arrayOf, field, hasInvisible, shown } from "./bytes.js";
import { parseTtl, valueField } from "./editor-fields.js";
import { button, element } from "./elements.js";
import { levelOf } from "./key-list.js";
import { NameField } from "./name-field.js";
import { TypeField } from "./type-field.js";
import { fetchTyping, typedDifferences, UNTYPED } from "./types.js";
import { breaksJson, differences } from "./values.js";

/** @typedef {{ key: string, value: string | undefined, modRevision: number, expires: boolean, isLock: boolean, typing: Typing }} KeyState */
/** @typedef {import("./types.js").Typing} Typing */
/** `lastRevision` is the last that had the value. @typedef {{ value: string, revision: number, lastRevision: number, typing: Typing }} OldVersion */

/** @param {string} key @param {any} entry  undefined if the key does not exist @returns {KeyState} */
export function stateOf(key, entry = undefined, typing = UNTYPED) {
  const value = entry && field(entry, "value");
  return {
    key,
    value,
    modRevision: entry?.modRevision ?? 0,
    expires: entry?.lease !== undefined,
    isLock: entry?.isLock === true,
    typing,
  };
}

/** A form that writes a key with a compare-and-swap. It keeps the user's input until the write succeeds. */
export class KeyEditor {
  name = new NameField(element("input", { required: "", spellcheck: "false" }));
  ttl = element("input", { placeholder: "Never expires", spellcheck: "false" });
  failure = element("p", { class: "failure", role: "alert" });
  conflict = element("div", { id: "conflict" });
  save = element("button", { class: "main" }, "Save");
  fields = element("fieldset", {});
  form = element("form", {}, this.fields);
  /** The invalid JSON that the user has been warned about. @type {string | undefined} */
  warnedValue = undefined;
  /** The new key whose conflict with a map the user has been warned about. @type {string | undefined} */
  warnedKey = undefined;
  /** The directory of a new key for which the type field is set up. @type {string | undefined} */
  typedLevel = undefined;
  /** The last write, if its outcome is unknown. @type {{ content: string, idempotencyKey: string } | undefined} */
  uncertain = undefined;
  /** The values of all writes whose outcome is unknown. @type {Set<string | undefined>} */
  maybeWritten = new Set();

  /**
   * @param {KeyState} state
   * @param {import("./api.js").Rights} rights
   * @param {(key: string | undefined) => void} done  receives the key that was written
   * @param {OldVersion} [restored]  a version to write instead of a typed value
   */
  constructor(state, rights, done, restored) {
    this.rights = rights;
    /** The state that the user has seen, and that a write expects. */
    this.seen = state;
    /** The state from which the user's input started. A save overwrites every change since then. */
    this.opened = state;
    this.done = done;
    this.value = restored === undefined ? valueField(state.value ?? "") : restoredField(state, restored);
    this.type = new TypeField(state.typing.type);
    this.type.hasMarks = state.typing.hasMarks;
    this.choosesType = !state.typing.holdsMarks && restored === undefined;
    /** The revision whose type a restored value gets back. */
    this.typeAt = restored && showsTypes(state, restored) ? restored.lastRevision : undefined;
    this.name.fill(state.key);
    const isMissing = state.modRevision === 0;
    this.hasNameField = isMissing && restored === undefined;
    const cancel = button("Cancel", () => done(undefined));
    this.fields.append(
      ...(this.hasNameField
        ? [element("label", {}, "Key", this.name.input), this.name.choice]
        : [element("h2", { class: "data" }, shown(state.key))]),
      ...this.value.nodes,
      this.type.node,
      isMissing ? element("label", {}, "Time to live, such as 90s or 7d", this.ttl) : "",
      this.failure,
      this.conflict,
      element("div", { class: "row" }, this.save, cancel),
    );
    this.form.addEventListener("submit", (event) => {
      event.preventDefault();
      void this.submit();
    });
    // Saving reports what is wrong with the input or the server.
    const showType = () => void this.showType().catch(() => {});
    this.form.addEventListener("input", showType);
    showType();
  }

  async showType() {
    if (!this.choosesType) return;
    const level = levelOf(this.name.bytes);
    if (this.hasNameField && level !== this.typedLevel) {
      this.typedLevel = level;
      const typing = await this.typingOf(this.name.bytes);
      if (level === this.typedLevel) this.type.hasMarks = typing.hasMarks;
    }
    this.type.update(await this.value.read());
  }

  /** @param {string} key */
  async typingOf(key) {
    return key !== "" && this.rights.mayRead(key) ? fetchTyping(key) : UNTYPED;
  }

  /** Warns once if a new key would make a name both a value and a map. @param {string} key */
  async checkNewKey(key) {
    if (this.uncertain !== undefined) return;
    const { hasMarks, holdsMarks, conflict } = await this.typingOf(key);
    this.type.hasMarks = hasMarks && !holdsMarks;
    if (conflict === undefined || key === this.warnedKey) return;
    this.warnedKey = key;
    this.save.textContent = "Save anyway";
    throw new Error(
      `not saved: beside the key ${shown(field(conflict, "key"))}, one name would have both a value and keys below it. These keys could then no longer be read as a document`,
    );
  }

  focus() {
    /** @type {HTMLElement} */ (this.form.querySelector("input, textarea, button")).focus();
    this.name.input.selectionStart = this.name.input.value.length;
  }

  async submit() {
    this.fields.disabled = true;
    try {
      await this.write();
    } catch (error) {
      this.fields.disabled = false;
      this.failure.textContent = sentenceOf(error);
      // The message gets the focus instead of the button, so that a repeated Enter does not dismiss a warning.
      this.failure.tabIndex = -1;
      this.failure.focus();
    }
  }

  async write() {
    const key = this.hasNameField ? this.name.bytes : this.seen.key;
    if (key !== this.seen.key) {
      this.seen = stateOf(key);
      this.opened = this.seen;
      this.maybeWritten.clear();
      this.conflict.replaceChildren();
      this.save.textContent = "Save";
    }
    if (this.hasNameField && hasInvisible(this.name.input.value)) {
      this.name.rewrite(key);
      this.save.textContent = "Save anyway";
      throw new Error(
        "not saved: the key has invisible characters, or a space at its start or end. They are now shown as \\x and two hex digits",
      );
    }
    const ttlMs = parseTtl(this.ttl.value);
    const value = await this.value.read();
    const jsonError = value === this.warnedValue ? undefined : breaksJson(this.seen.value ?? "", value);
    if (jsonError !== undefined) {
      this.warnedValue = value;
      this.save.textContent = "Save anyway";
      throw new Error(`not saved: the current value is valid JSON, but the new value is not. ${jsonError}`);
    }
    if (this.seen.modRevision === 0) await this.checkNewKey(key);
    if (this.choosesType) this.type.update(value);
    if (await this.put(value, ttlMs).catch(unless("CONFLICT"))) return this.done(key);
    const before = this.seen;
    const current = stateOf(key, await ask("keys/", { key, metadata: true }).catch(unless("NOT_FOUND")));
    if (before.isLock && current.modRevision === 0)
      throw new Error(
        "not saved: this lock key was released or has expired. Creating it again would block the lock",
      );
    this.seen = current;
    this.showChanges();
    this.save.textContent = "Save anyway";
    if (this.maybeWritten.has(current.value))
      throw new Error("not saved: the key has the value of your earlier save, which was not confirmed");
    throw new Error(`not saved: ${conflictText(before, current)}`);
  }

  /** Shows everything that a save would overwrite. */
  showChanges() {
    const { opened, seen } = this;
    if (opened.value === undefined && seen.value === undefined) return this.conflict.replaceChildren();
    this.conflict.replaceChildren(
      element(
        "h3",
        {},
        opened.modRevision === 0 ? "The existing value" : "The changes since you opened the key",
      ),
      differences(opened.value, seen.value),
    );
  }

  /** Repeating a write whose outcome is unknown applies it once. @param {string} value @param {number} [ttlMs] */
  async put(value, ttlMs) {
    const { key, modRevision, expires } = this.seen;
    const query = {
      key,
      ttlMs,
      keepTtl: expires && ttlMs === undefined,
      type: this.type.type,
      typeAt: this.typeAt,
    };
    const content = JSON.stringify([query, modRevision, value]);
    const idempotencyKey =
      this.uncertain?.content === content ? this.uncertain.idempotencyKey : newIdempotencyKey();
    const condition = modRevision === 0 ? { "if-none-match": "*" } : { "if-match": `"${modRevision}"` };
    const headers = { ...condition, "idempotency-key": idempotencyKey };
    try {
      return await ask("keys/", query, { method: "PUT", headers, body: arrayOf(value) });
    } catch (error) {
      this.uncertain = isUncertain(error) ? { content, idempotencyKey } : undefined;
      if (isUncertain(error)) this.maybeWritten.add(value);
      throw error;
    }
  }
}

/** @param {KeyState} state @param {OldVersion} restored @returns {import("./editor-fields.js").ValueField} */
function restoredField(state, restored) {
  const { value, revision, typing } = restored;
  const [before, after] = showsTypes(state, restored) ? [state.typing.type, typing.type] : [];
  const title = element("p", {}, `Restoring revision ${revision} makes this change:`);
  const nodes = [title, typedDifferences({ value: state.value, type: before }, { value, type: after })];
  if (state.expires)
    nodes.push(
      element(
        "p",
        { class: "warning" },
        "The key keeps its time to live, so the restored value will expire.",
      ),
    );
  return { nodes, read: async () => value };
}

/** @param {KeyState} state @param {OldVersion} restored */
function showsTypes(state, { typing }) {
  return typing.type !== undefined && !typing.holdsMarks && (typing.hasMarks || state.typing.hasMarks);
}

/** Explains why a save was rejected. @param {KeyState} before @param {KeyState} now */
function conflictText(before, now) {
  const exists = now.modRevision !== 0;
  if (before.modRevision === 0)
    return now.expires
      ? "the key exists. It keeps its time to live unless you enter another"
      : "the key exists";
  if (before.expires && !exists)
    return "the key has expired or was deleted. If you save it anyway, it will never expire";
  if (now.expires && !before.expires)
    return "another client has given the key a time to live. If you save it anyway, it will still expire";
  if (before.expires && !now.expires)
    return "another client has removed the key's time to live. If you save it anyway, it will never expire";
  if (now.expires)
    return "another client has changed the key since you opened it. It keeps its current time to live, which may also have changed";
  return `another client has ${exists ? "changed" : "deleted"} the key since you opened it`;
}
