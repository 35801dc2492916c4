import type { KeyIndex } from "./key-index.ts";

/**
 * Notifies the code that binds things to keys when a key changes. A key is identified by the record of its
 * last change.
 */
export class KeyBindings {
  private readonly index: KeyIndex;

  constructor(index: KeyIndex) {
    this.index = index;
  }

  /** The record of a key's last change; 0: there is no such key. */
  recordOf(key: Uint8Array): number {
    const { index } = this;
    return index.valueAt(index.find(key), index.revision);
  }

  /**
   * From now on, calls `replaced` for each change of an existing key, with the key's previous record and its
   * new one; 0: the key was deleted.
   */
  follow(replaced: (record: number, next: number) => void): void {
    this.index.onReplaced = replaced;
  }
}
