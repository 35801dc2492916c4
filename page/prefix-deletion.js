import { ask, atCurrentRevision, Refusal } from "./api.js";
import { field, hexOf } from "./bytes.js";

/** @typedef {{ key: string, revision: number }} ListedKey */

/** This many keys fit into one transaction with etcd's default limits. */
const BATCH_KEYS = 100;

/** Deletes the keys with a prefix that its first listing returned, unless they have been written since. */
export class PrefixDeletion {
  deleted = 0;
  /** The keys that the latest listing left out, by reason. */
  skipped = { locks: 0, readOnly: 0, changed: 0 };
  /** The keys that any listing has left out. They stay out, even if the user's permissions change. @type {Map<string, "locks" | "readOnly">} */
  excluded = new Map();
  /** The store's revision when the first listing started. @type {number | undefined} */
  revision = undefined;

  /** @param {string} prefix @param {import("./api.js").Rights} rights @param {AbortSignal} signal */
  constructor(prefix, rights, signal) {
    this.prefix = prefix;
    this.rights = rights;
    this.signal = signal;
  }

  /** Lists the keys to delete, a page at a time. @returns {AsyncGenerator<ListedKey[]>} */
  async *pages(withoutMarks = true) {
    const { prefix, signal } = this;
    this.skipped = { locks: 0, readOnly: 0, changed: 0 };
    /** @type {string | undefined} */
    let cursor;
    do {
      const page = await ask("keys", { prefix, withLocks: true, withoutMarks, cursor }, { signal });
      this.revision ??= Number(page.revision);
      const keys = [];
      for (const entry of page.entries) {
        const key = field(entry, "key");
        if (entry.isLock) this.excluded.set(key, "locks");
        else if (!this.rights.mayWrite(key)) this.excluded.set(key, "readOnly");
        const reason = this.excluded.get(key);
        if (reason !== undefined) this.skipped[reason] += 1;
        else if (entry.modRevision > this.revision) this.skipped.changed += 1;
        else keys.push({ key, revision: entry.modRevision });
      }
      yield keys;
      cursor = atCurrentRevision(page.cursor);
    } while (cursor !== undefined);
  }

  /** @param {() => void} onProgress */
  async run(onProgress) {
    await this.deleteAll(this.pages(), onProgress);
    const { deleted, skipped } = this;
    if (skipped.readOnly + skipped.changed > 0) return;
    // No value needs its type any more, so the keys that record types go too. They are not counted.
    try {
      await this.deleteAll(this.pages(false), () => {});
    } finally {
      Object.assign(this, { deleted, skipped });
    }
  }

  /** @param {AsyncIterable<ListedKey[]>} pages @param {() => void} onProgress */
  async deleteAll(pages, onProgress) {
    for await (const keys of pages) {
      for (let at = 0; at < keys.length; at += BATCH_KEYS) {
        await this.deleteUnchanged(keys.slice(at, at + BATCH_KEYS));
        onProgress();
      }
    }
  }

  /** A transaction that has been sent is never aborted, so that `deleted` stays exact. @param {ListedKey[]} keys */
  async deleteUnchanged(keys) {
    this.signal.throwIfAborted();
    const body = JSON.stringify({
      if: keys.map(({ key, revision }) => ({ keyHex: hexOf(key), revision })),
      // biome-ignore lint/suspicious/noThenProperty: this is the field's name in the HTTP API
      then: keys.map(({ key }) => ({ op: "delete", keyHex: hexOf(key) })),
    });
    try {
      await ask("txn", {}, { method: "POST", headers: { "content-type": "application/json" }, body });
      this.deleted += keys.length;
    } catch (error) {
      const code = error instanceof Refusal ? error.code : undefined;
      if (keys.length > 1 && (code === "CONFLICT" || code === "TOO_LARGE")) {
        const half = Math.ceil(keys.length / 2);
        await this.deleteUnchanged(keys.slice(0, half));
        await this.deleteUnchanged(keys.slice(half));
      } else if (code === "CONFLICT") {
        this.skipped.changed += 1;
      } else {
        throw error;
      }
    }
  }
}
