import type { Codec } from "../../../xdr/index.ts";

/** A piece of the replicated state, as checkpoints, snapshots and backups hold it (`store_session`). */
export interface Item {
  /** Its section says what this means. */
  readonly number: number;
  /** When it was last used, in log time and by which entry. Zeros where its section has no use for that. */
  readonly lastUsedMs: number;
  readonly lastUsedIndex: number;
  readonly content: Uint8Array;
}

/** A part of the replicated state other than keys. It is saved as items, whose ids are latin1 strings. */
export interface Section {
  owns(id: string): boolean;
  /** The ids of the items that have changed, or are gone, since the last call. */
  takeChanged(): Iterable<string>;
  /** undefined: there is no such item. */
  save(id: string): Item | undefined;
  /** Items come in the order of their last use, before the first entry is applied. */
  restore(id: string, item: Item): void;
}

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
    // A copy: what it is read from is much larger.
    return { number, lastUsedMs, lastUsedIndex, content: new Uint8Array(reader.rest()) };
  },
};

/** An item that does not age. */
export function lastingItem(number: number, content: Uint8Array): Item {
  return { number, lastUsedMs: 0, lastUsedIndex: 0, content };
}
