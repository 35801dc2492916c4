import type { Codec } from "../../../xdr/index.ts";

/**
 * A state item: a piece of the replicated state, as checkpoints, snapshots and backups hold it (`store_state_item`).
 */
export interface Item {
  /** A number whose meaning depends on the section, such as a session's sequence or a page number. */
  readonly number: number;
  /** The log time and log index of the item's last use. Both are 0 for items that do not expire. */
  readonly lastUsedMs: number;
  readonly lastUsedIndex: number;
  readonly content: Uint8Array;
}

/** A part of the replicated state other than keys. It is saved as items, whose ids are latin1 strings. */
export interface Section {
  owns(id: string): boolean;
  /** The ids of the items that have changed, or are gone, since the last call. */
  takeChanged(): Iterable<string>;
  /** Returns the item to write to a checkpoint, or undefined if it does not exist. It is valid until the next call. */
  save(id: string): Item | undefined;
  /**
   * Loads an item from a checkpoint. Items arrive in the order of their last use, before any entry is applied. The
   * section may keep and modify the content, which must therefore not be a view of a large buffer.
   */
  restore(id: string, item: Item): void;
}

/** The content of a decoded item is a view of the input. */
export const itemCodec: Codec<Item> = {
  encode(writer, { number, lastUsedMs, lastUsedIndex, content }) {
    writer.uhyperNumber(number, "item.number");
    writer.uhyperNumber(lastUsedMs, "item.last_used_ms");
    writer.uhyperNumber(lastUsedIndex, "item.last_used_index");
    writer.encoded(content);
  },
  decode(reader) {
    const number = reader.uhyperNumber("item.number");
    const lastUsedMs = reader.uhyperNumber("item.last_used_ms");
    const lastUsedIndex = reader.uhyperNumber("item.last_used_index");
    return { number, lastUsedMs, lastUsedIndex, content: reader.rest() };
  },
};

/** Creates an item that never expires, and so has no time of last use. */
export function lastingItem(number: number, content: Uint8Array): Item {
  return { number, lastUsedMs: 0, lastUsedIndex: 0, content };
}
